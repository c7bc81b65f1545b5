package rollback

import (
	"cmp"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/internal/base/contract/serverid"
)

// Screen returns an error for an inbound message that an old copy must not act on, or that comes from across a fork.
func (r *Monitor) Screen(command any) error {
	refusal := r.admit(command)
	fork := r.checkFork(command)
	if message, ok := command.(raft.WithRPCHeader); ok && fork == errForked && r.cfg.OnForkedCaller != nil {
		r.cfg.OnForkedCaller(serverid.Name(message.GetRPCHeader().ID))
	}
	return cmp.Or(refusal, fork)
}

// Forked reports whether a member is known to have committed other entries than this node.
func (r *Monitor) Forked(id string) bool { return r.history.Forked(id) }

// ForkedMembers returns the members of the latest configuration for which Forked is true.
func (r *Monitor) ForkedMembers() (ids []string) {
	for _, s := range r.cfg.Raft.Servers() {
		if r.Forked(string(s.ID)) {
			ids = append(ids, string(s.ID))
		}
	}
	return ids
}

// CheckCampaign returns an error if this node may not send a voter a request for its vote or pre-vote. A candidate
// counts its own vote, so it needs the guard's consent too. r may be nil, because Raft runs before the monitor exists.
func (r *Monitor) CheckCampaign(voter raft.ServerID, request any) error {
	var b Ballot
	switch c := request.(type) {
	case *raft.RequestVoteRequest:
		b = ballotOf(c)
	case *raft.RequestPreVoteRequest:
		b = preBallotOf(c)
	}
	if r == nil || !r.guard.MayVote(serverid.Name(voter), b) {
		return errUntrusted
	}
	return nil
}

var errUntrusted = errors.New("this node is an old copy, or has yet to rule that out")

// admit returns an error for a message that Raft must not act on. A node that has just started waits for its check,
// because a refusal makes the leader back off.
func (r *Monitor) admit(command any) error {
	if _, frequent := command.(*raft.AppendEntriesRequest); frequent && r.guard.Trusted() {
		return nil
	}
	for end := time.Now().Add(2 * api.StatusTimeout(r.cfg.Profile)); ; {
		changed, checked := r.guard.Changed(), r.guard.Trusted() || r.guard.Behind() != "" || r.guard.Awaits() != ""
		from, ok := r.allows(command)
		if ok {
			return nil
		}
		if checked || time.Now().After(end) || lifecycle.IsClosed(r.cfg.Stopping) {
			return errUntrusted
		}
		r.tell(from, r.report())
		lifecycle.Sleep(uncheckedRetry, changed, r.cfg.Stopping) // Time alone also ends the wait for an absent voter.
	}
}

// allows returns the sender of a message, and the guard's decision.
func (r *Monitor) allows(command any) (from string, ok bool) {
	if c, is := command.(raft.WithRPCHeader); is {
		from = serverid.Name(c.GetRPCHeader().ID)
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
	return from, r.guard.Behind() == "" && r.guard.Awaits() == "" // a TimeoutNow
}

func ballotOf(c *raft.RequestVoteRequest) Ballot {
	return Ballot{Term: c.Term, Last: Position{Term: c.LastLogTerm, Index: c.LastLogIndex}}
}

func preBallotOf(c *raft.RequestPreVoteRequest) Ballot {
	return Ballot{Term: c.Term, Last: Position{Term: c.LastLogTerm, Index: c.LastLogIndex}, PreVote: true}
}
