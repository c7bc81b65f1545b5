package cluster

import (
	"context"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/middle/leadership"
)

// TransferLeadership transfers leadership to the given node or, if id is empty, to the most up-to-date reachable voter;
// Raft's own choice ignores reachability. Writes in flight complete first. New ones wait, and are then forwarded or
// refused as on any follower. On success the successor serves.
func (n *Node) TransferLeadership(ctx context.Context, id string) error {
	if !n.Leading() {
		return command.ErrNotLeader
	}
	return n.askForTransfer(ctx, leadership.Wish{From: n.cfg.NodeID, To: id})
}

// MoveLeadership is TransferLeadership at any node. It outlasts elections.
func (n *Node) MoveLeadership(ctx context.Context, id string) error {
	return n.askForTransfer(ctx, leadership.Wish{To: id})
}

// AcquireLeadership asks the leader to transfer leadership to this node, and returns once this node serves. It also
// waits for this node to catch up and to get its vote.
func (n *Node) AcquireLeadership(ctx context.Context) error {
	return n.askForTransfer(ctx, leadership.Wish{To: n.cfg.NodeID, Insist: true})
}

// Transfers returns the state of this node's transfers, for package resp.
func (n *Node) Transfers() *leadership.Machine { return &n.transfers.Machine }

// TransferInProgress reports whether this node is transferring leadership.
func (n *Node) TransferInProgress() bool { return n.transfers.InProgress() }

// RecentlyTransferred reports whether this node transferred leadership so recently that clients may not have noticed.
// During that time it forwards their writes, if the proposals allow it.
func (n *Node) RecentlyTransferred() bool { return n.transfers.Recent() }

// WritesInFlight reports whether any proposal is queued or in flight.
func (n *Node) WritesInFlight() bool {
	pr := n.proposer
	pr.mu.Lock()
	defer pr.mu.Unlock()
	return len(pr.queue) > 0 || len(pr.inflight) > 0
}

// drainInflight waits up to Profile.Suspicion for the entries in flight to complete.
func (n *Node) drainInflight(ctx context.Context) {
	if n.slowDisk.Stalled() { // They end sooner under the next leader.
		return
	}
	deadline := time.NewTimer(n.cfg.Profile.Suspicion)
	defer deadline.Stop()
	for range cap(n.proposer.tokens) {
		select {
		case n.proposer.tokens <- struct{}{}:
			defer func() { <-n.proposer.tokens }()
		case <-deadline.C:
			return
		case <-ctx.Done():
			return
		}
	}
}
