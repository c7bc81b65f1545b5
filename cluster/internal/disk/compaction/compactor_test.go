package compaction

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/disk/diskspace"
	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// host is Raft and its storage. The log has a thousand entries.
type host struct {
	*parttest.Node
	store               *raft.InmemStore
	logBytes, snapshots atomic.Int64
	trailing            atomic.Uint64
	failure             error
	prunings            int
	data                dataset
}

// dataset tells the monitor how large the next snapshot is.
type dataset struct {
	diskspace.Host
	bytes atomic.Int64
}

func (d *dataset) DataSize() (int64, uint64) { return fsm.MemoryBase + d.bytes.Load(), 1 << 40 }

func (h *host) TakeSnapshot() error                   { h.snapshots.Add(1); return h.failure }
func (*host) DispatchedIndex() uint64                 { return 1000 }
func (*host) ConfigurationIndex() uint64              { return 0 }
func (*host) AppendedBytes() uint64                   { return 0 }
func (*host) MeanEntryBytes() uint64                  { return 0 }
func (h *host) Retention() (uint64, uint64)           { return h.trailing.Load(), 0 }
func (h *host) SetRetention(trailing, _ uint64) error { h.trailing.Store(trailing); return nil }
func (h *host) Log() raft.LogStore                    { return h.store }
func (h *host) Stable() raft.StableStore              { return h.store }
func (h *host) DropOldSnapshots()                     { h.prunings++ }
func (h *host) LogBytes() int64                       { return h.logBytes.Load() }

func newCompactor(t *testing.T) (*Compactor, *host) {
	h := &host{Node: parttest.New(t, release.LevelGuards), store: raft.NewInmemStore()}
	testenv.Must(t, h.store.StoreLogs([]*raft.Log{{Index: 1, Term: 1}, {Index: 1000, Term: 2}}))
	disk := diskspace.New(diskspace.Config{Host: &h.data})
	return New(Config{
		Raft: h, Storage: h, Machine: h.Machine, Disk: disk, Pacer: parttest.Unpaced{},
		Self: "n1", Clock: h.Clock, Group: h.Group, Log: h.Node.Log, SnapshotThreshold: 8192, TrailingLogs: 10240,
	}), h
}

func TestLargeLogTriggersSnapshotsWithBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, h := newCompactor(t)
		h.failure = errors.New("no snapshot")
		h.logBytes.Store(logBytesGoal/2 - 1)
		h.Group.Go(c.Run)
		time.Sleep(time.Minute)
		if h.snapshots.Load() != 0 {
			t.Error("a snapshot of a small log")
		}
		h.logBytes.Store(4 * logBytesGoal)
		time.Sleep(time.Minute)
		if got := h.snapshots.Load(); got < 2 || got > 7 || h.trailing.Load() != trailingMin {
			t.Errorf("%d attempts in a minute; %d entries are kept", got, h.trailing.Load())
		}
	})
}

func TestFailedSnapshotIsRepeatedOnceItHasMoreRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, h := newCompactor(t)
		h.failure = errors.New("no space")
		h.logBytes.Store(4 * logBytesGoal)
		h.data.bytes.Store(100 << 20)
		h.Group.Go(c.Run)
		time.Sleep(80 * time.Second)
		before := h.snapshots.Load()
		h.data.bytes.Store(50 << 20)
		time.Sleep(5 * time.Second)
		if got := h.snapshots.Load() - before; got != 1 {
			t.Errorf("%d attempts after the data have shrunk", got)
		}
	})
}

func TestSnapshotIsRecorded(t *testing.T) {
	c, h := newCompactor(t)
	sink, err := c.Track(raft.NewInmemSnapshotStore()).Create(1, h.LastIndex(), 1, raft.Configuration{}, 0, nil)
	testenv.Must(t, err)
	testenv.Must(t, c.Capture().Persist(sink))
	if size, _ := c.cfg.Disk.Snapshots.Newest(); size == 0 || c.Index() != h.LastIndex() || c.Stats().Count != 1 {
		t.Errorf("%d bytes at index %d: %+v", size, c.Index(), c.Stats())
	}
}

// Two snapshots leave a small disk no room for a third, so the node could never free space again.
func TestSmallDiskKeepsOneSnapshot(t *testing.T) {
	c, h := newCompactor(t)
	c.cfg.Disk.SetTight(true)
	testenv.Must(t, h.store.DeleteRange(1, 1000)) // A leader's snapshot empties the log.
	store, tr := c.Track(raft.NewInmemSnapshotStore()), trigger{Compactor: c}
	for i, index := range []uint64{2000, 2000, 3000} {
		sink, err := store.Create(1, index, 1, raft.Configuration{}, 0, nil)
		testenv.Must(t, err)
		testenv.Must(t, sink.Close())
		tr.check(0)
		tr.check(0)
		if h.prunings != i+1 {
			t.Fatalf("%d prunings after %d snapshots", h.prunings, i+1)
		}
	}
}

func TestSavedIndexIsReplayed(t *testing.T) {
	c, h := newCompactor(t)
	(&trigger{Compactor: c}).saveApplied()
	req := &raft.InstallSnapshotRequest{Term: 3}
	if got := ReplayRequest(h, req, 3, 0); got == nil || got.LeaderCommitIndex != 1000 || got.PrevLogTerm != 2 {
		t.Errorf("%+v", got)
	}
	if ReplayRequest(h, req, 4, 0) != nil || ReplayRequest(h, req, 3, 1000) != nil {
		t.Error("a replay for a deposed leader, or of what is committed")
	}
}
