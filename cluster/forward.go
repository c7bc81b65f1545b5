package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/cluster/internal/writes/forward"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/transport"
)

// A follower batches its clients' writes as a leader does, and asks the leader to log each batch as an entry that names
// the follower's process. It replies when it applies that entry itself, so clients read their own writes. docs/adr/0032
// explains why a lost batch can safely be resent.

// forwardBytesGoal caps BatchBytesGoal on a follower, so that small writes never add up to more than one RPC can carry.
const forwardBytesGoal = 1 << 20

// Relay proposes p through the leader, whether or not p.Forward is set, and returns when p has completed. Nothing is
// written to p.Reply. While there is no leader, it retries for as long as another attempt fits before the deadline of
// ctx.
//
// Canceling ctx completes p as unknown. A deadline does not interrupt an attempt, which Config.WriteTimeout bounds
// anyway, because that would turn a refusal into an unknown outcome.
func (n *Node) Relay(ctx context.Context, p *command.Proposal) {
	deadline, _ := ctx.Deadline()
	var author command.Author
	if p.Author != nil {
		relayed := &relayedAuthor{original: p.Author}
		defer relayed.leave()
		author = relayed
	}
	for {
		sent := command.NewProposal(command.Discard) // a copy, because it may outlive this call
		sent.Body, sent.Units, sent.Forward, sent.Author = slices.Clone(p.Body), p.Units, true, author
		n.Propose(sent)
		select {
		case <-sent.Done:
		case <-ctx.Done():
			if errors.Is(ctx.Err(), context.Canceled) {
				p.Finish(command.Unknown, 0, ctx.Err())
				return
			}
			<-sent.Done
		}
		err := sent.Err
		if errors.Is(err, command.ErrNotLeader) {
			err = command.ErrLeaderUnknown // the client did not expect this node to lead
		}
		retry := sent.Outcome == command.Refused && !errors.Is(err, transport.ErrTooLarge) &&
			(errors.Is(err, command.ErrLeaderUnknown) || transport.NeverSent(err))
		if !retry || time.Until(deadline) < n.forwardTimeout() || !n.life.Sleep(ctx, forward.Retry) {
			p.UnitsBefore = sent.UnitsBefore
			p.Finish(sent.Outcome, sent.Index, err)
			return
		}
	}
}

func (n *Node) forwardTimeout() time.Duration { return forward.Timeout(n.cfg.WriteTimeout()) }

// forwardState tracks an entry that is sent to the leader. term and attempt are guarded by proposer.mu.
type forwardState struct {
	term     uint64        // the term in which it was last sent, or 0
	attempt  uint64        // the sequence number of that request
	outdated chan struct{} // signals that a later term has begun without the entry
	claimed  chan struct{} // closed when the entry is claimed
	// knowsUsers is set once this node has applied all changes of users that were acknowledged before the entry was built.
	knowsUsers bool
}

func newForwardState() *forwardState {
	return &forwardState{outdated: make(chan struct{}, 1), claimed: make(chan struct{})}
}

// forward sends an entry to successive leaders until it is applied, refused or timed out.
func (n *Node) forward(entry *inflightEntry, units []byte) {
	pr, deadline := n.proposer, entry.proposedAt.Add(n.forwardTimeout())
	// The first retries are quick, because a leadership transfer takes only milliseconds.
	for wait := time.Millisecond; ; wait = min(wait+time.Millisecond, forward.Retry) {
		checkedAt, revoked := pr.checkUsers(entry)
		if revoked {
			pr.dissolveIf(entry, errRevoked, isRevoked)
			return
		}
		if n.Leading() {
			pr.dissolve(entry, command.ErrNotLeader)
			return
		}
		if n.Removed() { // Each earlier attempt was refused, or is outdated.
			pr.abort(entry.serial, command.Refused, errRemoved)
			return
		}
		result := n.forwardOnce(entry, units, checkedAt)
		if errors.Is(result.Err, forward.ErrLacksUsers) {
			if entry.forward.knowsUsers = n.awaitUsers(entry, result.Index); entry.forward.knowsUsers {
				continue
			}
			result.Err = errNotApplying
		}
		refused := result.Outcome == command.Refused
		switch {
		case errors.Is(result.Err, errGivenUp):
			pr.dissolve(entry, command.ErrNotStarted)
			return
		case refused && isRestriction(result.Err):
			pr.dissolveIf(entry, result.Err, func(p *command.Proposal) bool { return restricts(result.Err, p.Body) })
			return
		case !refused && !pr.awaitOutdated(entry, result.Outcome):
			return
		case !refused:
			result.Err = command.ErrNotLeader
		case !result.Retryable || !n.cfg.Clock.Now().Before(deadline):
			pr.abort(entry.serial, command.Refused, result.Err)
			return
		}
		if entry.ownTimeouts {
			pr.dissolve(entry, result.Err)
			return
		}
		if refused && !lifecycle.Sleep(wait, entry.forward.claimed, nil) {
			return
		}
	}
}

// awaitOutdated waits for the fate of an entry that a leader may have logged. It returns true if a later term has begun
// without the entry, and false if the entry was applied here or has ended as unknown.
func (pr *proposer) awaitOutdated(entry *inflightEntry, reported command.Outcome) bool {
	pr.mu.Lock()
	entry.committed = reported == command.Applied
	pr.mu.Unlock()
	select {
	case <-entry.forward.outdated:
		return true
	case <-entry.forward.claimed:
		return false
	case <-pr.n.members.Removal():
	}
	var why error = errRemoved
	if reported == command.Applied {
		why = errRemovedBeforeReply
	}
	pr.abort(entry.serial, command.Unknown, why)
	return false
}

var errNotApplying = fmt.Errorf("%w: this node is behind the log", command.ErrNotStarted)

var errGivenUp = errors.New("a write of the entry has been given up")

// watchAbsence finds out when a node that was frozen, or without a leader for longer than an election, has caught up.
func (n *Node) watchAbsence() {
	_, silence := n.LinkUp()
	if checked := n.proposer.timer.absence.Tick(n.cfg.Clock.Now(), silence > 2*n.cfg.Profile.Heartbeat); checked != nil {
		n.life.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), peerrpc.Timeout)
			defer cancel()
			checked(n.ConfirmFollowerRead(ctx) == nil)
		})
	}
}

// forwardOnce sends an entry to the leader. checkedAt is a result of checkUsers.
func (n *Node) forwardOnce(entry *inflightEntry, units []byte, checkedAt uint64) forward.Result {
	switch { // A write that is sent in these cases is likely to end as unknown, while a refused one can go elsewhere.
	case !entry.ownTimeouts:
	case n.voter.LeaderGone():
		return forward.Refuse(command.ErrLeaderUnknown, true)
	case n.stoppedApplying(), n.proposer.timer.absence.MayLag(n.cfg.Clock.Now()):
		return forward.Refuse(errNotApplying, true)
	}
	leader, known := n.rpc.Leader()
	term := n.raft.CurrentTerm()
	if !known && n.raft.State() == raft.Leader { // This node is elected, but does not serve yet.
		return forward.Refuse(command.ErrNotStarted, true)
	}
	if !known {
		return forward.Refuse(command.ErrLeaderUnknown, true)
	}
	// The units may use all that this build's lowest level has. A leader of 1.2.0 may be below that level, and would
	// pass them to members that cannot apply them.
	if n.machine.Level() < n.cfg.levelMin() {
		return forward.Refuse(errNotApplying, true)
	}
	attempt, oldest, ok := n.proposer.beginAttempt(entry, term)
	if !ok {
		return forward.Refuse(errGivenUp, true)
	}
	req := forward.Request{
		Sender:  command.Sender{Origin: n.origin, Serial: entry.serial, Term: term},
		Attempt: attempt, Oldest: oldest, Units: units,
	}
	if checkedAt != unchecked {
		body := req.EncodeChecked(checkedAt)
		return forward.ResultOf(n.rpc.CallLeader(context.Background(), leader, peerrpc.MethodForwardChecked, body))
	}
	return forward.ResultOf(n.rpc.CallLeader(context.Background(), leader, peerrpc.MethodForward, req.Encode()))
}

func (n *Node) handleForward(from transport.Identity, body []byte) ([]byte, error) {
	return n.logForwarded(from, body, unchecked)
}

// logForwarded logs a follower's batch. The batch must name the current term, because the sender resends it once that
// term is over.
func (n *Node) logForwarded(from transport.Identity, body []byte, checkedAt uint64) ([]byte, error) {
	req, err := forward.DecodeRequest(body)
	if err != nil {
		return nil, err
	}
	p := command.NewProposal(command.Discard)
	p.Sender, p.Body = req.Sender, req.Units
	// The count also checks the units, because an entry that cannot be applied would stop every node.
	if p.Units, err = fsm.CountUnits(p.Body); err != nil {
		return forward.Refuse(err, false).Encode(), nil
	}
	n.awaitCommittedRoom()
	restriction := n.restriction(p.Body)
	changesAccess := fsm.ChangesAccess(p.Body)
	n.voucher().Begin(changesAccess)
	defer n.voucher().End(changesAccess)
	var refusal *forward.Result
	queue := func() { refusal = n.queueForwarded(from.NodeID, p, restriction, checkedAt) }
	if !n.proposer.inbox.Dedup.Deliver(from.NodeID, req, queue) {
		return forward.Result{Outcome: command.Unknown, Err: forward.ErrDuplicate}.Encode(), nil
	}
	if refusal != nil {
		return refusal.Encode(), nil
	}
	result := awaitResult(p)
	n.proposer.inbox.Gate.Leave(from.NodeID)
	n.notifyCommit(from.NodeID) // its clients wait until it has applied the entry
	return result.Encode(), nil
}

// queueForwarded proposes a follower's batch, or returns the refusal of one that must not be logged. A batch that is
// proposed has entered the gate.
func (n *Node) queueForwarded(follower string, p *command.Proposal, restriction error, checkedAt uint64) *forward.Result {
	if l := n.serving.Load(); l == nil || l.term != p.Sender.Term {
		return new(forward.Refuse(command.ErrNotLeader, true))
	}
	if changed := n.machine.AppliedUsers().Changed; changed > checkedAt {
		return &forward.Result{Outcome: command.Refused, Index: changed, Err: forward.ErrLacksUsers, Retryable: true}
	}
	if restriction != nil { // A follower of 1.2.0 does not know a pause, but tries again until its timeout.
		return new(forward.Refuse(restriction, restriction == command.ErrPaused))
	}
	// A node that is removed, or is about to be, would never get the entry, and so could not reply to its clients.
	if _, member := n.view.Server(follower); !member || !n.proposer.inbox.Gate.Enter(follower) {
		return new(forward.Refuse(command.ErrNotLeader, true))
	}
	n.Propose(p)
	return nil
}

// awaitResult waits for a follower's proposal to complete.
func awaitResult(p *command.Proposal) forward.Result {
	<-p.Done
	passing := errors.Is(p.Err, command.ErrNotLeader) || errors.Is(p.Err, command.ErrTransferInProgress) ||
		errors.Is(p.Err, command.ErrQueueFull)
	return forward.Result{Outcome: p.Outcome, Index: p.Index, Err: p.Err, Retryable: passing}
}

// beginAttempt records that an entry is being sent to the leader of term. It returns the numbers of this attempt and of
// the oldest one that the leader may still log. It refuses an entry with a write that has ended as unknown, because
// that write's client may have sent the next one.
func (pr *proposer) beginAttempt(entry *inflightEntry, term uint64) (attempt, oldest uint64, ok bool) {
	pr.mu.Lock()
	defer pr.mu.Unlock()
	if pr.inflight[entry.serial] == nil || slices.Contains(entry.proposals, nil) {
		return 0, 0, false
	}
	select {
	case <-entry.forward.outdated: // left over from an earlier attempt
	default:
	}
	pr.attempts.Last++
	entry.forward.term, entry.forward.attempt = term, pr.attempts.Last
	oldest = pr.attempts.Last
	for _, other := range pr.inflight {
		if other.forward != nil && other.forward.attempt > pr.attempts.GivenUp {
			oldest = min(oldest, other.forward.attempt)
		}
	}
	return pr.attempts.Last, oldest, true
}

// giveUpLocked must be called before a write of an entry ends as unknown. From then on, each request makes the leader
// drop the entry's request and all older ones, unless they have arrived first.
func (pr *proposer) giveUpLocked(entry *inflightEntry) {
	if entry.forward != nil {
		pr.attempts.GivenUp = max(pr.attempts.GivenUp, entry.forward.attempt)
	}
}

// dissolve gives up an entry that no leader has logged. Its proposals are queued again, except those whose submitters
// decide about that.
func (pr *proposer) dissolve(entry *inflightEntry, why error) {
	pr.dissolveIf(entry, why, func(p *command.Proposal) bool { return p.Timeout != 0 })
}

// dissolveIf is dissolve with a choice of the proposals that are refused.
func (pr *proposer) dissolveIf(entry *inflightEntry, why error, refuse func(*command.Proposal) bool) {
	if pr.claim(entry.serial) == nil {
		return
	}
	<-pr.tokens
	for _, p := range entry.proposals {
		if refuse(p) {
			p.Finish(command.Refused, 0, why)
		} else {
			pr.n.Propose(p)
		}
	}
	pr.Wake()
}
