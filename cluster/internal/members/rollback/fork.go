package rollback

import (
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/contract/serverid"
	"github.com/redoubtdb/redoubt/transport"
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
		"see docs/operate/DISASTER.md"
}

// loadHistory restores what the previous process knew to be committed. Without syncs, a power cut may have undone that
// on all nodes, which the operator has accepted.
func (r *Monitor) loadHistory(saved savedProgress) {
	if !r.cfg.SyncsLog() {
		return
	}
	// The files of a directory that was copied while in use are not of one moment.
	last := r.cfg.Raft.LastIndex()
	r.committedAtStart = min(max(r.cfg.Store.Committed(), saved.Committed), last)
	r.history.NoteShared(saved.Shared)
	r.history.Note(last, saved.History...)
}

// committed returns the highest index that this node knows to be committed.
func (r *Monitor) committed() uint64 { return max(r.committedAtStart, r.host.Applied()) }

// committedSavePeriod is how far the commit index on disk may lag. A write is cheap, because it is not synced.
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
	return MarkOf(&l)
}

// MarkOf sums the entry's header, which has a time and a random seed. It leaves out the kind, in which the stand-in
// of a void entry differs.
func MarkOf(l *raft.Log) Mark {
	const afterKind = 2
	m := Mark{Position: Position{Term: l.Term, Index: l.Index}}
	if l.Type == raft.LogCommand {
		m.Sum = crc32.ChecksumIEEE(l.Data[min(len(l.Data), afterKind):min(len(l.Data), fsm.EntryHeaderBytes)])
	}
	return m
}

// lastCommitted returns the last entry that this node knows to be committed, and brings the history up to it.
func (r *Monitor) lastCommitted() Mark {
	m := r.markAt(r.committed())
	if m.Index == 0 {
		m.Position = r.lastSnapshot()
	}
	r.history.Extend(m, r.lastSnapshot, r.markAt)
	return m
}

func (r *Monitor) lastSnapshot() (p Position) {
	p.Index, p.Term = r.cfg.Raft.LastSnapshot()
	return p
}

// known returns the history and the last committed entry.
func (r *Monitor) known() []Mark {
	last := r.lastCommitted()
	return append(r.history.Marks(), last)
}

// Outline returns the marks of the committed entries, and a function that reads one from the log.
func (r *Monitor) Outline() ([]Mark, func(index uint64) Mark) { return r.known(), r.markAt }

// SavedHistory returns the marks in the progress file of another data directory, or none if it cannot be read.
func SavedHistory(load func(v any) error) []Mark {
	var saved savedProgress
	if load(&saved) != nil {
		return nil
	}
	return saved.History
}

// IsAhead asks a node for its history, and reports whether that has all entries that this node knows to be committed.
func (r *Monitor) IsAhead(to transport.Target) bool {
	own := r.report()
	theirs, err := r.call(to, own)
	return err == nil && !theirs.Forked && !r.contradicts(theirs) && theirs.Committed.Index >= own.Committed.Index
}

// noteShared records how far a member's committed entries are known to be this node's. They must not contradict them.
func (r *Monitor) noteShared(id string, theirs Report) {
	own := r.lastCommitted()
	if !r.cfg.SyncsLog() || forgets(r.history.Marks(), theirs.Committed) {
		return
	}
	r.history.NoteShared(theirs.Shared)
	r.history.NoteShared(map[string]uint64{id: min(own.Index, theirs.Committed.Index)})
}

// contradicts reports whether a member has committed other entries than this node, or can no longer prove that it has
// this node's.
func (r *Monitor) contradicts(theirs Report) bool {
	last := r.lastCommitted()
	newest := last.Index
	if forgets(theirs.History, last) && theirs.Shared[r.cfg.ID] < newest {
		return true
	}
	for _, m := range theirs.History { // It may have noted another command of a term, as older builds can.
		if m.Sum != 0 && !r.history.has(m.Index) {
			r.history.Note(newest, r.markAt(m.Index))
		}
	}
	ours := append(r.known(), r.markAt(theirs.Committed.Index))
	return contradict(ours, theirs.History) || contradict(ours, []Mark{theirs.Committed})
}

// KeepHistory returns s with a Persist that first saves the history. Afterwards the log could no longer supply it. r
// may be nil, because Raft runs before the monitor exists.
func (r *Monitor) KeepHistory(s raft.FSMSnapshot) raft.FSMSnapshot {
	if r == nil {
		return s
	}
	return outlinedSnapshot{s, r}
}

type outlinedSnapshot struct {
	raft.FSMSnapshot
	monitor *Monitor
}

// Persist implements raft.FSMSnapshot.
func (s outlinedSnapshot) Persist(sink raft.SnapshotSink) error {
	s.monitor.lastCommitted()
	s.monitor.save(false)
	return s.FSMSnapshot.Persist(sink)
}

func (r *Monitor) setForked(id string, forked bool) {
	if r.history.SetForked(id, forked) && forked {
		r.cfg.Logger.Error("TWO HISTORIES: this node and another have committed different entries, because nodes "+
			"were started from old copies; the one that is not in the majority stops and keeps its data; "+
			"see docs/operate/DISASTER.md", "member", id)
	}
}

var errForked = errors.New("the two nodes have committed different entries")

// checkFork returns an error for a message from across a fork. It stops the node if the sender is its leader.
func (r *Monitor) checkFork(command any) error {
	switch c := command.(type) {
	case *raft.RequestVoteRequest:
		return r.checkCandidate(serverid.Name(c.ID), c.LastLogTerm)
	case *raft.RequestPreVoteRequest:
		return r.checkCandidate(serverid.Name(c.ID), c.LastLogTerm)
	case *raft.InstallSnapshotRequest:
		return r.checkSnapshot(c)
	case *raft.AppendEntriesRequest:
		if err := r.checkEntries(c); err != nil {
			return err
		}
		return r.checkLeader(serverid.Name(c.ID), c.Term)
	}
	return nil
}

// checkCandidate keeps the node from helping the other side of a fork to take over, which would stop this side. When
// a partition heals, a request for a vote can arrive ahead of the first report. So if the candidate's log ends in a
// term that is new to this node, the histories are compared first.
func (r *Monitor) checkCandidate(id string, lastLogTerm uint64) error {
	var err error
	if r.committed() > 0 && r.isNewTerm(id, lastLogTerm) {
		err = r.exchange(id, r.report())
	}
	if r.history.Forked(id) {
		return errForked
	}
	// A node that cannot dial the candidate still gets its reports, and one of them may have arrived meanwhile.
	if err == nil || !r.isNewTerm(id, lastLogTerm) {
		return nil
	}
	return errNotCompared
}

// isNewTerm reports whether neither this node's log nor a member's last report has reached an entry of term.
func (r *Monitor) isNewTerm(id string, term uint64) bool {
	_, own := r.cfg.Raft.LastEntry()
	return term > max(own, r.lastReport(id).Last.Term)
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
	known := r.known()
	for _, e := range req.Entries {
		if e.Index <= committed && contradict(append(known, r.markAt(e.Index)), []Mark{MarkOf(e)}) {
			return r.stop(fmt.Sprintf("its log is committed up to entry %d, but the leader, %s, has another entry %d",
				committed, serverid.Name(req.ID), e.Index))
		}
	}
	return nil
}

// checkLeader compares histories with a leader that is suspected to be across a fork. The suspicion alone is not enough
// to stop, since the node may have rejoined with other data in the meantime.
func (r *Monitor) checkLeader(id string, term uint64) error {
	if !r.history.Forked(id) || term < r.cfg.Raft.CurrentTerm() {
		return nil
	}
	return r.judgeLeader(id, r.exchange(id, r.report()))
}

// judgeLeader draws the conclusion from an exchange with the leader that has ended with err.
func (r *Monitor) judgeLeader(id string, err error) error {
	switch {
	case !r.history.Forked(id):
		return nil
	case err != nil:
		return errForked
	}
	return r.stop(fmt.Sprintf("its log is committed up to entry %d, but the leader, %s, has committed other entries, "+
		"or no longer knows that term",
		r.committed(), id))
}

var errNotCompared = errors.New("this node has yet to compare its committed entries with the sender's")

// checkSnapshot compares histories before a snapshot, which replaces the log without comparing it. The node then takes
// over the leader's history, because it will never see those entries.
func (r *Monitor) checkSnapshot(req *raft.InstallSnapshotRequest) error {
	if req.Term < r.cfg.Raft.CurrentTerm() {
		return nil
	}
	id := serverid.Name(req.ID)
	err := r.exchange(id, r.report())
	if err != nil && r.isEmpty() {
		r.awaitReport(id, req)
	}
	if err := r.judgeLeader(id, err); err != nil {
		return err
	}
	// A node that cannot dial the leader still gets its reports.
	if theirs := r.lastReport(id); err == nil || coversSnapshot(theirs, req) {
		r.history.NoteShared(theirs.Shared)
		r.history.Note(req.LastLogIndex, theirs.History...)
		r.save(false)
		return nil
	}
	if r.isEmpty() {
		return nil
	}
	return errNotCompared
}

func (r *Monitor) isEmpty() bool { return r.lastCommitted().Index == 0 }

// coversSnapshot reports whether a leader's report is recent enough to outline all entries of the leader's snapshot.
func coversSnapshot(theirs Report, req *raft.InstallSnapshotRequest) bool {
	return theirs.Term >= req.Term && theirs.Committed.Index >= req.LastLogIndex
}

// awaitReport waits for a report that covers the leader's snapshot.
//
// A new member knows no address, so it cannot ask the leader, and the snapshot usually arrives ahead of the leader's
// first report. The new member has nothing to lose by that snapshot, but it needs the history in the report. Without
// that history the member could later, as the leader, overwrite a node that has forked before the snapshot's end.
//
// The wait has a limit, because the member's Raft messages wait with it.
func (r *Monitor) awaitReport(leader string, req *raft.InstallSnapshotRequest) {
	for range 2 * reportPeriod / uncheckedRetry {
		if coversSnapshot(r.lastReport(leader), req) {
			return
		}
		lifecycle.Sleep(uncheckedRetry, r.cfg.Stopping, nil)
	}
}

func (r *Monitor) stop(why string) error {
	r.host.Abort(&ForkError{Why: why})
	return errForked
}
