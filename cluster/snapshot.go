package cluster

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/pacer"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/heaproom"
)

// snapshot adapts fsm.Snapshot to raft.FSMSnapshot.
type snapshot struct {
	s      *fsm.Snapshot
	n      *Node
	memory int64  // memory used by the data when it was taken
	logged uint64 // bytes appended to the log until then
}

// snapshotSizes estimates the size of the next snapshot and tracks the progress of the running one.
type snapshotSizes struct {
	mu           sync.Mutex
	size, memory int64  // the newest snapshot's size on disk and in memory, or 0
	logged       uint64 // bytes appended to the log when it was taken

	goal, written atomic.Int64 // goal is 0 while no snapshot is being written
}

// estimate predicts a snapshot's size from the newest one. If the data have shrunk it scales that size, and otherwise
// it adds the growth of memory or of the log, whichever is less.
func (z *snapshotSizes) estimate(memory int64, logged uint64) int64 {
	z.mu.Lock()
	defer z.mu.Unlock()
	if before := max(z.memory, fsm.MemoryBase); memory >= before { // An empty machine's tables take no space on disk.
		return z.size + min(memory-before, int64(logged-z.logged))
	}
	return int64(float64(z.size) * float64(memory) / float64(z.memory))
}

func (z *snapshotSizes) newest() (size int64, logged uint64) {
	z.mu.Lock()
	defer z.mu.Unlock()
	return z.size, z.logged
}

func (z *snapshotSizes) newestMemory() int64 {
	z.mu.Lock()
	defer z.mu.Unlock()
	return z.memory
}

func (z *snapshotSizes) record(size, memory int64, logged uint64) {
	z.mu.Lock()
	defer z.mu.Unlock()
	z.size, z.memory, z.logged = size, memory, logged
}

func (z *snapshotSizes) writing() bool { return z.goal.Load() > 0 }

// remaining returns the estimated bytes that the running snapshot has yet to write.
func (z *snapshotSizes) remaining() int64 { return max(z.goal.Load()-z.written.Load(), 0) }

type countingWriter struct {
	io.Writer
	count *atomic.Int64
}

func (w countingWriter) Write(b []byte) (int, error) {
	n, err := w.Writer.Write(b)
	w.count.Add(int64(n))
	return n, err
}

// Persist implements raft.FSMSnapshot.
func (s *snapshot) Persist(sink raft.SnapshotSink) error {
	began, sizes := time.Now(), &s.n.disk.snapshot
	sizes.written.Store(0)
	sizes.goal.Store(max(sizes.estimate(s.memory, s.logged), 1))
	defer sizes.goal.Store(0)
	size, err := s.s.WriteTo(pacer.NewBackgroundWriter(countingWriter{sink, &sizes.written}, pacerHost{s.n}))
	if err != nil {
		_ = sink.Cancel()
		return fmt.Errorf("write snapshot: %w", err)
	}
	if err := sink.Close(); err != nil {
		return err
	}
	sizes.record(size, s.memory, s.logged)
	now := s.n.cfg.Clock.Now()
	s.n.lastSnapshot.Store(&now)
	took := time.Since(began)
	s.n.counters.snapshot(took)
	s.n.log.Info("snapshot taken", "index", s.s.Index(), "keys", s.s.Keys(), "took", took.Round(time.Millisecond))
	return nil
}

// Release implements raft.FSMSnapshot.
func (s *snapshot) Release() {}

// pacerHost adapts a Node to pacer.Host.
type pacerHost struct{ n *Node }

func (h pacerHost) Now() time.Time { return time.Now() } // not Config.Clock, which tests make jump

func (h pacerHost) Sleep(d time.Duration) { sleep(d, h.n.stopping, nil) }

// Activity counts applied entries and key lookups.
func (h pacerHost) Activity() uint64 {
	c := h.n.machine.Counters()
	return h.n.applier.index() + c.Hits + c.Misses
}

func (h pacerHost) Stopped() bool { return h.n.isStopping() }

// Urgent includes tight memory, because a snapshot keeps alive whatever is overwritten while it is written.
func (h pacerHost) Urgent() bool { return h.n.disk.tight.Load() || heaproom.Tight() }

func (h pacerHost) LogBytes() int64 {
	if s, ok := h.n.cfg.Storage.(logSizer); ok {
		return s.LogBytes()
	}
	return 0
}

const (
	snapshotRetryTimeout = 2 * time.Second
	snapshotRetry        = 20 * time.Millisecond
)

// Snapshot takes a snapshot and compacts the log. It succeeds if there is nothing new. Raft refuses to snapshot while a
// configuration change is committed but not applied, so that case is retried.
func (n *Node) Snapshot() error {
	end := n.cfg.Clock.Now().Add(snapshotRetryTimeout)
	for {
		applied := n.machine.Index()
		err := n.raft.Snapshot().Error()
		if err == nil || errors.Is(err, raft.ErrNothingNewToSnapshot) {
			return nil
		}
		if applied >= n.logs.ConfigurationIndex() || n.cfg.Clock.Now().After(end) {
			return err
		}
		if !sleep(snapshotRetry, n.closing, nil) {
			return command.ErrClosed
		}
	}
}

// trackedSnapshots records the index of the newest snapshot, which Raft only exposes through its slow Stats method.
type trackedSnapshots struct {
	raft.SnapshotStore
	newest *atomic.Uint64
}

// Create implements raft.SnapshotStore.
func (s trackedSnapshots) Create(version raft.SnapshotVersion, index, term uint64, members raft.Configuration, membersIndex uint64, t raft.Transport) (raft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(version, index, term, members, membersIndex, t)
	if err != nil {
		return nil, err
	}
	return trackedSink{sink, index, s.newest}, nil
}

// Open implements raft.SnapshotStore. Raft opens the newest snapshot at startup and to send it.
func (s trackedSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, r, err := s.SnapshotStore.Open(id)
	if err == nil && meta.Index > s.newest.Load() {
		s.newest.Store(meta.Index)
	}
	return meta, r, err
}

type trackedSink struct {
	raft.SnapshotSink
	index  uint64
	newest *atomic.Uint64
}

// Close implements raft.SnapshotSink.
func (s trackedSink) Close() error {
	err := s.SnapshotSink.Close()
	if err == nil {
		s.newest.Store(s.index)
	}
	return err
}
