package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/probe"
	"github.com/redoubtdb/redoubt/cluster/internal/rollback"
	"github.com/redoubtdb/redoubt/internal/base/tick"
	"github.com/redoubtdb/redoubt/transport"
)

// rollbackMonitor connects package rollback to the node: it carries the reports, saves the state, and keeps from Raft
// the messages that the guard forbids. rollback_fork.go has the part about forks.
type rollbackMonitor struct {
	n       *Node
	store   progressStore
	guard   *rollback.Guard
	history rollback.History
	// committedAtStart is the index that the previous process knew to be committed. A restarted node applies nothing
	// until it has a leader.
	committedAtStart uint64

	mu   sync.Mutex
	told map[string]told // by node ID
}

// told is the last report that was sent to a member.
type told struct {
	own     rollback.Progress
	at      time.Time
	pending bool
}

// progressStore is the part of a Storage that lets its node notice rollbacks. Without it, none is noticed.
type progressStore interface {
	LoadProgress(v any) error
	SaveProgress(v any) error
	Committed() uint64
	SaveCommitted(index uint64) error
}

func keepsProgress(s Storage) bool {
	_, ok := s.(progressStore)
	return ok
}

// savedProgress is the content of the progress file.
type savedProgress struct {
	rollback.State
	Terms []rollback.Position `json:"terms,omitempty"`
}

const (
	// reportPeriod is the longest time between two reports to a member. It also informs a restarted node that cannot
	// dial this one.
	reportPeriod = 2 * time.Second
	// uncheckedRetry is how often an untrusted node asks.
	uncheckedRetry = 50 * time.Millisecond
	// progressSavePeriod bounds the age of the other members' progress on disk.
	progressSavePeriod = time.Second
)

// newRollbackMonitor must be called before Raft handles its first message.
func newRollbackMonitor(n *Node) *rollbackMonitor {
	r := &rollbackMonitor{n: n, told: make(map[string]told)}
	var saved savedProgress
	if r.store, _ = n.cfg.Storage.(progressStore); r.store != nil {
		if err := r.store.LoadProgress(&saved); err != nil {
			n.log.Warn("ignoring the saved progress of the members: this node may be taken for an old copy", "err", err)
			saved = savedProgress{}
		}
		r.loadHistory(saved.Terms)
	}
	r.guard = rollback.New(rollback.Config{
		ID: n.cfg.NodeID, Instance: n.cfg.Storage.Instance(), Saved: saved.State, Log: r.log(),
		OldCopy: n.cfg.OldCopy, ElectionTimeout: n.cfg.Profile.Election, Logger: n.log,
	})
	return r
}

func (r *rollbackMonitor) start() {
	r.n.cfg.Peers.Handle(methodProgress, r.handleReport)
	r.n.spawn(r.reportLoop)
	r.n.spawn(r.recoverLoop)
	if r.store != nil {
		r.n.spawn(r.saveLoop)
		r.n.spawn(r.saveCommittedLoop)
	}
}

// syncsLog reports whether entries are synced before they are acknowledged. If not, a power cut may shorten the log.
func (r *rollbackMonitor) syncsLog() bool {
	s, ok := r.n.cfg.Storage.(interface{ LogSync() string })
	return !ok || !slices.Contains([]string{"everysec", "no"}, s.LogSync())
}

func (r *rollbackMonitor) log() rollback.Log {
	l := rollback.Log{Synced: r.n.applier.index()}
	if !r.syncsLog() {
		l.Synced = 0
	}
	l.Last.Index, l.Last.Term = r.n.lastEntry()
	l.Term = r.n.raft.CurrentTerm()
	for _, s := range r.n.configuration().Servers {
		if l.Members = append(l.Members, string(s.ID)); s.Suffrage == raft.Voter {
			l.Voters = append(l.Voters, string(s.ID))
		}
	}
	return l
}

func (r *rollbackMonitor) report() rollback.Report {
	report := r.guard.Report(r.log())
	report.Committed = r.lastCommitted()
	return report
}

func (r *rollbackMonitor) handleReport(peer transport.Identity, req []byte) ([]byte, error) {
	var theirs rollback.Report
	if err := json.Unmarshal(req, &theirs); err != nil {
		return nil, err
	}
	forked := r.contradicts(theirs.Committed)
	if forked {
		r.setForked(peer.NodeID, true)
	}
	r.guard.Observe(peer.NodeID, theirs, r.log())
	own := r.report()
	own.Forked = forked
	return json.Marshal(own)
}

// exchange sends a report to a member and takes in the response. It returns false if there is none.
func (r *rollbackMonitor) exchange(id string, own rollback.Report) bool {
	ctx, cancel := context.WithTimeout(context.Background(), max(statusTimeout, r.n.cfg.Profile.Suspicion))
	defer cancel()
	s, _ := r.n.server(id)
	s.ID = raft.ServerID(id) // The address book may know a member that an outdated configuration lacks.
	var theirs rollback.Report
	err := r.n.callJSON(ctx, r.n.target(s), methodProgress, own, &theirs)
	if _, refused := errors.AsType[*transport.RemoteError](err); refused {
		r.guard.Unsupported(id)
	} else if err != nil {
		r.guard.Failed(id, errors.Is(err, transport.ErrStarting))
	} else {
		r.setForked(id, theirs.Forked || r.contradicts(theirs.Committed))
		r.guard.Observe(id, theirs, r.log())
	}
	return err == nil
}

// tell starts an exchange with a member, unless one is under way or would bring nothing new.
func (r *rollbackMonitor) tell(id string, own rollback.Report) {
	r.mu.Lock()
	defer r.mu.Unlock()
	last, now := r.told[id], told{own.Progress[r.n.cfg.NodeID], time.Now(), true}
	current := r.guard.Trusted() && last.own == now.own && now.at.Sub(last.at) < reportPeriod
	if id == r.n.cfg.NodeID || last.pending || current {
		return
	}
	r.told[id] = now
	r.n.spawn(func() {
		r.exchange(id, own)
		r.mu.Lock()
		now.pending = false
		r.told[id] = now
		r.mu.Unlock()
	})
}

func (r *rollbackMonitor) reportLoop() {
	for {
		changed, own := r.guard.Changed(), r.report()
		for _, id := range own.Members {
			r.tell(id, own)
		}
		r.forgetOthers(own.Members)
		period := tick.Idle
		if !r.guard.Trusted() {
			period = uncheckedRetry
		}
		if sleep(tick.Until(period), changed, r.n.stopping); r.n.isStopping() {
			return
		}
	}
}

func (r *rollbackMonitor) forgetOthers(members []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for id, last := range r.told {
		if !last.pending && !slices.Contains(members, id) {
			delete(r.told, id)
		}
	}
}

// recoverLoop lets an untrusted node catch up with a confirmed leader.
func (r *rollbackMonitor) recoverLoop() {
	for {
		if changed := r.guard.Changed(); r.guard.Trusted() {
			select {
			case <-changed:
				continue
			case <-r.n.stopping:
				return
			}
		}
		ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
		r.guard.Recover(
			func() (rollback.Position, bool) { return r.confirmLeader(ctx) },
			func(index uint64) bool { return r.n.WaitApplied(ctx, index) == nil })
		cancel()
		if !sleep(uncheckedRetry, r.n.stopping, nil) {
			return
		}
	}
}

// confirmLeader has a quorum confirm the leader, and returns its term and the end of its log.
func (r *rollbackMonitor) confirmLeader(ctx context.Context) (end rollback.Position, ok bool) {
	n := r.n
	if l := n.serving.Load(); l != nil {
		return rollback.Position{Term: l.term, Index: n.raft.LastIndex()}, n.readIndex.Confirm(l.id()) == nil
	}
	leader, known := n.leaderTarget()
	if !known {
		return end, false
	}
	if _, err := n.call(ctx, leader, methodReadIndex, nil); err != nil {
		return end, false
	}
	resp, err := n.call(ctx, leader, methodProbe, probe.Request(0))
	if err != nil {
		return end, false
	}
	p, err := probe.Decode(resp)
	return rollback.Position{Term: p.Term, Index: p.LastIndex}, err == nil && p.Term != 0
}

func (r *rollbackMonitor) saveLoop() {
	var savedAt time.Time
	var savedTerms []rollback.Position
	for failing, running := false, true; running; {
		changed := r.guard.Changed()
		running = !r.n.isStopping() // The last round saves what is left.
		state, differs, urgent := r.guard.State()
		terms := r.history.Terms()
		due := urgent && !failing || !running || time.Since(savedAt) >= progressSavePeriod
		if due && (differs || !slices.Equal(terms, savedTerms)) && r.n.Failed() == nil {
			err := r.store.SaveProgress(savedProgress{state, terms})
			if err == nil {
				r.guard.Saved(state)
				savedTerms = terms
			} else if !failing {
				r.n.log.Warn("failed to save the progress of the members: an old copy may go unnoticed", "err", err)
			}
			savedAt, failing = time.Now(), err != nil
		}
		sleep(tick.Until(tick.Idle), changed, r.n.stopping)
	}
}

var errUntrusted = errors.New("this node is an old copy, or has yet to rule that out")

// admit returns an error for a message that Raft must not act on. A node that has just started waits for its check,
// because a refusal makes the leader back off.
func (r *rollbackMonitor) admit(command any) error {
	if _, frequent := command.(*raft.AppendEntriesRequest); frequent && r.guard.Trusted() {
		return nil
	}
	for end := time.Now().Add(2 * max(statusTimeout, r.n.cfg.Profile.Suspicion)); ; {
		changed, checked := r.guard.Changed(), r.guard.Trusted() || r.guard.Behind() != ""
		from, ok := r.allows(command)
		if ok {
			return nil
		}
		if checked || time.Now().After(end) || r.n.isStopping() {
			return errUntrusted
		}
		r.tell(from, r.report())
		sleep(uncheckedRetry, changed, r.n.stopping) // Time alone also ends the wait for an absent voter.
	}
}

// allows returns the sender of a message, and the guard's decision.
func (r *rollbackMonitor) allows(command any) (from string, ok bool) {
	if c, is := command.(raft.WithRPCHeader); is {
		from = string(c.GetRPCHeader().ID)
	}
	switch c := command.(type) {
	case *raft.AppendEntriesRequest:
		return from, r.guard.MayFollow(from, c.Term)
	case *raft.InstallSnapshotRequest:
		return from, r.guard.MayFollow(from, c.Term)
	case *raft.RequestVoteRequest:
		return from, r.guard.MayVote(from, ballotOf(c))
	case *raft.RequestPreVoteRequest:
		return from, r.guard.MayVote(from, preBallotOf(c))
	}
	return from, r.guard.Behind() == "" // a TimeoutNow
}

func ballotOf(c *raft.RequestVoteRequest) rollback.Ballot {
	return rollback.Ballot{Term: c.Term, Last: rollback.Position{Term: c.LastLogTerm, Index: c.LastLogIndex}}
}

func preBallotOf(c *raft.RequestPreVoteRequest) rollback.Ballot {
	return rollback.Ballot{Term: c.Term, Last: rollback.Position{Term: c.LastLogTerm, Index: c.LastLogIndex}, PreVote: true}
}

// RequestPreVote implements raft.WithPreVote. A candidate counts its own vote, so it needs the guard's consent too.
func (t guardedTransport) RequestPreVote(
	id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	if !t.n.mayCampaign(id, preBallotOf(args)) {
		return errUntrusted
	}
	return t.peerTransport.RequestPreVote(id, target, args, resp)
}

// mayCampaign reports whether this node may ask a voter for its vote.
func (n *Node) mayCampaign(voter raft.ServerID, b rollback.Ballot) bool {
	r := n.rollback.Load() // Raft runs before the monitor exists.
	return r != nil && r.guard.MayVote(string(voter), b)
}
