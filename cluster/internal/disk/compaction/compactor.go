// Package compaction writes a node's snapshots, and decides when to take one and how much log to keep (docs/adr/0015).
//
// hashicorp/raft triggers snapshots and retains trailing logs by number of entries. Batched entries vary a thousandfold
// in size, so this package adds limits in bytes. As with Redis's auto-aof-rewrite-percentage 100, a large snapshot is
// not repeated until the log has grown to its size; otherwise a node with much data would do nothing else. A third
// limit is the time that a restart would take to replay the log (replay.go).
//
// Every node calls Compactor.Run once. The other methods are safe for concurrent use, and Track may be called before
// Raft exists.
package compaction

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/disk/diskspace"
	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/cluster/internal/pacer"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/process/heaproom"
)

// Raft is the node's Raft instance and its log.
type Raft interface {
	// TakeSnapshot makes Raft snapshot the state machine and compact the log, and waits for that.
	TakeSnapshot() error
	// DispatchedIndex is the last entry that Raft has handed to the state machine, which may not have applied it yet.
	// It leaves out entries that are not durable here, because those may never be committed (see package logtail).
	DispatchedIndex() uint64
	// ConfigurationIndex is the index of the newest configuration entry.
	ConfigurationIndex() uint64
	// AppendedBytes counts the bytes appended to the log so far. MeanEntryBytes is the size of recent entries.
	AppendedBytes() uint64
	MeanEntryBytes() uint64
	// Retention returns the entries kept after a snapshot, and those that trigger one. SetRetention changes them.
	Retention() (trailing, threshold uint64)
	SetRetention(trailing, threshold uint64) error
}

// Storage is what Raft keeps on disk. cluster.Storage describes the methods.
type Storage interface {
	Log() raft.LogStore
	Stable() raft.StableStore
	LogBytes() int64
	DropOldSnapshots()
}

// Config configures a Compactor. All fields but Held are required.
type Config struct {
	Raft    Raft
	Storage Storage
	Machine *fsm.Machine
	Disk    *diskspace.Monitor
	Pacer   pacer.Host
	Self    string // the node's ID
	Clock   api.Clock
	Group   *lifecycle.Group
	Log     *slog.Logger
	// SnapshotThreshold and TrailingLogs are those of cluster.Config.
	SnapshotThreshold, TrailingLogs uint64
	// Held returns how many entries the archive wants kept, given the last index and the mean size of an entry.
	Held func(last, meanBytes uint64) uint64
}

// Compactor takes a node's snapshots.
type Compactor struct {
	cfg    Config
	newest atomic.Uint64 // see Index
	// seen counts the snapshots that have become the newest. Its index does not tell, because two may have the same.
	seen atomic.Uint64
	// loaded describes the newest snapshot that Raft has opened without having written it, as it does at its start.
	loaded atomic.Pointer[raft.SnapshotMeta]
	// givenUp is set from a snapshot that the node had no memory for until one has been written.
	givenUp atomic.Bool
	// unwanted is the index of the last snapshot that Renew was called for.
	unwanted atomic.Uint64
	costs    costs

	mu    sync.Mutex
	stats Stats
}

// Stats describes the snapshots that this process has written.
type Stats struct {
	Count       uint64
	Total, Last time.Duration // how long they took, including pacing
	LastAt      time.Time     // when the newest was finished, or zero
}

// New returns a Compactor.
func New(cfg Config) *Compactor { return &Compactor{cfg: cfg} }

// Index returns the index of the newest snapshot, or 0.
func (c *Compactor) Index() uint64 { return c.newest.Load() }

// Renew asks for the newest snapshot to be replaced soon, however short the log is.
func (c *Compactor) Renew() { c.unwanted.Store(c.Index()) }

func (c *Compactor) noteNewest(index uint64) {
	c.newest.Store(index)
	c.seen.Add(1)
}

// Stats returns the current figures.
func (c *Compactor) Stats() Stats {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stats
}

// Capture returns the applied state for raft.FSM's Snapshot. No entry may be applied meanwhile.
func (c *Compactor) Capture() raft.FSMSnapshot {
	s := &snapshot{
		c: c, s: c.cfg.Machine.Snapshot(), memory: c.cfg.Machine.HeldMemory(), logged: c.cfg.Raft.AppendedBytes(),
		firm: c.givenUp.Load() || c.cfg.Disk.Tight(), covers: c.costs.appliedSoFar(),
	}
	if s.firm {
		s.s.Keep()
	}
	return s
}

// snapshot adapts fsm.Snapshot to raft.FSMSnapshot.
type snapshot struct {
	c      *Compactor
	s      *fsm.Snapshot
	memory int64  // memory used by the data when it was taken
	logged uint64 // bytes appended to the log until then
	// covers is the replay of all entries that had been applied by then.
	covers time.Duration
	// firm is set if the snapshot must finish, because the log would otherwise fill the disk. When memory is scarce it
	// then holds back the writes, where another one is given up.
	firm bool
}

// write writes the snapshot. Raft's main loop may wait for the state machine, and has its part in a snapshot before
// Persist. So a firm hold, for which the state machine waits, cannot begin earlier than this.
func (s *snapshot) write(w io.Writer) (int64, error) {
	if s.firm {
		defer heaproom.NewFirmHold().End()
	}
	size, err := s.s.WriteTo(w)
	if err == nil {
		s.c.givenUp.Store(false)
	} else if errors.Is(err, fsm.ErrSnapshotReleased) {
		s.c.givenUp.Store(true)
		s.c.cfg.Log.Warn("gave up a snapshot for lack of memory; the next one will slow down writes until it is written")
	}
	return size, err
}

// Persist implements raft.FSMSnapshot.
func (s *snapshot) Persist(sink raft.SnapshotSink) error {
	c, began := s.c, time.Now()
	sizes := &c.cfg.Disk.Snapshots
	w := pacer.NewBackgroundWriter(sizes.Begin(sink, s.memory, s.logged), c.cfg.Pacer)
	defer sizes.End()
	size, err := s.write(w)
	if err != nil {
		_ = sink.Cancel()
		return fmt.Errorf("write snapshot: %w", err)
	}
	if err := sink.Close(); err != nil {
		return err
	}
	sizes.Record(size, s.memory, s.logged)
	took := time.Since(began)
	c.costs.recordSnapshot(s.covers, max(took-w.Slept(), 0), s.memory)
	c.mu.Lock()
	c.stats = Stats{Count: c.stats.Count + 1, Total: c.stats.Total + took, Last: took, LastAt: c.cfg.Clock.Now()}
	c.mu.Unlock()
	c.cfg.Log.Info("snapshot taken", "index", s.s.Index(), "keys", s.s.Keys(), "took", took.Round(time.Millisecond))
	return nil
}

// Release implements raft.FSMSnapshot.
func (s *snapshot) Release() {}

const (
	snapshotRetryTimeout = 2 * time.Second
	snapshotRetry        = 20 * time.Millisecond
)

// Snapshot takes a snapshot and compacts the log. It succeeds if there is nothing new. Raft refuses to snapshot while a
// configuration change is committed but not applied, so that case is retried. So is a snapshot that was given up.
func (c *Compactor) Snapshot() error {
	end := c.cfg.Clock.Now().Add(snapshotRetryTimeout)
	for {
		applied, wasGivenUp := c.cfg.Machine.Index(), c.givenUp.Load()
		err := c.cfg.Raft.TakeSnapshot()
		if err == nil || errors.Is(err, raft.ErrNothingNewToSnapshot) {
			return nil
		}
		if !wasGivenUp && c.givenUp.Load() {
			continue
		}
		if applied >= c.cfg.Raft.ConfigurationIndex() || c.cfg.Clock.Now().After(end) {
			return err
		}
		if !c.cfg.Group.Sleep(context.Background(), snapshotRetry) {
			return command.ErrClosed
		}
	}
}

// Track returns the store to give to Raft, so that Index knows its snapshots.
func (c *Compactor) Track(s raft.SnapshotStore) raft.SnapshotStore {
	return trackedSnapshots{s, c}
}

// trackedSnapshots records the index of the newest snapshot, which Raft only exposes through its slow Stats method.
type trackedSnapshots struct {
	raft.SnapshotStore
	c *Compactor
}

// Create implements raft.SnapshotStore.
func (s trackedSnapshots) Create(version raft.SnapshotVersion, index, term uint64, members raft.Configuration,
	membersIndex uint64, t raft.Transport,
) (raft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(version, index, term, members, membersIndex, t)
	if err != nil {
		return nil, err
	}
	return trackedSink{sink, index, s.c}, nil
}

// Open implements raft.SnapshotStore. Raft opens the newest snapshot at startup and to send it.
func (s trackedSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, r, err := s.SnapshotStore.Open(id)
	if err == nil && meta.Index > s.c.Index() {
		s.c.noteNewest(meta.Index)
		s.c.loaded.Store(meta)
	}
	return meta, r, err
}

type trackedSink struct {
	raft.SnapshotSink
	index uint64
	c     *Compactor
}

// Close implements raft.SnapshotSink.
func (s trackedSink) Close() error {
	err := s.SnapshotSink.Close()
	if err == nil {
		s.c.noteNewest(s.index)
	}
	return err
}
