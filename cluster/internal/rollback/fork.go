package rollback

import (
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/fsm"
)

// ForkError stops a node whose committed entries the leader does not have. Following that leader would erase what may
// be the last copy of acknowledged writes.
type ForkError struct {
	Why string
}

// Error explains where the entries are.
func (e *ForkError) Error() string {
	return "this node has ACKNOWLEDGED WRITES THAT THE CLUSTER HAS LOST, because other nodes were started from old " +
		"copies: " + e.Why + "; they are kept in its data directory, where redoubt inspect log shows them; " +
		"see docs/DISASTER.md"
}

// loadHistory restores what the previous process knew to be committed. Without syncs, a power cut may have undone that
// on all nodes, which the operator has accepted.
func (r *Monitor) loadHistory(terms []Position) {
	if !r.cfg.SyncsLog() {
		return
	}
	// The files of a directory that was copied while in use are not of one moment.
	last := r.cfg.Raft.LastIndex()
	r.committedAtStart = min(r.cfg.Store.Committed(), last)
	for _, p := range terms {
		if p.Index <= last {
			r.history.Note(p)
		}
	}
}

// committed returns the highest index that this node knows to be committed.
func (r *Monitor) committed() uint64 { return max(r.committedAtStart, r.host.Applied()) }

// committedSavePeriod is how far the commit index on disk may lag. A write costs about two microseconds.
const committedSavePeriod = 20 * time.Millisecond

// saveCommittedLoop keeps the commit index on disk for the next process, and for "redoubt cluster recover".
func (r *Monitor) saveCommittedLoop() {
	for running := true; running; {
		running = !lifecycle.IsClosed(r.cfg.Stopping) // The last round saves what is left.
		index := r.committed()
		if err := r.cfg.Store.SaveCommitted(index); err != nil {
			r.cfg.Logger.Debug("failed to save the commit index", "err", err)
		}
		applied, cancel := r.host.WaitFor(index + 1)
		select {
		case <-applied:
			lifecycle.Sleep(committedSavePeriod, r.cfg.Stopping, nil)
		case <-r.cfg.Stopping:
		}
		cancel()
	}
}

// markAt returns the committed entry at index, or the zero Mark if a snapshot covers it. The log before a snapshot may
// hold entries that were never committed.
func (r *Monitor) markAt(index uint64) Mark {
	var l raft.Log
	if index > r.committed() || index <= r.host.SnapshotIndex() || r.cfg.Log.GetLog(index, &l) != nil {
		return Mark{}
	}
	return markOf(&l)
}

// markOf sums the entry's header, which has a time and a random seed. It leaves out the kind, in which the stand-in
// of a void entry differs.
func markOf(l *raft.Log) Mark {
	const afterKind = 2
	sum := crc32.ChecksumIEEE(l.Data[min(len(l.Data), afterKind):min(len(l.Data), fsm.EntryHeaderBytes)])
	return Mark{Position: Position{Term: l.Term, Index: l.Index}, Sum: sum}
}

// lastCommitted returns the last entry that this node knows to be committed.
func (r *Monitor) lastCommitted() Mark {
	m := r.markAt(r.committed())
	if m.Index == 0 {
		m.Index, m.Term = r.cfg.Raft.LastSnapshot()
	}
	r.history.Note(m.Position)
	return m
}

// contradicts reports whether an entry cannot be in one log with those that this node knows to be committed.
func (r *Monitor) contradicts(m Mark) bool {
	return r.history.Contradicts(m, r.lastCommitted(), r.markAt(m.Index))
}

func (r *Monitor) setForked(id string, forked bool) {
	if r.history.SetForked(id, forked) && forked {
		r.cfg.Logger.Error("TWO HISTORIES: this node and another have committed different entries, because nodes "+
			"were started from old copies; the one that is not in the majority stops and keeps its data; "+
			"see docs/DISASTER.md", "member", id)
	}
}

var errForked = errors.New("the two nodes have committed different entries")

// checkFork returns an error for a message from across a fork. It stops the node if the sender is its leader.
func (r *Monitor) checkFork(command any) error {
	switch c := command.(type) {
	case *raft.RequestVoteRequest:
		return r.checkCandidate(string(c.ID))
	case *raft.RequestPreVoteRequest:
		return r.checkCandidate(string(c.ID))
	case *raft.InstallSnapshotRequest:
		return r.checkLeader(string(c.ID), c.Term, true) // A snapshot replaces the log without comparing it.
	case *raft.AppendEntriesRequest:
		if err := r.checkEntries(c); err != nil {
			return err
		}
		return r.checkLeader(string(c.ID), c.Term, false)
	}
	return nil
}

// checkCandidate keeps the node from helping the other side of a fork to take over, which would stop this side.
func (r *Monitor) checkCandidate(id string) error {
	if r.history.Forked(id) {
		return errForked
	}
	return nil
}

// checkEntries stops the node before Raft would replace a committed entry.
func (r *Monitor) checkEntries(req *raft.AppendEntriesRequest) error {
	if len(req.Entries) == 0 {
		return nil
	}
	committed := r.committed() // Only a leader of the current term or later must have it, so the term is read second.
	if req.Entries[0].Index > committed || req.Term < r.cfg.Raft.CurrentTerm() {
		return nil
	}
	last := r.lastCommitted()
	for _, e := range req.Entries {
		if e.Index <= committed && r.history.Contradicts(markOf(e), last, r.markAt(e.Index)) {
			return r.stop(fmt.Sprintf("its log is committed up to entry %d, but the leader, %s, has another entry %d",
				committed, req.ID, e.Index))
		}
	}
	return nil
}

// checkLeader compares histories with a leader that is suspected to be across a fork, or with any if always is set. The
// suspicion alone is not enough to stop, since the node may have rejoined with other data in the meantime.
func (r *Monitor) checkLeader(id string, term uint64, always bool) error {
	if !always && !r.history.Forked(id) || term < r.cfg.Raft.CurrentTerm() {
		return nil
	}
	switch answered := r.exchange(id, r.report()); {
	case !r.history.Forked(id):
		return nil
	case !answered:
		return errForked
	}
	return r.stop(fmt.Sprintf("its log is committed up to entry %d, but the leader, %s, has committed other entries",
		r.committed(), id))
}

func (r *Monitor) stop(why string) error {
	r.host.Abort(&ForkError{Why: why})
	return errForked
}
