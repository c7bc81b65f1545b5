package compaction

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/defaults"
)

// Neither the number of entries nor their size tells how long a restart takes to replay them: a short script can run
// for a second. So the node adds up the time that it spends applying, and takes a snapshot when that is worth its cost.

const (
	// replayGoalDefault is the replay that triggers a snapshot at the default SnapshotThreshold. It changes in
	// proportion to that setting, by which operators have always asked for more snapshots or for fewer.
	replayGoalDefault = 3 * time.Second
	// replayPerSnapshotCost is how many times as long as its own work the replay must be that a snapshot saves.
	replayPerSnapshotCost = 2
	// A restart spends up to this much on reading and checking an entry and each of its bytes, whatever the entry does.
	entryReadCost = 10 * time.Microsecond
	byteReadCost  = 3 * time.Nanosecond
	// snapshotByteCost is assumed for each byte of memory that no snapshot of this process has measured.
	snapshotByteCost = 3 * time.Nanosecond
	// replayNoticedStep is the most by which the replay that the trigger has noticed grows with each check; see
	// trigger.replayDue.
	replayNoticedStep = logSizePeriod / 4
)

// costs has the two times that the trigger weighs. It is safe for concurrent use.
type costs struct {
	mu      sync.Mutex
	applied time.Duration // the replay of all entries that this process has applied
	covered time.Duration // the part of that which the newest snapshot has made needless
	// work is how long the last snapshot took without its sleeps, and memory is the size of its data.
	work   time.Duration
	memory int64
}

// Applied notes that applying some entries took the given time.
func (c *Compactor) Applied(entries []*raft.Log, took time.Duration) {
	for _, e := range entries {
		took += entryReadCost + time.Duration(len(e.Data))*byteReadCost
	}
	c.costs.mu.Lock()
	defer c.costs.mu.Unlock()
	c.costs.applied += took
}

// Restored notes that a snapshot has replaced the state. No entry may be applied meanwhile.
func (c *Compactor) Restored() {
	c.costs.mu.Lock()
	defer c.costs.mu.Unlock()
	c.costs.covered = c.costs.applied
}

// appliedSoFar returns what a snapshot that is captured now will cover.
func (c *costs) appliedSoFar() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.applied
}

// recordSnapshot notes a complete snapshot.
func (c *costs) recordSnapshot(covered, work time.Duration, memory int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.covered = max(c.covered, covered) // A leader's snapshot may have overtaken this one.
	c.work = work
	c.memory = memory
}

// replay estimates how long a restart would replay the log behind the newest snapshot.
func (c *costs) replay() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.applied - c.covered
}

// snapshot estimates the work of a snapshot of data that take the given memory.
func (c *costs) snapshot(memory int64) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	measured := max(c.memory, fsm.MemoryBase)
	if memory < measured {
		return time.Duration(float64(c.work) * float64(memory) / float64(measured))
	}
	return c.work + time.Duration(memory-measured)*snapshotByteCost
}

// replayGoal returns the replay that triggers a snapshot, before Stagger.
func replayGoal(threshold uint64, snapshotCost time.Duration) time.Duration {
	const thresholdMax = 1 << 32 // It keeps the product from overflowing.
	bySetting := replayGoalDefault / defaults.SnapshotThreshold * time.Duration(min(threshold, thresholdMax))
	return max(bySetting, replayPerSnapshotCost*snapshotCost)
}

// replayDue reports whether the replay has grown long enough for a snapshot. It is called once per logSizePeriod.
//
// The trigger notices the replay only step by step, and begins again after each snapshot. A node that does nothing but
// apply therefore rests at least four times as long as a snapshot works. And one slow entry, which takes all nodes past
// their goals at once, still makes them start one after the other.
func (t *trigger) replayDue(bulkLoading bool) bool {
	if seen := t.seen.Load(); seen != t.noticedAfter || t.cfg.Disk.Snapshots.Writing() {
		t.noticedAfter = seen
		t.noticed = 0
		return false
	}
	t.noticed = min(t.noticed+replayNoticedStep, t.costs.replay())
	goal := replayGoal(t.cfg.SnapshotThreshold, t.costs.snapshot(t.cfg.Machine.HeldMemory()))
	if bulkLoading {
		goal *= bulkGrowthMax
	}
	return t.noticed >= time.Duration(Stagger(uint64(goal), t.cfg.Self))
}
