package simtest

import (
	"slices"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/simtest/internal/simdisk"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/serverid"
)

// Only synced data is sure to survive a crash. A leader that replicates entries while still writing them
// (cluster/internal/consensus/logtail/log.go) could break the following rules without a run happening to lose data, so
// we check them directly:
//
//   - An entry is applied or acknowledged only after a majority of the voters has synced it. Durability only grows, so
//     it is enough to check before each disk write and at each acknowledgement.
//   - A follower acknowledges an entry only after syncing it.

func (ck *checker) Synced(instance string, entries []*raft.Log) {
	ck.mu.Lock()
	defer ck.mu.Unlock()
	for _, e := range entries {
		at := entryID{e.Index, e.Term}
		if st := ck.entries[at]; !slices.Contains(st.synced, instance) {
			st.synced = append(st.synced, instance)
			ck.entries[at] = st
		}
	}
}

// wasSynced reports whether a disk has ever synced an entry, even if it was truncated later.
func (ck *checker) wasSynced(instance string, at entryID) bool {
	ck.mu.Lock()
	defer ck.mu.Unlock()
	return slices.Contains(ck.entries[at].synced, instance)
}

// checkResponse checks that this node has synced the entry that its response acknowledges, and that it votes only once.
func (e *endpoint) checkResponse(cmd, response any) {
	var at entryID
	switch req := cmd.(type) {
	case *raft.AppendEntriesRequest:
		if resp, _ := response.(*raft.AppendEntriesResponse); resp == nil || !resp.Success {
			return
		}
		at = entryID{req.PrevLogEntry, req.PrevLogTerm}
		if n := len(req.Entries); n > 0 {
			at = entryID{req.Entries[n-1].Index, req.Entries[n-1].Term}
		}
	case *raft.InstallSnapshotRequest:
		if resp, _ := response.(*raft.InstallSnapshotResponse); resp == nil || !resp.Success {
			return
		}
		at = entryID{req.LastLogIndex, req.LastLogTerm}
	case *raft.RequestVoteRequest:
		if resp, _ := response.(*raft.RequestVoteResponse); resp != nil && resp.Granted {
			e.checker.noteVote(simdisk.Owner(e.disk), req)
			e.checker.recordVote(simdisk.Owner(e.disk), ballot{e.disk.Instance(), req.Term}, serverid.Name(req.ID))
		}
		return
	default:
		return
	}
	if at.index == 0 {
		return
	}
	e.checker.count(func(c *Counts) { c.Answers++ })
	if !e.checker.wasSynced(e.disk.Instance(), at) && !e.disk.Covers(at.index) {
		e.checker.violation("%s says that it has the entry at index %d of term %d, which its disk has not synced", e.id, at.index, at.term)
	}
}

// checkAck checks that a write is durable at the moment it is acknowledged to the client.
func (p *process) checkAck(w *command.Proposal) {
	if w.Outcome == command.Applied {
		p.m.sim.checkDurable(p, w.Index)
	}
}

// checkApplied checks that everything the running processes have applied is durable.
func (s *Sim) checkApplied() {
	for _, m := range s.Members() {
		if p := m.process(); p != nil {
			s.checkDurable(p, p.node.Machine().Index())
		}
	}
}

// checkDurable reports a violation unless a majority has synced the entry that p applied at index. Durability is
// permanent and covers all earlier entries, so each index is checked at most once.
func (s *Sim) checkDurable(p *process, index uint64) {
	l := checkerOf(p.disk)
	known := index <= load(&l.mu, &l.durableTo)
	if known || l != s.checker || p.killed() { // a killed process has no visible effects
		return
	}
	have := s.minorityHolders(p, index)
	if have != nil && p.killed() {
		return
	}
	l.mu.Lock()
	known = index <= l.durableTo
	if !known {
		l.durableTo = index
		l.counts.Safe++
	}
	l.mu.Unlock()
	if have != nil && !known {
		l.violation("%s has applied index %d, which only %v have synced: no majority in any of %v", p.m.ID, index, have, s.configurations(p))
	}
}

// minorityHolders returns the members that have synced p's entry at index, or nil if they form a majority. An entry is
// committed under the leader's latest configuration. That is either the last one before the entry or the next one,
// because a third cannot be added until the next is committed.
func (s *Sim) minorityHolders(p *process, index uint64) []string {
	at := entryID{index: index}
	var l raft.Log
	if p.disk.Log().GetLog(index, &l) == nil {
		at.term = l.Term
	}
	have := []string{}
	s.mu.Lock()
	all := append(slices.Clone(s.members), s.retired...)
	s.mu.Unlock()
	for _, m := range all {
		if m.Disk().IsDurable(at.index, at.term) {
			have = append(have, m.ID)
		}
	}
	for _, voters := range s.configurations(p) {
		n := 0
		for _, id := range voters {
			if slices.Contains(have, id) {
				n++
			}
		}
		if n > len(voters)/2 {
			return nil
		}
	}
	return have
}

// configurations returns the voters of the last two configurations in p's log, and of newer ones on other disks.
func (s *Sim) configurations(p *process) [][]string {
	own := p.disk.Configurations()
	var out [][]string
	for _, c := range own {
		out = append(out, c.Voters)
	}
	for _, m := range s.Members() {
		for _, c := range m.Disk().Configurations() {
			if len(own) > 0 && c.Index > own[0].Index {
				out = append(out, c.Voters)
			}
		}
	}
	return out
}
