package cluster

import (
	"context"
	"encoding/json"
	"math"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/cluster/internal/writes/forward"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/transport"
)

// A follower checks a write against the users that it has applied, and the leader does not know who has sent the write.
// So the follower says how far it had come, and the leader refuses the batch if users have changed since.
//
// For example, entry 100 deletes a user, who then writes at a follower that has applied entry 98. The leader refuses,
// and names entry 100. The follower waits for that entry, checks again, and refuses the write. The other writes of the
// batch go to the leader again. Their clients sent them before any later change was acknowledged, so one refusal is
// enough, however often users change.

// unchecked stands in for an index if the leader need not compare it.
const unchecked = math.MaxUint64

var errRevoked = command.Rejection("NOPERM this user has lost the permission for this write, or for one that was sent with it")

func isRevoked(p *command.Proposal) bool { return p.Author != nil && p.Author.Revoked() }

// checkUsers reports whether this node's users forbid a write of the entry, and returns the index of those users.
func (pr *proposer) checkUsers(entry *inflightEntry) (checkedAt uint64, revoked bool) {
	applied, ofClients := pr.n.AppliedIndex(), false // This comes first, because the users may be newer by the check.
	pr.mu.Lock()
	defer pr.mu.Unlock()
	if pr.inflight[entry.serial] == nil {
		return unchecked, false
	}
	for _, p := range entry.proposals {
		if p != nil && p.Author != nil {
			ofClients, revoked = true, revoked || p.Author.Revoked()
		}
	}
	if !ofClients || entry.forward.knowsUsers || pr.n.machine.Level() < release.LevelShortWay {
		return unchecked, revoked
	}
	return applied, revoked
}

// usersWait is how long an entry waits for a change of users before it counts as refused by a node that lags.
const usersWait = 500 * time.Millisecond

// awaitUsers reports whether this node has applied the change of users at index in time.
func (n *Node) awaitUsers(entry *inflightEntry, index uint64) bool {
	applied, cancel := n.applier.waitFor(index)
	defer cancel()
	select {
	case <-applied:
		return n.AppliedIndex() >= index
	case <-entry.forward.claimed:
	case <-time.After(usersWait):
	}
	return false
}

// AwaitLeader returns nil once the leader has applied a committed index. A follower can apply an entry long before its
// leader does. Any later leader applies the entry before it serves.
func (n *Node) AwaitLeader(ctx context.Context, index uint64) error {
	for !n.Leading() {
		if n.askLeaderForApplied(ctx) >= index {
			return nil
		}
		if !n.life.Sleep(ctx, forward.Retry) {
			return command.ErrReadTimeout
		}
	}
	return n.WaitApplied(ctx, index)
}

// askLeaderForApplied returns the leader's applied index, or 0 if no leader answers.
func (n *Node) askLeaderForApplied(ctx context.Context) uint64 {
	leader, known := n.rpc.Leader()
	if !known {
		return 0
	}
	// A probe would tell only what Raft has handed to the state machine.
	var st NodeStatus
	body, err := n.rpc.CallLeader(ctx, leader, peerrpc.MethodStatus, nil)
	if err != nil || json.Unmarshal(body, &st) != nil {
		return 0
	}
	return st.AppliedIndex
}

func (n *Node) handleForwardChecked(from transport.Identity, body []byte) ([]byte, error) {
	checkedAt, request, err := forward.CutChecked(body)
	if err != nil {
		return nil, err
	}
	return n.logForwarded(from, request, checkedAt)
}

// relayedAuthor is the author of a proposal's copy, which may outlive the original.
type relayedAuthor struct {
	mu       sync.Mutex
	original command.Author // is nil once the original has ended
}

// Revoked implements command.Author. It is true if nobody can tell any more.
func (a *relayedAuthor) Revoked() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.original == nil || a.original.Revoked()
}

func (a *relayedAuthor) leave() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.original = nil
}
