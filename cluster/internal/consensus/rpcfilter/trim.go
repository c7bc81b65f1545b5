package rpcfilter

import (
	"errors"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/transport"
)

// lacksPreviousEntry reports whether Raft would look in vain for a message's previous entry, although the node is past
// that entry. A leader sends such a message if responses were lost, or to replace the first entry after a snapshot.
func (f *Filter) lacksPreviousEntry(req *raft.AppendEntriesRequest) bool {
	if transport.IsHeartbeat(req) || req.PrevLogEntry >= f.cfg.Raft.LastIndex() {
		return false
	}
	first, err := f.cfg.Log.FirstIndex()
	if err != nil {
		return false
	}
	if first == 0 || req.PrevLogEntry < first {
		return true
	}
	// A log store that is not monotonic keeps old entries when Raft installs a snapshot. For example, a node that had
	// the entries 1 to 14 and installs a snapshot at 50 goes on with 51, and never has entry 50. A damaged entry that
	// a snapshot covers counts as absent too.
	return errors.Is(f.cfg.Log.GetLog(req.PrevLogEntry, new(raft.Log)), raft.ErrLogNotFound)
}

// trimToSnapshot makes Raft's consistency check against a snapshot that ends at index and term. If the message passes,
// the result has only the entries after the snapshot, and no previous entry for Raft to check. Otherwise it is req.
func trimToSnapshot(req *raft.AppendEntriesRequest, index, term uint64) *raft.AppendEntriesRequest {
	prevIndex, prevTerm, rest := req.PrevLogEntry, req.PrevLogTerm, req.Entries
	for len(rest) > 0 && prevIndex < index {
		prevIndex, prevTerm = rest[0].Index, rest[0].Term
		rest = rest[1:]
	}
	matches := prevIndex == index && prevTerm == term
	// The terms inside a snapshot are unknown. A message that ends there passes only if the leader has committed all of
	// it, so that a leader on an old copy can commit nothing by the response.
	committed := prevIndex < index && prevTerm <= term && prevIndex <= req.LeaderCommitIndex
	if !matches && !committed {
		return req
	}
	trimmed := *req
	trimmed.PrevLogEntry, trimmed.PrevLogTerm = 0, 0
	trimmed.Entries = rest
	return &trimmed
}
