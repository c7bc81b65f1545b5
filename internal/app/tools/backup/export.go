package backup

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/backup"
	"github.com/redoubtdb/redoubt/fsm/redisimport"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/app/tools/safeguard"
	"github.com/redoubtdb/redoubt/internal/app/tools/unconfirmed"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// Export writes an RDB file, and prints the summary only once the file is in place.
func Export(ctx context.Context, a *clusterclient.Admin, ui *terminal.UI, path string, o Options) error {
	export := export
	if o.Indexes {
		export = exportWithIndexes
	}
	if path == "-" {
		return export(ctx, a, ui, o, ui.Out, ui.Progress.Out)
	}
	var summary bytes.Buffer
	err := writeAtomically(ctx, path, func(ctx context.Context, w *syncedWriter) error { return export(ctx, a, ui, o, w, &summary) })
	if err == nil {
		_, err = summary.WriteTo(ui.Out)
	}
	return err
}

// exportWithIndexes is export for a Redis that has the module of search.
func exportWithIndexes(ctx context.Context, a *clusterclient.Admin, ui *terminal.UI, o Options, dst, out io.Writer) error {
	from, to := io.Pipe()
	exported := make(chan struct{})
	go func() {
		defer close(exported)
		_ = to.CloseWithError(export(ctx, a, ui, o, to, out)) // The reader gets the error.
	}()
	indexes, err := redisimport.AddRedisIndexes(dst, from)
	_ = from.Close()
	<-exported
	if err == nil {
		fmt.Fprintf(out, "%d search indexes\n", indexes)
	}
	return err
}

// export writes the RDB file to dst and a summary to out.
func export(ctx context.Context, a *clusterclient.Admin, ui *terminal.UI, o Options, dst, out io.Writer) error {
	start, written := time.Now(), &countingWriter{w: dst}
	switch st, err := clusterclient.Shards(ctx, a); {
	case clusterclient.IsUnavailable(err): // The status says that there are shards, but the user may not list them.
		if !o.ThisShard {
			return errShardsUnlisted
		}
	case err != nil:
		return fmt.Errorf("export from %s: %w", a.Addr, err)
	case st.Cluster != "" && !o.ThisShard: // A backup is an RDB file too.
		return exportShards(ctx, a, ui, o, written, out)
	case st.Self == "" && !o.ThisShard: // The user may not ask for the shards, or the server is old.
		if v, _ := a.Inspect(ctx, a.Addr, "HELLO"); slices.Contains(v.Strings(), "cluster") {
			return errShardsUnlisted
		}
	}
	node, current := "the node at "+a.Addr, seekProof(ctx, a, a.Addr, o)
	at, file, err := fetchRDB(ctx, a, written, func(at *unconfirmed.Position) error {
		doubt := current.doubt(at.Index)
		if doubt == nil {
			return nil
		}
		if !o.Accepted[safeguard.RecentWrites] {
			return errUnconfirmed(node, doubt.Error())
		}
		at.Warning = unconfirmed.Text(node, doubt.Error(), at.Time)
		return nil
	})
	if errcode.Is(err, errcode.NoLink) {
		err = errors.New(`the node was removed from its cluster or is still loading, so it serves no export; ` +
			`"redoubt backup --lose-recent-writes" copies a removed node, also as an RDB file`)
	}
	if err != nil {
		return fmt.Errorf("export from %s: %w", a.Addr, err)
	}
	if err := file.check(ui, o); err != nil {
		return err
	}
	fmt.Fprintf(out, "log index %d: %d keys, %d bytes, in %s\n", at.Index, file.Keys, written.n, time.Since(start).Round(10*time.Millisecond))
	if at.Warning != "" {
		ui.Warnf("%s", at.Warning)
	}
	return nil
}

// exportShards is export for all shards of a cluster.
func exportShards(ctx context.Context, a *clusterclient.Admin, ui *terminal.UI, o Options, dst *countingWriter, out io.Writer) error {
	start := time.Now()
	var meta backup.Meta
	o.exports = true
	file, err := scanWhileWritten(func(scanned io.Writer) (err error) {
		meta, err = fetchShards(ctx, a, o, io.MultiWriter(dst, scanned))
		return err
	})
	if err != nil {
		return err
	}
	if err := errors.Join(file.check(ui, o), checkLibraries(ui, &meta, o)); err != nil {
		return err
	}
	fmt.Fprintf(out, "%d bytes in %s\n%s", dst.n, time.Since(start).Round(10*time.Millisecond), metaText(&meta))
	warnIfUnconfirmed(ui, &meta)
	return nil
}

// scannedFile is an export that has been read to its end.
type scannedFile struct {
	*redisimport.File
	// ambiguous counts the keys that not all servers can read, and named has the first of them.
	ambiguous int
	named     []string
	// streams counts those that have state which only a restore reads.
	streams int
}

const namedKeysMax = 100

func (file *scannedFile) noteAmbiguous(db int, key []byte) {
	file.ambiguous++
	if file.ambiguous <= namedKeysMax {
		file.named = append(file.named, fmt.Sprintf("%.100q (database %d)", key, db))
	}
}

// check fails if the format of Redis 7.0 cannot bring something to other servers, unless that is accepted.
func (file *scannedFile) check(ui *terminal.UI, o Options) error {
	if file.ambiguous > 0 {
		ui.Warnf("Redis 8.8.0 and Valkey 9.1.0 may crash on a key with an element of 16378, 2097146 or 268435450 "+
			"bytes, which older servers read; copy it to them with commands such as XADD (keys affected: %d): %s",
			file.ambiguous, strings.Join(file.named, ", "))
	}
	var errs []error
	if n := file.HashesWithoutTTLs; n > 0 {
		errs = append(errs, o.Accepted.Check(ui, safeguard.FieldTTLs, "the TTLs of hash fields are dropped (keys affected: %d): "+
			"these fields will not expire in a server that loads or imports this file; MIGRATE to Redis 7.4 or later keeps them", n))
	}
	if file.streams > 0 {
		errs = append(errs, o.Accepted.Check(ui, safeguard.StreamState, "streams lose their IDMP IDs, their settings of XCFGSET "+
			"and the releases of XNACK (keys affected: %d) in a server that loads or imports this file", file.streams))
	}
	indexes, err := file.Indexes()
	isVocabulary := func(words []string) bool { return words[0] == "FT.SYNUPDATE" || words[0] == "FT.DICTADD" }
	if len(indexes) > 0 && !o.Indexes {
		err = o.Accepted.Check(ui, safeguard.Indexes, `Redis would load this file without its search indexes, which only "redoubt `+
			`import" reads; an export of a running cluster with --for-redis-search has them for Redis 8`)
	} else if slices.ContainsFunc(indexes, isVocabulary) {
		err = o.Accepted.Check(ui, safeguard.Indexes, "Redis would load this file without the synonyms and dictionaries of search")
	}
	return errors.Join(append(errs, err)...)
}

// checkLibraries fails if a merged backup has function libraries that no server loads, unless that is accepted.
func checkLibraries(ui *terminal.UI, meta *backup.Meta, o Options) error {
	if len(meta.Conflicts) == 0 {
		return nil
	}
	return o.Accepted.Check(ui, safeguard.ShardDifferences, "%d function libraries conflict with those of another shard, "+
		"and are not loaded", len(meta.Conflicts))
}

// CheckExport makes the checks of Export for a file that was made in another way.
func CheckExport(ui *terminal.UI, export io.Reader, meta *backup.Meta, accepted safeguard.Accepted) error {
	file, err := scanRDB(export)
	if err != nil {
		return err
	}
	return errors.Join(file.check(ui, Options{Accepted: accepted}), checkLibraries(ui, meta, Options{Accepted: accepted}))
}

// fetchRDB copies the node's RDB stream to dst and validates it on the way. It writes nothing unless accept
// agrees, which may add a warning for the file to keep.
func fetchRDB(
	ctx context.Context, a *clusterclient.Admin, dst io.Writer, accept func(*unconfirmed.Position) error,
) (at unconfirmed.Position, file *scannedFile, err error) {
	ctx, disconnect := context.WithCancel(ctx)
	defer disconnect()
	var src io.Reader
	err = clusterclient.OutlastDisconnects(func() error {
		c, err := dialUntilDone(ctx, a.Addr, a.Options)
		if err != nil {
			return err
		}
		c.Timeout = clusterclient.ReplyTimeout
		src, err = requestRDB(c)
		return err
	})
	if err != nil {
		return at, nil, err
	}
	var head bytes.Buffer
	if at, err = unconfirmed.ReadPosition(io.TeeReader(src, &head)); err != nil {
		return at, nil, err
	}
	if err := accept(&at); err != nil {
		return at, nil, err
	}
	whole := io.MultiReader(&head, src)
	if at.Warning == "" {
		file, err = scanRDB(io.TeeReader(whole, dst))
		return at, file, err
	}
	file, err = scanWhileWritten(func(scanned io.Writer) error {
		return unconfirmed.CopyWithWarning(dst, io.TeeReader(whole, scanned), at.Warning)
	})
	return at, file, err
}

// scanWhileWritten is scanRDB for the file that write produces.
func scanWhileWritten(write func(io.Writer) error) (file *scannedFile, _ error) {
	from, to := io.Pipe()
	scanned := make(chan error, 1)
	go func() {
		var err error
		file, err = scanRDB(from)
		_ = from.CloseWithError(err) // The writer gets the error.
		scanned <- err
	}()
	err := write(to)
	_ = to.CloseWithError(err) // The reader gets the error.
	err = cmp.Or(err, <-scanned)
	return file, err
}

// requestRDB starts a diskless, RDB-only SYNC and returns its payload.
func requestRDB(c *respclient.Conn) (io.Reader, error) {
	for _, words := range [][]string{{"REPLCONF", "capa", "eof"}, {"REPLCONF", "rdb-only", "1"}} {
		v, err := c.Do(words...)
		if err = cmp.Or(err, clusterclient.NodeError(v)); err != nil {
			return nil, err
		}
	}
	if err := c.Send("SYNC"); err != nil {
		return nil, err
	}
	rd := bufio.NewReaderSize(c, 1<<20)
	line, err := rd.ReadString('\n')
	mark, ok := strings.CutPrefix(strings.TrimRight(line, "\r\n"), "$EOF:")
	if err == nil && (!ok || mark == "") {
		err = respclient.ReplyError(strings.TrimPrefix(strings.TrimRight(line, "\r\n"), "-"))
	}
	return &eofMarkReader{rd, mark}, err
}

// eofMarkReader reads a diskless SYNC payload, which ends with an EOF mark just before the connection closes.
type eofMarkReader struct {
	rd   *bufio.Reader
	mark string
}

// Read implements io.Reader. It holds back the last bytes until it knows that they are not the mark.
func (m *eofMarkReader) Read(p []byte) (int, error) {
	b, err := m.rd.Peek(len(m.mark) + 1)
	switch {
	case err == io.EOF && string(b) == m.mark:
		return 0, io.EOF
	case err == io.EOF:
		return 0, io.ErrUnexpectedEOF
	case err != nil:
		return 0, err
	}
	return m.rd.Read(p[:min(len(p), m.rd.Buffered()-len(m.mark))])
}

type countingWriter struct {
	w        io.Writer
	n        int64
	progress *terminal.Progress // optional
}

// Write implements io.Writer.
func (c *countingWriter) Write(p []byte) (int, error) {
	n, err := c.w.Write(p)
	c.n += int64(n)
	if c.progress != nil {
		c.progress.UpdateNow(c.n, 0)
	}
	return n, err
}

// scanRDB reads the whole file, verifies its checksum and returns it for its counts.
func scanRDB(in io.Reader) (*scannedFile, error) {
	from, to := io.Pipe()
	var streams int
	counted := make(chan error, 1)
	go func() {
		var err error
		streams, err = fsm.CountStreamsWithOwnState(from)
		_, _ = io.Copy(io.Discard, from) // The other reader must not be held up, and has better words for damage.
		counted <- err
	}()
	file, err := scanKeys(io.TeeReader(in, to))
	_ = to.Close() // always nil
	if err = cmp.Or(err, <-counted); err != nil {
		return nil, err
	}
	file.streams = streams
	return file, nil
}

func scanKeys(in io.Reader) (*scannedFile, error) {
	file := new(scannedFile)
	o := redisimport.Options{RestoreBytesMax: redisimport.RestoreBytesDefault, Temp: redisimport.TempDefault, OnAmbiguous: file.noteAmbiguous}
	f, err := redisimport.OpenFile(in, o, func(*redisimport.Call) error { return nil })
	if err != nil {
		return nil, err
	}
	for more := true; more; {
		if more, err = f.Next(); err != nil {
			return nil, err
		}
	}
	_, err = io.Copy(io.Discard, in)
	file.File = f
	return file, err
}
