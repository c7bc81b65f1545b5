package compaction

import (
	"errors"
	"math"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const (
	// logBytesGoal is the size of the log on disk that triggers a snapshot; see also Stagger.
	logBytesGoal = 512 << 20
	// thresholdGrowthMax limits the factor by which a large snapshot raises SnapshotThreshold, because a restart
	// replays those entries.
	thresholdGrowthMax = 16
	// trailingBytesGoal is how much log is kept after a snapshot, for followers that were briefly away.
	trailingBytesGoal = 128 << 20
	// trailingMin is the least number of entries kept.
	trailingMin   = 256
	logSizePeriod = time.Second // between checks; tick.Busy applies on a small disk
	// On a small disk a snapshot must free at least 1/snapshotGainShare of its own size, and at least the lesser of
	// snapshotGainMin bytes and 1/snapshotGainDiskShare of the disk.
	snapshotGainShare     = 16
	snapshotGainMin       = 1 << 20
	snapshotGainDiskShare = 256
	// On a small disk, 1/trailingShare of the log's space is kept after a snapshot.
	trailingShare = 8
	// Failed snapshots are retried with exponential backoff.
	snapshotBackoffMin = time.Second
	snapshotBackoffMax = time.Minute
)

// Run runs the snapshot trigger.
func (c *Compactor) Run() {
	t := trigger{Compactor: c}
	period := tick.Busy // The first check finds out whether the disk is small.
	c.cfg.Group.Every(func() time.Duration { return period }, func() {
		t.check(c.cfg.Storage.LogBytes())
		period = logSizePeriod
		if c.cfg.Disk.Tight() {
			period = tick.Busy
		}
	})
}

// trigger decides when to snapshot and how much log to keep, from the sizes of the log, the data and the disk.
type trigger struct {
	*Compactor
	bulk         bulkLoad
	backlogBytes int64         // the log's size when space became tight; 0 after the next snapshot
	dropped      uint64        // the value of seen when the older snapshots were last dropped
	backoff      time.Duration // the delay after the last failed snapshot
	failedAt     time.Time
	roomLeast    int64  // the lowest result of room since the last snapshot began
	applied      uint64 // the index that saveApplied last persisted
	savedAt      time.Time
	noticed      time.Duration // of the replay; see replayDue
	noticedAfter uint64        // the value of seen when noticed last began at 0
}

// thresholdFor returns the snapshot threshold when the newest snapshot is as large as the given number of entries.
func thresholdFor(setting, entries uint64) uint64 {
	return max(setting, min(entries, thresholdGrowthMax*setting))
}

func (t *trigger) check(bytes int64) {
	if t.cfg.Disk.Tight() || t.cfg.Disk.Low() { // This comes first, because a leader's snapshot leaves an empty log.
		t.pruneSnapshots()
	}
	first, err1 := t.cfg.Storage.Log().FirstIndex()
	last, err2 := t.cfg.Storage.Log().LastIndex()
	if err1 != nil || err2 != nil || last == 0 || last < first {
		return
	}
	size, logged := t.cfg.Disk.Snapshots.Newest()
	since, spare := int64(t.cfg.Raft.AppendedBytes()-logged), t.cfg.Disk.Spare()
	mean := max(1, uint64(bytes)/(last-first+1))

	// On a small disk the log may use half of its space before a snapshot starts, and the rest while it is written.
	budget := since/2 + spare/2
	tight := budget < max(logBytesGoal, size)
	if was := t.cfg.Disk.SetTight(tight); tight && !was {
		t.backlogBytes = bytes
	}
	trailing := max(trailingBytesGoal/mean, trailingMin)
	if tight {
		trailing = uint64(2*budget/trailingShare) / max(mean, t.cfg.Raft.MeanEntryBytes())
		t.saveApplied()
	}
	trailing = min(trailing, t.cfg.TrailingLogs)
	if t.cfg.Held != nil && !tight {
		trailing = max(trailing, t.cfg.Held(last, mean))
	}
	t.reload(trailing, Stagger(thresholdFor(t.cfg.SnapshotThreshold, uint64(size)/mean), t.cfg.Self))
	goal := int64(Stagger(uint64(max(logBytesGoal, size)), t.cfg.Self))
	loading := t.bulk.observe(t.cfg.Clock.Now(), int64(t.cfg.Raft.AppendedBytes()), t.cfg.Machine.HeldMemory())
	if loading && budget > bulkGrowthMax*goal {
		goal *= bulkGrowthMax
	}
	if t.backsOff() {
		return
	}
	var due bool
	if tight {
		due = t.dueOnSmallDisk(size, max(since, t.backlogBytes), spare)
	} else {
		largeLog := bytes >= goal && t.cfg.Raft.DispatchedIndex() > t.Index()+trailing
		due = t.replayDue(loading) || largeLog
	}
	if due || t.renewalDue() {
		t.snapshot()
	}
}

// backsOff reports whether it is too early to repeat a failed snapshot. Writes may be refused until one succeeds, so
// the delay is cut short once there is clearly more room for it than there has been since.
func (t *trigger) backsOff() bool {
	waited := t.cfg.Clock.Now().Sub(t.failedAt)
	if waited >= t.backoff {
		return false
	}
	if waited < snapshotBackoffMin { // The monitor may not have seen yet that the failed snapshot is gone.
		return true
	}
	room := t.room()
	t.roomLeast = min(t.roomLeast, room)
	return room-t.roomLeast < max(t.cfg.Disk.NextSnapshotSize()/snapshotGainShare, snapshotGainMin)
}

// room returns the free bytes that the next snapshot would leave.
func (t *trigger) room() int64 {
	free, _ := t.cfg.Disk.Space()
	return int64(min(free, math.MaxInt64)) - t.cfg.Disk.NextSnapshotSize()
}

// renewalDue reports whether Renew was called for the newest snapshot, and a later one can be taken.
func (t *trigger) renewalDue() bool {
	newest := t.Index()
	return newest != 0 && newest == t.unwanted.Load() && t.cfg.Raft.DispatchedIndex() > newest && !t.cfg.Disk.Low()
}

// dueOnSmallDisk reports whether to snapshot now, given the sizes of the snapshot and the log that it would replace.
func (t *trigger) dueOnSmallDisk(size, log, spare int64) bool {
	s := t.cfg.Disk
	if t.cfg.Raft.DispatchedIndex() <= t.Index() && t.Stats().Count == 0 {
		return false // Raft takes no snapshot until something has been applied
	}
	next := s.NextSnapshotSize()
	free, total := s.Space()
	least := min(snapshotGainMin, int64(total/snapshotGainDiskShare))
	gain, fits := log+size-next, free >= uint64(next)
	if s.Low() || spare <= next/snapshotGainShare {
		// Writes are refused, or about to be, because of an estimate that can be far too high: indexes and runs of zeros
		// take memory but little disk. Only a snapshot corrects it, so one is tried whenever the log has grown enough.
		// One that may not fit is tried only once, because the node declines entries meanwhile.
		gain = max(gain, log)
		fits = fits || t.backoff == 0 && free > uint64(size)
	}
	if gain < max(next/snapshotGainShare, least) || !fits {
		return false
	}
	return log >= spare || s.TakeCompactionRequest()
}

func (t *trigger) snapshot() {
	s := t.cfg.Disk
	t.roomLeast = t.room()
	s.SetCompacting(true)
	defer s.SetCompacting(false)
	switch err := t.Snapshot(); {
	case err == nil:
		t.backlogBytes, t.backoff = 0, 0
	case !errors.Is(err, raft.ErrRaftShutdown):
		t.failedAt, t.backoff = t.cfg.Clock.Now(), min(max(2*t.backoff, snapshotBackoffMin), snapshotBackoffMax)
		t.cfg.Log.Warn("a snapshot for log compaction failed", "err", err)
	}
	if s.Tight() {
		t.pruneSnapshots()
	}
}

// pruneSnapshots frees the space of all but the newest snapshot, which is the only one that a restart needs.
func (t *trigger) pruneSnapshots() {
	seen := t.seen.Load()
	if t.dropped != seen {
		t.dropped = seen
		t.cfg.Storage.DropOldSnapshots()
	}
}

func (t *trigger) reload(trailing, threshold uint64) {
	if oldTrailing, old := t.cfg.Raft.Retention(); !differsMuch(oldTrailing, trailing) && !differsMuch(old, threshold) {
		return
	}
	err := t.cfg.Raft.SetRetention(trailing, threshold)
	if err != nil {
		t.cfg.Log.Warn("failed to update the log retention", "err", err)
	}
}

// differsMuch reports whether two values differ by more than a quarter, which justifies a reload.
func differsMuch(a, b uint64) bool { return a > b+b/4 || b > a+a/4 }

// Stagger lowers a snapshot threshold by up to a half, depending on the node ID. All logs grow alike, so the nodes
// would otherwise always snapshot at the same moment. Fibonacci hashing spreads out IDs that differ only in their last
// character, as is typical within a cluster.
func Stagger(threshold uint64, nodeID string) uint64 {
	const steps = 1 << 16
	h := uint64(0)
	for _, c := range []byte(nodeID) {
		h = h*31 + uint64(c)
	}
	share := h * 0x9E3779B97F4A7C15 >> 48 // in [0, steps)
	half := threshold / 2
	return threshold - half/steps*share - half%steps*share/steps
}
