package cluster

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"
)

// hashicorp/raft triggers snapshots and retains trailing logs by number of entries. Batched entries vary a thousandfold
// in size, so this file adds limits in bytes. As with Redis's auto-aof-rewrite-percentage 100, a large snapshot is not
// repeated until the log has grown to its size; otherwise a node with much data would do nothing else.
const (
	// logBytesGoal is the size of the log on disk that triggers a snapshot; see also stagger.
	logBytesGoal = 512 << 20
	// thresholdGrowthMax limits the factor by which a large snapshot raises SnapshotThreshold, because a restart
	// replays those entries.
	thresholdGrowthMax = 16
	// trailingBytesGoal is how much log is kept after a snapshot, for followers that were briefly away.
	trailingBytesGoal = 128 << 20
	// trailingMin is the least number of entries kept.
	trailingMin   = 256
	logSizePeriod = time.Second // between checks; cronPeriod applies on a small disk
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

// logSizer is optionally implemented by a Storage.
type logSizer interface {
	// LogBytes is the size of the log on disk.
	LogBytes() int64
}

// snapshotPruner is optionally implemented by a Storage.
type snapshotPruner interface {
	// DropOldSnapshots removes all snapshots but the newest good one.
	DropOldSnapshots()
}

// watchLogSize runs the snapshot trigger, if the storage reports the size of its log.
func (n *Node) watchLogSize() {
	s, ok := n.cfg.Storage.(logSizer)
	if !ok {
		return
	}
	t := snapshotTrigger{n: n}
	period := cronPeriod // The first check finds out whether the disk is small.
	n.every(func() time.Duration { return period }, func() {
		t.check(s.LogBytes())
		if period = logSizePeriod; n.disk.tight.Load() {
			period = cronPeriod
		}
	})
}

// snapshotTrigger decides when to snapshot and how much log to keep, from the sizes of the log, the data and the disk.
type snapshotTrigger struct {
	n            *Node
	bulk         bulkLoad
	backlogBytes int64         // the log's size when space became tight; 0 after the next snapshot
	dropped      uint64        // index of the newest snapshot when the older ones were dropped
	backoff      time.Duration // the delay after the last failed snapshot
	failedAt     time.Time
	applied      uint64 // the index that saveApplied last persisted
	savedAt      time.Time
}

// thresholdFor returns the snapshot threshold when the newest snapshot is as large as the given number of entries.
func thresholdFor(setting, entries uint64) uint64 {
	return max(setting, min(entries, thresholdGrowthMax*setting))
}

func (t *snapshotTrigger) check(bytes int64) {
	n := t.n
	first, err1 := n.cfg.Storage.Log().FirstIndex()
	last, err2 := n.cfg.Storage.Log().LastIndex()
	if err1 != nil || err2 != nil || last <= first {
		return
	}
	size, logged := n.disk.snapshot.newest()
	since, spare := int64(n.logs.AppendedBytes()-logged), max(n.disk.spare.Load(), 0)
	mean := max(1, uint64(bytes)/(last-first+1))

	// On a small disk the log may use half of its space before a snapshot starts, and the rest while it is written.
	budget := since/2 + spare/2
	tight := budget < max(logBytesGoal, size)
	if tight && !n.disk.tight.Swap(tight) {
		t.backlogBytes = bytes
	}
	n.disk.tight.Store(tight)
	trailing := max(trailingBytesGoal/mean, trailingMin)
	if tight {
		trailing = uint64(2*budget/trailingShare) / max(mean, n.logs.MeanEntryBytes())
		t.pruneSnapshots()
		t.saveApplied()
	}
	trailing = min(trailing, n.cfg.TrailingLogs)
	t.reload(trailing, stagger(thresholdFor(n.cfg.SnapshotThreshold, uint64(size)/mean), n.cfg.NodeID))
	goal := int64(stagger(uint64(max(logBytesGoal, size)), n.cfg.NodeID))
	if t.bulk.observe(n.cfg.Clock.Now(), int64(n.logs.AppendedBytes()), n.machine.Memory()) && budget > bulkGrowthMax*goal {
		goal *= bulkGrowthMax
	}
	if n.cfg.Clock.Now().Sub(t.failedAt) < t.backoff {
		return
	}
	if tight && t.dueOnSmallDisk(size, max(since, t.backlogBytes), spare) ||
		!tight && bytes >= goal && n.raft.AppliedIndex() > n.snapshotIndex()+trailing {
		t.snapshot()
	}
}

// dueOnSmallDisk reports whether to snapshot now, given the sizes of the snapshot and the log that it would replace.
func (t *snapshotTrigger) dueOnSmallDisk(size, log, spare int64) bool {
	s := t.n.disk
	if t.n.raft.AppliedIndex() <= t.n.snapshotIndex() && t.n.lastSnapshot.Load() == nil {
		return false // Raft takes no snapshot until something has been applied
	}
	next := s.nextSnapshotSize()
	least := min(snapshotGainMin, int64(s.total.Load()/snapshotGainDiskShare))
	if log+size-next < max(next/snapshotGainShare, least) || s.free.Load() < uint64(next) {
		return false
	}
	return log >= spare || s.compactionWanted.Swap(false)
}

func (t *snapshotTrigger) snapshot() {
	s := t.n.disk
	s.compacting.Store(true)
	defer s.compacting.Store(false)
	switch err := t.n.Snapshot(); {
	case err == nil:
		t.backlogBytes, t.backoff = 0, 0
	case !errors.Is(err, raft.ErrRaftShutdown):
		t.failedAt, t.backoff = t.n.cfg.Clock.Now(), min(max(2*t.backoff, snapshotBackoffMin), snapshotBackoffMax)
		t.n.log.Warn("a snapshot for log compaction failed", "err", err)
	}
	if s.tight.Load() {
		t.pruneSnapshots()
	}
}

// pruneSnapshots frees the space of all but the newest snapshot, which is the only one that a restart needs.
func (t *snapshotTrigger) pruneSnapshots() {
	index := t.n.snapshotIndex()
	if s, ok := t.n.cfg.Storage.(snapshotPruner); ok && t.dropped != index {
		t.dropped = index
		s.DropOldSnapshots()
	}
}

func (t *snapshotTrigger) reload(trailing, threshold uint64) {
	if rc := t.n.raft.ReloadableConfig(); !differsMuch(rc.TrailingLogs, trailing) && !differsMuch(rc.SnapshotThreshold, threshold) {
		return
	}
	err := t.n.reloadRaft(func(rc *raft.ReloadableConfig) { rc.TrailingLogs, rc.SnapshotThreshold = trailing, threshold })
	if err != nil {
		t.n.log.Warn("failed to update the log retention", "err", err)
	}
}

// differsMuch reports whether two values differ by more than a quarter, which justifies a reload.
func differsMuch(a, b uint64) bool { return a > b+b/4 || b > a+a/4 }

// stagger lowers a snapshot threshold by up to a half, depending on the node ID. All logs grow alike, so the nodes
// would otherwise always snapshot at the same moment. Fibonacci hashing spreads out IDs that differ only in their last
// character, as is typical within a cluster.
func stagger(threshold uint64, nodeID string) uint64 {
	const steps = 1 << 16
	h := uint64(0)
	for _, c := range []byte(nodeID) {
		h = h*31 + uint64(c)
	}
	share := h * 0x9E3779B97F4A7C15 >> 48 // in [0, steps)
	half := threshold / 2
	return threshold - half/steps*share - half%steps*share/steps
}

// A restarted follower applies nothing until a leader confirms which of its entries are committed. If the leader has
// compacted those entries, it sends a snapshot instead. On a small disk the follower's log may leave no space for that
// snapshot, and it cannot compact a log that it has not applied, so it would be stuck forever. Such a node therefore
// persists its applied index. Applied entries are committed, so it can give Raft that index on the leader's behalf.

// keyApplied is the key of the applied index in the stable store.
var keyApplied = []byte("Applied")

// saveApplied persists the applied index, at most once per logSizePeriod.
func (w *snapshotTrigger) saveApplied() {
	now, applied := w.n.cfg.Clock.Now(), w.n.raft.AppliedIndex()
	if applied == w.applied || now.Sub(w.savedAt) < logSizePeriod {
		return
	}
	w.applied, w.savedAt = applied, now
	if err := w.n.cfg.Storage.Stable().SetUint64(keyApplied, applied); err != nil {
		w.n.log.Warn("failed to save the applied index", "err", err)
	}
}

// replayApplied makes Raft apply the entries that an earlier process had applied. req is the leader's snapshot that did
// not fit.
func (f *rpcFilter) replayApplied(req *raft.InstallSnapshotRequest) {
	storage := f.n.cfg.Storage
	applied, err := storage.Stable().GetUint64(keyApplied)
	if err != nil || applied <= f.n.raft.CommitIndex() || req.Term < f.n.raft.CurrentTerm() {
		return
	}
	var last raft.Log
	if err := storage.Log().GetLog(applied, &last); err != nil {
		return // already compacted
	}
	f.deliver(raft.RPC{
		Command: &raft.AppendEntriesRequest{
			RPCHeader: req.RPCHeader, Term: req.Term,
			PrevLogEntry: last.Index, PrevLogTerm: last.Term, LeaderCommitIndex: last.Index,
		},
		RespChan: make(chan raft.RPCResponse, 1), // the response is discarded
	})
}
