package cluster

import (
	"context"
	"errors"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/consensus/probe"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/cluster/internal/writes/forward"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// A follower makes the replies to its clients' writes from its own log, and that log ends with its removal. So the
// leader first stops taking the follower's writes, ends the waits of its blocked clients, and lets it apply what has
// been logged. Each write is then applied or refused. If the follower is too slow for that, it
// ends what is left as unknown once it learns of its removal (docs/adr/0032).

// removedError is the command.ErrClosed of a node that was removed.
type removedError struct{}

func (removedError) Error() string { return "this node was removed from its cluster" }
func (removedError) Unwrap() error { return command.ErrClosed }

var (
	errRemoved = removedError{}
	// A reply cannot be made without the entry, so the outcome has to be command.Unknown. The text tells the rest.
	errRemovedBeforeReply = errors.New("the leader has applied it, but this node was removed before it could reply")
)

// dismissTimeoutFactor is how long a removal waits for the member's writes, in multiples of Profile.Suspicion.
const dismissTimeoutFactor = 4

// Dismiss implements membership.Host.
func (h raftHost) Dismiss(ctx context.Context, member raft.Server) (undo func()) {
	ctx, cancel := context.WithTimeout(ctx, dismissTimeoutFactor*h.cfg.Profile.Suspicion)
	defer cancel()
	id := string(member.ID)
	select {
	case <-h.proposer.inbox.Gate.Close(id):
	case <-ctx.Done():
	}
	h.blocked.UnblockNode(ctx, id)
	h.awaitAppliedAt(ctx, member, h.applier.index())
	return func() { h.proposer.inbox.Gate.Open(id) }
}

// awaitAppliedAt waits until a member has applied an index, for as long as that member answers.
func (n *Node) awaitAppliedAt(ctx context.Context, member raft.Server, index uint64) {
	for n.probes.Alive(string(member.ID)) {
		n.notifyCommit(string(member.ID))
		resp, err := n.rpc.Call(ctx, n.rpc.Target(member), peerrpc.MethodProbe, probe.Request(0))
		if err != nil {
			return
		}
		if p, err := probe.Decode(resp); err != nil || p.Applied >= index || !n.life.Sleep(ctx, forward.Retry) {
			return
		}
	}
}

// OnRemoved implements membership.Host. It ends all that waits for the log, because no further entry will arrive.
func (h raftHost) OnRemoved() {
	h.life.Go(func() {
		h.proposer.close(errRemoved)
		_ = h.stopRaft().Error()
		// An entry that is being forwarded has its own goroutine, which knows whether a leader may have logged it.
		h.proposer.abortUnknown(errRemoved, func(entry *inflightEntry) bool { return entry.forward == nil })
		h.blocked.FailAll(errRemoved)
	})
}
