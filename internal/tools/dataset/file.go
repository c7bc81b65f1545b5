package dataset

import (
	"bufio"
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/backup"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/redisimport"
	"github.com/redoubtdb/redoubt/internal/base/terminal"
)

const (
	headBytes     = 1 << 20 // of a file, in which its first fields are looked for
	batchBytes    = 1 << 20 // of commands that are applied together
	batchBytesMax = 1 << 30
)

func readFile(ctx context.Context, ui *terminal.UI, path string, read func(io.Reader) error) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	st, err := file.Stat()
	if err != nil {
		return err
	}
	ui.Progress.Begin("read", st.Size())
	defer ui.Progress.End()
	if err := read(&watchedReader{ctx: ctx, from: file, progress: ui.Progress}); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// watchedReader shows its progress, and ends with its context.
type watchedReader struct {
	ctx      context.Context
	from     io.Reader
	progress *terminal.Progress
	bytes    int64
}

func (r *watchedReader) Read(p []byte) (int, error) {
	if err := context.Cause(r.ctx); err != nil {
		return 0, err
	}
	n, err := r.from.Read(p)
	r.bytes += int64(n)
	r.progress.Update(r.bytes, 0)
	return n, err
}

// unpack returns the RDB data of a file that may be gzipped, and the fields with which they begin.
func unpack(file io.Reader) (io.Reader, map[string]string, error) {
	in := bufio.NewReaderSize(file, headBytes)
	if magic, _ := in.Peek(2); string(magic) == "\x1f\x8b" {
		unpacked, err := gzip.NewReader(in)
		if err != nil {
			return nil, nil, err
		}
		in = bufio.NewReaderSize(unpacked, headBytes)
	}
	head, err := in.Peek(headBytes)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, nil, err
	}
	fields := firstFields(head)
	if !rdb.IsFile(head) || fields["aof-preamble"] == "1" || fields["aof-base"] == "1" {
		return nil, nil, errors.New("this is neither a dump.rdb nor a backup")
	}
	return in, fields, nil
}

func (s *stored) load(file io.Reader) error {
	in, fields, err := unpack(file)
	if err != nil {
		return err
	}
	seconds, _ := strconv.ParseInt(fields["ctime"], 10, 64)
	s.info.Moment = cmp.Or(s.info.Moment, seconds*1000)
	if fields[backup.FieldMeta] != "" || fields["redoubt-state"] != "" {
		return s.restore(in)
	}
	return s.importRDB(in)
}

func firstFields(head []byte) map[string]string {
	fields := map[string]string{}
	r, err := rdb.NewReader(bytes.NewReader(head))
	for err == nil {
		var rec rdb.Record
		if rec, err = r.Next(); rec.Op != rdb.Aux {
			break
		}
		fields[string(rec.Name)] = string(rec.Value)
	}
	return fields
}

// importRDB loads the chosen keys of a file of Redis or Valkey, with the clock at the time of the file.
func (s *stored) importRDB(in io.Reader) error {
	genesis := fmt.Appendf(nil, `{"cluster_id":"file","hash_key_0":1,"hash_key_1":2,"databases":%d,"level":%d}`,
		fsm.DatabasesMax, fsm.LevelNewest)
	if err := s.apply(fsm.EntryInit, genesis); err != nil {
		return err
	}
	l := &loader{stored: s, batch: redisimport.Batch{DatabasesMax: fsm.DatabasesMax, BytesMax: batchBytesMax}}
	l.step.Begin = &fsm.ImportSource{}
	if err := l.flush(); err != nil {
		return err
	}
	l.step.Begin, l.step.ID = nil, s.machine.Import().ID
	f, err := redisimport.OpenFile(in, redisimport.Options{
		RestoreBytesMax: redisimport.RestoreBytesDefault, Temp: redisimport.TempDefault, Replace: true, OnUnsupported: l.skip,
	}, l.add)
	for more := true; more && err == nil; {
		more, err = f.Next()
	}
	if err == nil {
		err = l.flush()
	}
	if made := s.machine.Import(); made.Failed > 0 {
		s.info.Gaps = append(s.info.Gaps, fmt.Sprintf("%d values could not be loaded, the first with %q", made.Failed, made.Failure))
	}
	return err
}

type loader struct {
	*stored
	step  fsm.ImportStep
	batch redisimport.Batch
}

func (l *loader) skip(db int, key []byte, what string) {
	if !l.filter.has(db, string(key)) {
		return
	}
	if l.unsupported[db] == nil {
		l.unsupported[db] = map[string]error{}
	}
	l.unsupported[db][string(key)] = fmt.Errorf("%s is not supported", what)
}

func (l *loader) add(c *redisimport.Call) error {
	if c.Global || !l.filter.has(c.DB, string(c.Key)) {
		return nil
	}
	if err := l.batch.AddCall(c); err != nil || len(l.batch.Body) < batchBytes {
		return err
	}
	return l.flush()
}

func (l *loader) flush() error {
	body, err := fsm.AppendImport(nil, &l.step)
	if err != nil {
		return err
	}
	l.step.Step++
	defer l.batch.Reset()
	return l.apply(fsm.EntryImport, append(body, l.batch.Body...))
}
