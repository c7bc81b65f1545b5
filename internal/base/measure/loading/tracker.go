package loading

import (
	"io"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Log describes the log with which a node starts.
type Log struct {
	First, Last uint64 // indexes, or 0 if it is empty
	Bytes       int64
}

// Tracker measures one start. It is safe for concurrent use, and waits neither for the disk nor for the state machine.
type Tracker struct {
	began time.Time
	log   Log

	mu       sync.Mutex
	snapshot raft.SnapshotMeta // the one that is being loaded, or zero
	read     int64             // bytes of it
	opened   bool              // Raft has started, so a snapshot that it opens is for another purpose
	applied  uint64
}

// NewTracker returns the tracker of a start that begins now. snapshots are those of the node, the newest first.
func NewTracker(log Log, snapshots []*raft.SnapshotMeta) *Tracker {
	t := &Tracker{began: time.Now(), log: log}
	if len(snapshots) > 0 {
		t.snapshot = *snapshots[0]
	}
	return t
}

// SetApplied notes the state machine's index. The first call ends the loading of the snapshot.
func (t *Tracker) SetApplied(index uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.opened = true
	t.applied = index
}

// Progress returns how far the start has come.
func (t *Tracker) Progress() Progress {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := Progress{Began: t.began, Elapsed: time.Since(t.began), SnapshotBytes: t.snapshot.Size, SnapshotRead: t.read}
	if from := t.snapshot.Index; t.log.Last > from {
		p.Entries = t.log.Last - from
		p.Replayed = min(max(t.applied, from)-from, p.Entries)
		p.LogBytes = t.log.Bytes / int64(t.log.Last-t.log.First+1) * int64(p.Entries)
	}
	return p
}

// Watch returns the store to give to Raft, so that the tracker sees the snapshot that it loads.
func (t *Tracker) Watch(s raft.SnapshotStore) raft.SnapshotStore { return watchedStore{s, t} }

type watchedStore struct {
	raft.SnapshotStore
	t *Tracker
}

// Open implements raft.SnapshotStore. If a snapshot fails to load, Raft opens the one before it.
func (s watchedStore) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, r, err := s.SnapshotStore.Open(id)
	s.t.mu.Lock()
	defer s.t.mu.Unlock()
	if err != nil || s.t.opened {
		return meta, r, err
	}
	s.t.snapshot = *meta
	s.t.read = 0
	return meta, watchedReader{r, s.t}, nil
}

type watchedReader struct {
	io.ReadCloser
	t *Tracker
}

func (r watchedReader) Read(b []byte) (int, error) {
	n, err := r.ReadCloser.Read(b)
	r.t.mu.Lock()
	defer r.t.mu.Unlock()
	r.t.read += int64(n)
	return n, err
}
