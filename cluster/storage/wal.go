package storage

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"reflect"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/types"

	"github.com/redoubtdb/redoubt/cluster/storage/internal/readahead"
	"github.com/redoubtdb/redoubt/cluster/storage/internal/walformat"
	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
	"github.com/redoubtdb/redoubt/internal/base/process/bufpool"
)

const (
	walMetaName    = "meta"
	walMetaKind    = "log-segments"
	walMetaVersion = 1
)

// openWAL opens raft-wal on our file layer and segment table. raft-wal panics on some corruption, which is reported as
// ErrDamaged.
func openWAL(dir dirfd.Path, o Options, g *guard) (w *walLog, files *walFiles, err error) {
	files = &walFiles{
		VFS: segmentFiles{dir}, dir: dir, guard: g, segmentBytes: int64(o.SegmentBytes),
		async: o.Fsync != FsyncAlways, dirty: make(map[*walFile]struct{}),
	}
	w = &walLog{files: files}
	err = recoverPanic(func() error {
		w.WAL, err = wal.Open(dir.String(),
			wal.WithSegmentSize(o.SegmentBytes),
			wal.WithSegmentFiler(walSegments{walformat.NewFiler(dir.String(), files), w}),
			wal.WithMetaStore(&walMeta{files: files}),
			wal.WithLogger(walLogger(o.Logger)))
		return err
	})
	if err != nil {
		return nil, nil, classify(dir, err)
	}
	return w, files, nil
}

// walLogger forwards raft-wal's warnings and errors.
func walLogger(to *slog.Logger) hclog.Logger {
	l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Level: hclog.Off})
	l.RegisterSink(walWarnings{to})
	return l
}

type walWarnings struct{ to *slog.Logger }

// Accept implements hclog.SinkAdapter.
func (w walWarnings) Accept(_ string, level hclog.Level, msg string, args ...any) {
	if level >= hclog.Warn {
		w.to.Warn("log: "+msg, args...)
	}
}

// walFiles is raft-wal's file system. It fails the directory on the first error, because raft-wal only logs the errors
// of its background rotation. In async mode it defers the sync of each append to the next flush.
type walFiles struct {
	types.VFS
	dir          dirfd.Path
	guard        *guard
	segmentBytes int64
	reads        readahead.Cache

	table atomic.Pointer[types.PersistentState] // the segment table that was last loaded or written

	flushing sync.Mutex // held by flush

	mu    sync.Mutex // guards the fields below
	async bool
	dirty map[*walFile]struct{}
}

// walFile is a segment open for writing.
type walFile struct {
	types.WritableFile
	files  *walFiles
	reader *readahead.File

	// Only the appending goroutine uses these fields.
	zeroed  int64 // the file has been written up to this offset
	synced  bool  // the file has been synced at least once
	evictTo int64 // the end of the last append if that was large, otherwise 0

	mu     sync.Mutex // serializes syncNow and Close
	closed bool
}

func (v *walFiles) check(o op, err error) error {
	if err != nil {
		return v.guard.fail(o, err)
	}
	return nil
}

func (v *walFiles) Create(dir, name string, size uint64) (types.WritableFile, error) {
	f, err := v.VFS.Create(dir, name, size)
	if err != nil {
		return nil, v.check(opLogMeta, err)
	}
	return &walFile{WritableFile: f, files: v, reader: v.reads.Wrap(f)}, nil
}

func (v *walFiles) OpenWriter(dir, name string) (types.WritableFile, error) {
	f, err := v.VFS.OpenWriter(dir, name)
	if err != nil {
		return nil, err // not a failure, since raft-wal recreates a missing tail segment
	}
	return &walFile{WritableFile: f, files: v, reader: v.reads.Wrap(f)}, nil
}

func (v *walFiles) OpenReader(dir, name string) (types.ReadableFile, error) {
	f, err := v.VFS.OpenReader(dir, name)
	if err != nil {
		return nil, err
	}
	return struct {
		io.ReaderAt
		io.Closer
	}{v.reads.Wrap(f), f}, nil
}

func (v *walFiles) Delete(dir, name string) error {
	remove := func() error { return v.VFS.Delete(dir, name) }
	if err := v.guard.reaper.Around(v.dir.Join(name), remove); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return v.check(opLogTruncate, err)
	}
	return nil
}

// setAsync sets whether future syncs are deferred. Those already deferred still need a flush.
func (v *walFiles) setAsync(async bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.async = async
}

// flush syncs every file with unsynced appends. A concurrent call has to wait, because it vouches for the same files.
func (v *walFiles) flush() error {
	v.flushing.Lock()
	defer v.flushing.Unlock()
	v.mu.Lock()
	files := v.dirty
	v.dirty = make(map[*walFile]struct{})
	v.mu.Unlock()
	for f := range files {
		if err := f.syncNow(); err != nil {
			return err
		}
	}
	return v.guard.failure() // an earlier flush of these files may have failed
}

func (f *walFile) ReadAt(p []byte, off int64) (int, error) { return f.reader.ReadAt(p, off) }

// WriteAt is called by raft-wal once per append, at increasing offsets.
func (f *walFile) WriteAt(p []byte, off int64) (int, error) {
	defer f.reader.Invalidate()
	n, err := f.WritableFile.WriteAt(p, off)
	if err == nil {
		err = f.zeroAhead(len(p), off+int64(len(p)))
	}
	f.evictTo = 0
	if len(p) >= largeAppendBytes {
		f.evictTo = off + int64(len(p))
	}
	return n, f.files.check(opLogAppend, err)
}

// The first write to a preallocated extent updates file system metadata. Its sync takes about 50% longer than that of
// an overwrite and costs twice the CPU time (docs/adr/0003). We therefore write zeros ahead of small appends, which
// does not change the file's content. Large appends would gain little and write every byte twice.
const (
	zeroAheadBytes   = 256 << 10 // written at once
	smallAppendBytes = 16 << 10
)

var zeroBlock = make([]byte, zeroAheadBytes)

// zeroAhead extends the zeroed region, if necessary, after an append of n bytes that ends at end.
func (f *walFile) zeroAhead(n int, end int64) error {
	if n > smallAppendBytes || end+smallAppendBytes <= f.zeroed {
		f.zeroed = max(f.zeroed, end)
		return nil
	}
	from := max(f.zeroed, end)
	to := min(from+zeroAheadBytes, f.files.segmentBytes)
	if from >= to {
		return nil
	}
	_, err := f.WritableFile.WriteAt(zeroBlock[:to-from], from)
	f.zeroed = to
	return err
}

// Sync is called by raft-wal once per append.
func (f *walFile) Sync() error {
	if f.deferSync() {
		return nil
	}
	return f.files.check(opLogSync, f.syncAppend())
}

// syncAppend uses datasync, except for a segment's first sync, which also syncs the directory.
func (f *walFile) syncAppend() error {
	if !f.synced {
		err := f.WritableFile.Sync()
		f.synced = err == nil
		return err
	}
	file := f.WritableFile.(*segmentFile).File
	err := dirfd.SyncWith(file, datasync)
	if err == nil && f.evictTo > 0 {
		dropPages(file, f.evictTo)
	}
	return err
}

// An append of largeAppendBytes or more is evicted from the page cache once it is synced, so that the next one reuses
// its pages. That is cheaper than filling new ones, and followers are served from memory unless they are far behind.
const largeAppendBytes = 256 << 10

// deferSync queues the file for the next flush if the log is in async mode, and reports whether it did.
func (f *walFile) deferSync() bool {
	f.files.mu.Lock()
	defer f.files.mu.Unlock()
	if f.files.async {
		f.files.dirty[f] = struct{}{}
	}
	return f.files.async
}

func (f *walFile) syncNow() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return nil // Close has synced it
	}
	return f.files.check(opLogSync, f.WritableFile.Sync())
}

func (f *walFile) Close() error {
	f.files.mu.Lock()
	_, dirty := f.files.dirty[f]
	delete(f.files.dirty, f)
	f.files.mu.Unlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return nil
	}
	f.closed = true
	var err error
	if dirty {
		// No power cut can show this sync, because a flush comes first unless the directory has failed.
		err = f.files.check(opLogSync, f.WritableFile.Sync())
	}
	return errors.Join(err, f.WritableFile.Close())
}

// walMeta stores raft-wal's segment table in a checksummed file. The default, a bbolt database, has no page checksums
// and opens empty after a lost write. walMeta also keeps the table from getting ahead of unsynced segments.
type walMeta struct{ files *walFiles }

func (m *walMeta) path() dirfd.Path { return m.files.dir.Join(walMetaName) }

// Load treats a missing table as a new log. Dir.mustExist has already ruled out that it was lost.
func (m *walMeta) Load(string) (types.PersistentState, error) {
	var s types.PersistentState
	err := readChecksummed(m.path(), walMetaKind, walMetaVersion, &s)
	m.files.table.Store(&s)
	return s, ignoreMissing(err)
}

// CommitState replaces the table.
func (m *walMeta) CommitState(s types.PersistentState) error {
	if err := m.files.guard.failure(); err != nil {
		return err // a background rotation must not continue after a failure
	}
	if err := m.files.flush(); err != nil {
		return err
	}
	err := writeChecksummed(m.path(), walMetaKind, walMetaVersion, &s)
	if err == nil {
		m.files.table.Store(&s)
	}
	return m.files.check(opLogMeta, err)
}

var errWALStable = errors.New("the log store holds no stable values")

// GetStable and SetStable are unsupported, because the stable store is a separate file.
func (m *walMeta) GetStable([]byte) ([]byte, error) { return nil, errWALStable }

func (m *walMeta) SetStable(_, _ []byte) error { return errWALStable }

func (m *walMeta) Close() error { return nil }

// walLog is raft-wal with cheaper appends. raft-wal v0.4.2 encodes every entry into a newly allocated buffer, and it
// accepts no other codec for its format. So it is given placeholders for large entries, which are encoded into pooled
// buffers when they reach the segment. The bytes on disk are the same.
type walLog struct {
	*wal.WAL
	files     *walFiles
	sealNext  atomic.Bool // the next append ends its segment, which is damaged
	appending []*raft.Log // the entries of the running StoreLogs
}

// StoreLog implements raft.LogStore.
func (w *walLog) StoreLog(l *raft.Log) error { return w.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore. Calls must not overlap.
func (w *walLog) StoreLogs(logs []*raft.Log) error {
	placeholders := make([]*raft.Log, len(logs))
	for i, l := range logs {
		placeholders[i] = l
		if encodedLate(l) {
			placeholders[i] = &raft.Log{Index: l.Index}
		}
	}
	w.appending = logs
	defer func() { w.appending = nil }()
	return w.WAL.StoreLogs(placeholders)
}

// pooledBytesMin is the size above which an entry gets a pooled buffer.
const pooledBytesMin = 4 << 10

func encodedLate(l *raft.Log) bool { return len(l.Data) > pooledBytesMin }

// walSegments wraps the writable segments of a walLog.
type walSegments struct {
	types.SegmentFiler
	log *walLog
}

func (s walSegments) Create(info types.SegmentInfo) (types.SegmentWriter, error) {
	w, err := s.SegmentFiler.Create(info)
	return walSegment{w, s.log}, err
}

func (s walSegments) RecoverTail(info types.SegmentInfo) (types.SegmentWriter, error) {
	w, err := s.SegmentFiler.RecoverTail(info)
	return walSegment{w, s.log}, err
}

type walSegment struct {
	types.SegmentWriter
	log *walLog
}

// walEntryOverhead bounds the bytes that raft-wal's codec adds to the data and extensions of an entry.
const walEntryOverhead = 64

// Append replaces the placeholders, and appends the entries.
func (s walSegment) Append(entries []types.LogEntry) error {
	logs := s.log.appending
	var free []byte // the rest of the last buffer, which the next entry may share
	for i := range entries {
		l := logs[entries[i].Index-logs[0].Index]
		if !encodedLate(l) {
			continue
		}
		if size := len(l.Data) + len(l.Extensions) + walEntryOverhead; size > cap(free) {
			free = bufpool.Grow(nil, max(size, bufpool.KeepBytes+1))
			defer bufpool.Reset(free)
		}
		buf := bytes.NewBuffer(free)
		if err := new(wal.BinaryCodec).Encode(l, buf); err != nil {
			return err
		}
		entries[i].Data, free = buf.Bytes(), buf.AvailableBuffer()
	}
	if err := s.SegmentWriter.Append(entries); err != nil {
		return err
	}
	if s.log.sealNext.Swap(false) {
		if _, err := s.ForceSeal(); err != nil { // raft-wal then begins a new segment, as if this one were full.
			return err
		}
	}
	if sealed, _, _ := s.Sealed(); sealed {
		dropCommitBuffer(s.SegmentWriter)
	}
	return nil
}

// dropCommitBuffer frees the scratch buffer of a sealed segment. raft-wal keeps the writer as the segment's reader, and
// with it a buffer of up to twice the largest batch, so a log of large entries would stay in memory. It has no method
// for this. The buffer is empty between appends, and only appends use it.
func dropCommitBuffer(w types.SegmentWriter) {
	if buf := reflect.ValueOf(w).Elem().FieldByName("writer").FieldByName("commitBuf"); buf.Len() == 0 {
		*(*[]byte)(buf.Addr().UnsafePointer()) = nil
	}
}
