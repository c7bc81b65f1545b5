package dataset

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/backup"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/redisimport"
)

const (
	headBytes     = 1 << 20 // of a file, in which its first fields are looked for
	batchBytes    = 1 << 20 // of commands that are applied together
	batchBytesMax = 1 << 30
)

func (s *stored) load(file io.Reader) error {
	in := bufio.NewReaderSize(file, headBytes)
	head, err := in.Peek(headBytes)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	fields := firstFields(head)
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
