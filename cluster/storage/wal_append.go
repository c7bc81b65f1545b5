package storage

import (
	"bytes"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/types"

	"github.com/redoubtdb/redoubt/internal/bufpool"
)

// walLog is raft-wal with cheaper appends. raft-wal v0.4.2 encodes every entry into a newly allocated buffer, and it
// accepts no other codec for its format. So it is given placeholders for large entries, which are encoded into pooled
// buffers when they reach the segment. The bytes on disk are the same.
type walLog struct {
	*wal.WAL
	appending []*raft.Log // the entries of the running StoreLogs
}

// StoreLog implements raft.LogStore.
func (w *walLog) StoreLog(l *raft.Log) error { return w.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore. Calls must not overlap.
func (w *walLog) StoreLogs(logs []*raft.Log) error {
	placeholders := make([]*raft.Log, len(logs))
	for i, l := range logs {
		if placeholders[i] = l; encodedLate(l) {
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
	return s.SegmentWriter.Append(entries)
}
