package compaction

import "github.com/hashicorp/raft"

// A restarted follower applies nothing until a leader confirms which of its entries are committed. If the leader has
// compacted those entries, it sends a snapshot instead. On a small disk the follower's log may leave no space for that
// snapshot, and it cannot compact a log that it has not applied, so it would be stuck forever. Such a node therefore
// persists its applied index. Applied entries are committed, so it can give Raft that index on the leader's behalf.

// keyApplied is the key of the applied index in the stable store.
var keyApplied = []byte("Applied")

// saveApplied persists the applied index, at most once per logSizePeriod.
func (t *trigger) saveApplied() {
	now, applied := t.cfg.Clock.Now(), t.cfg.Raft.DispatchedIndex()
	if applied == t.applied || now.Sub(t.savedAt) < logSizePeriod {
		return
	}
	t.applied, t.savedAt = applied, now
	if err := t.cfg.Storage.Stable().SetUint64(keyApplied, applied); err != nil {
		t.cfg.Log.Warn("failed to save the applied index", "err", err)
	}
}

// ReplayRequest returns the message that makes Raft apply the entries that an earlier process had applied, or nil if
// there are none beyond commit. req is the leader's snapshot that did not fit, and term is Raft's current one.
func ReplayRequest(s Storage, req *raft.InstallSnapshotRequest, term, commit uint64) *raft.AppendEntriesRequest {
	applied, err := s.Stable().GetUint64(keyApplied)
	if err != nil || applied <= commit || req.Term < term {
		return nil
	}
	var last raft.Log
	if err := s.Log().GetLog(applied, &last); err != nil {
		return nil // already compacted
	}
	return &raft.AppendEntriesRequest{
		RPCHeader: req.RPCHeader, Term: req.Term,
		PrevLogEntry: last.Index, PrevLogTerm: last.Term, LeaderCommitIndex: last.Index,
	}
}
