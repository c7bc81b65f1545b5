package compaction

import (
	"math"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/defaults"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// checksUntilDue returns the number of the check that finds a snapshot due, or 0 if none of a thousand does.
func checksUntilDue(tr *trigger) int {
	for n := 1; n <= 1000; n++ {
		if tr.replayDue(false) {
			return n
		}
	}
	return 0
}

func TestSlowEntryTriggersSnapshotsOneAfterTheOther(t *testing.T) {
	dueAt := map[int]bool{}
	for _, id := range []string{"n1", "n2", "n3"} {
		c, _ := newCompactor(t)
		c.cfg.Self = id
		c.cfg.SnapshotThreshold = defaults.SnapshotThreshold
		tr := &trigger{Compactor: c}
		c.Applied(nil, replayGoalDefault/3)
		if n := checksUntilDue(&trigger{Compactor: c}); n != 0 {
			t.Errorf("%s: a short replay triggers a snapshot at check %d", id, n)
		}
		c.Applied(nil, time.Hour)
		n := checksUntilDue(tr)
		if n == 0 || dueAt[n] {
			t.Errorf("%s starts at check %d, and the others at %v", id, n, dueAt)
		}
		dueAt[n] = true
	}
}

func TestSnapshotCoversOnlyWhatItCaptured(t *testing.T) {
	c, h := newCompactor(t)
	c.Applied(nil, time.Hour)
	captured := c.Capture()
	c.Applied([]*raft.Log{{Data: make([]byte, 100)}}, time.Second)
	sink, err := c.Track(raft.NewInmemSnapshotStore()).Create(1, h.LastIndex(), 1, raft.Configuration{}, 0, nil)
	testenv.Must(t, err)
	testenv.Must(t, captured.Persist(sink))
	if got, want := c.costs.replay(), time.Second+entryReadCost+100*byteReadCost; got != want {
		t.Errorf("%v of replay are left, want %v", got, want)
	}
	c.Restored()
	if got := c.costs.replay(); got != 0 {
		t.Errorf("%v of replay are left after a leader's snapshot", got)
	}
}

// However much a node applies, it rests for longer than its snapshots work.
func TestCostlySnapshotsAreRare(t *testing.T) {
	const work = 20 * time.Second
	c, _ := newCompactor(t)
	tr := &trigger{Compactor: c}
	for index := range uint64(3) {
		c.costs.recordSnapshot(0, work, fsm.MemoryBase)
		c.noteNewest(index)
		c.Applied(nil, time.Hour)
		if rest := time.Duration(checksUntilDue(tr)) * logSizePeriod; rest < 4*work {
			t.Errorf("the next snapshot starts after %v", rest)
		}
	}
}

func TestSnapshotCostFollowsTheData(t *testing.T) {
	const memory = 1 << 30
	var c costs
	c.recordSnapshot(0, 10*time.Second, memory)
	for now, want := range map[int64]time.Duration{
		memory: 10 * time.Second, memory / 2: 5 * time.Second, 2 * memory: 10*time.Second + memory*snapshotByteCost,
	} {
		if got := c.snapshot(now); got != want {
			t.Errorf("%d bytes cost %v, want %v", now, got, want)
		}
	}
}

// Operators who have raised the threshold to put off snapshots do not get them by another way.
func TestHighThresholdRaisesTheReplayGoal(t *testing.T) {
	for _, threshold := range []uint64{math.MaxInt32, math.MaxUint64} {
		if got := replayGoal(threshold, 0); got < 24*time.Hour {
			t.Errorf("threshold %d: %v", threshold, got)
		}
	}
}
