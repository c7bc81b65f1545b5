package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/probe"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/transport"
)

// transferAttempts limits the targets that one transfer tries.
const transferAttempts = 3

// TransferLeadership transfers leadership to the given node or, if id is empty, to the most up-to-date reachable voter;
// Raft's own choice ignores reachability. Writes in flight complete first. New ones wait, and are then forwarded or
// refused as on any follower. On success this node no longer leads.
func (n *Node) TransferLeadership(ctx context.Context, id string) error {
	if !n.Leading() {
		return command.ErrNotLeader
	}
	if id == n.cfg.NodeID {
		return nil
	}
	if !n.transferring.CompareAndSwap(false, true) {
		return command.ErrTransferInProgress
	}
	defer n.transferring.Store(false)
	n.pipelines.keepAwake(true)
	defer n.pipelines.keepAwake(false)
	n.probes.All(ctx, n.cfg.Profile.Suspicion)
	if n.isWitness(id) {
		return fmt.Errorf("%w: node %s is a witness: it serves no clients", ErrRefusedOp, id)
	}
	l := n.serving.Load()
	if l == nil {
		return nil
	}
	n.proposer.setPaused(true)
	n.readIndex.SuspendLease(true)
	defer func() {
		n.proposer.setPaused(false) // also on success, so that a later term does not start paused
		if n.serving.Load() != l {
			return
		}
		// The transfer has failed, so this node keeps leading.
		n.transferFailed.Store(true)
		if !l.timeoutNowSent.Load() {
			n.readIndex.SuspendLease(false)
		}
	}()
	var last error
	tried := make(map[string]bool, transferAttempts)
	for range transferAttempts {
		target, ok := n.chooseTarget(id, tried)
		if !ok {
			return errors.Join(noTarget(id), last)
		}
		tried[string(target.ID)] = true
		if last = n.transferOnce(ctx, l, target); last == nil || ctx.Err() != nil {
			return last
		}
		n.log.Warn("leadership transfer failed", "err", last)
	}
	return last
}

func noTarget(id string) error {
	if id != "" {
		return fmt.Errorf("%w: %s is not a reachable voter that may lead", ErrNoSuchNode, id)
	}
	return fmt.Errorf("%w: no other voter is reachable", ErrNoSuchNode)
}

func (n *Node) transferOnce(ctx context.Context, l *leaderTerm, target raft.Server) error {
	n.drainInflight(ctx)
	if err := n.awaitTarget(ctx, target); err != nil {
		return err
	}
	n.log.Info("transferring leadership", "to", target.ID)
	l.timeoutNowSent.Store(true)
	if err := n.wait(n.raft.LeadershipTransferToServer(target.ID, target.Address)); err != nil {
		return fmt.Errorf("transfer to %s: %w", target.ID, err)
	}
	select {
	case <-l.done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(4 * n.cfg.Profile.Suspicion):
		return fmt.Errorf("transfer to %s: leadership did not move", target.ID)
	}
}

// transferGraceMin is roughly how long clients and proxies on a LAN take to find the new leader.
const transferGraceMin = 300 * time.Millisecond

// RecentlyTransferred reports whether this node transferred leadership so recently that clients may not have noticed.
// During that time it forwards their writes, if the proposals allow it.
func (n *Node) RecentlyTransferred() bool {
	at := n.transferredAt.Load()
	return at != nil && !n.Leading() && n.cfg.Clock.Now().Sub(*at) < transferGraceMin+n.cfg.Profile.Suspicion
}

// WritesInFlight reports whether any proposal is queued or in flight.
func (n *Node) WritesInFlight() bool {
	pr := n.proposer
	pr.mu.Lock()
	defer pr.mu.Unlock()
	return len(pr.queue) > 0 || len(pr.inflight) > 0
}

// awaitTarget waits up to Profile.Suspicion for the target to confirm that it has the whole log, and is not parked at
// an entry that this node has applied. Raft must not be asked to transfer to a node that replication cannot reach: a
// second such request blocks all writes until the pending RPC times out, because the send to triggerDeferErrorCh cannot
// be canceled (v1.7.3, hashicorp/raft #696).
func (n *Node) awaitTarget(ctx context.Context, target raft.Server) error {
	ctx, cancel := context.WithTimeout(ctx, n.cfg.Profile.Suspicion)
	defer cancel()
	want, applied, term := n.raft.LastIndex(), n.applier.index(), n.raft.CurrentTerm()
	n.notifyCommit(string(target.ID))
	for wait := time.Millisecond; ; wait = min(2*wait, n.cfg.Profile.Commit) {
		resp, err := n.call(ctx, transport.Target{NodeID: string(target.ID), Addr: string(target.Address)}, methodProbe, probe.Request(0))
		if err == nil {
			var p probe.Response
			p, err = probe.Decode(resp)
			if err == nil && p.Term == term && p.LastIndex >= want && p.Applied >= applied {
				return nil
			}
		}
		if !sleep(wait, ctx.Done(), nil) {
			return errors.Join(fmt.Errorf("transfer to %s: it does not answer or has not caught up", target.ID), err)
		}
	}
}

// chooseTarget picks a reachable voter that is not drained, a witness or in except. If id is set, only that node
// qualifies. It prefers nodes with free disk space, then a disk that is not slow, then the longest log.
func (n *Node) chooseTarget(id string, except map[string]bool) (raft.Server, bool) {
	var best raft.Server
	var bestIndex uint64
	found, least := false, 0
	for _, s := range n.configuration().Servers {
		sid := string(s.ID)
		if s.Suffrage != raft.Voter || sid == n.cfg.NodeID || except[sid] || (id != "" && sid != id) || !n.alive(sid) {
			continue
		}
		if m, ok := n.machine.Member(sid); ok && (m.Drained || m.Witness) {
			continue
		}
		handicap := n.peerDisks.Handicap(sid)
		seen, ok := n.probes.Get(sid)
		if ok && (!found || handicap < least || handicap == least && seen.LastIndex > bestIndex) {
			best, bestIndex, found, least = s, seen.LastIndex, true, handicap
		}
	}
	best.Address = raft.ServerAddress(n.book.Resolve(best))
	return best, found
}

// drainInflight waits up to Profile.Suspicion for the entries in flight to complete.
func (n *Node) drainInflight(ctx context.Context) {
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

// AcquireLeadership asks the leader to transfer leadership to this node, and returns once this node serves.
func (n *Node) AcquireLeadership(ctx context.Context) error {
	if n.Leading() {
		return nil
	}
	if err := n.Admin(ctx, AdminRequest{Op: OpTransfer, Node: n.cfg.NodeID}); err != nil {
		return err
	}
	for !n.Leading() {
		if !n.sleep(ctx, n.cfg.Profile.Suspicion/20) {
			return cmp.Or(ctx.Err(), command.ErrClosed)
		}
	}
	return nil
}

// A witness votes and stores the log and data like any node, but serves no clients. It is meant as the third machine of
// a site with two good ones (docs/adr/0029). If it alone has the latest entries, it leads just long enough to replicate
// them.

// resignAsWitness tries to transfer leadership until the term ends.
func (n *Node) resignAsWitness(l *leaderTerm) {
	for n.serving.Load() == l {
		ctx, cancel := context.WithTimeout(context.Background(), adminTimeout)
		err := n.TransferLeadership(ctx, "")
		cancel()
		if err == nil {
			return
		}
		n.log.Debug("this witness is the leader, and no other node can take over yet", "err", err)
		if !sleep(n.cfg.Profile.Suspicion/4, l.done, n.closing) {
			return
		}
	}
}

func (n *Node) isWitness(id string) bool {
	m, ok := n.machine.Member(id)
	return ok && m.Witness || id == n.cfg.NodeID && n.cfg.Witness
}

// dataVoters counts the voters that are not witnesses, leaving out the node except.
func (n *Node) dataVoters(except string) int {
	count := 0
	for _, s := range n.configuration().Servers {
		if s.Suffrage == raft.Voter && string(s.ID) != except && !n.isWitness(string(s.ID)) {
			count++
		}
	}
	return count
}
