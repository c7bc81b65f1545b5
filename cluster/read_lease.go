package cluster

import "slices"

// ConfirmLease confirms a read without a round while the lease is valid, and falls back to ConfirmRead. It is
// linearizable as long as the nodes' clock rates differ by less than 10%.
func (n *Node) ConfirmLease() error {
	l := n.serving.Load()
	if l == nil {
		return ErrNotLeader
	}
	index := n.commitIndex()
	if !n.leaseHolds(l) {
		return n.ConfirmRead()
	}
	return n.awaitApplied(l, index)
}

// LeaseHolds reports whether a lease read can be served without waiting. If not, ConfirmLease may still succeed.
func (n *Node) LeaseHolds() bool {
	l := n.serving.Load()
	if l == nil {
		return false
	}
	index := n.commitIndex()
	return n.leaseHolds(l) && n.applier.index() >= index
}

func (n *Node) leaseHolds(l *leaderTerm) bool {
	rd := n.reader
	rd.leaseWanted.Store(true)
	rd.leaseMu.Lock()
	valid := n.cfg.Clock.Elapsed() < rd.lease
	rd.leaseMu.Unlock()
	// The quorum includes this node, which may vote for another before stepDown runs. Voting raises the term first, so
	// checking the term closes that gap.
	return valid && n.raft.CurrentTerm() == l.term
}

// extendLease records a quorum's vote promises. Only a leadership transfer overrides them, and it ends the lease first.
// The margin allows for clock rates that differ by 10%.
func (rd *reader) extendLease(t *readRound) {
	slices.Sort(t.promises)
	until := t.promises[len(t.promises)-t.need] - t.n.cfg.Profile.VotePromise/10
	rd.leaseMu.Lock()
	defer rd.leaseMu.Unlock()
	// Promises made in an earlier term are void.
	if until > rd.lease && !rd.blocked && rd.n.serving.Load() == t.l {
		rd.lease = until
	}
}

// blockLease ends the lease. While on is set, rounds cannot renew it.
func (rd *reader) blockLease(on bool) {
	rd.leaseMu.Lock()
	defer rd.leaseMu.Unlock()
	rd.lease, rd.blocked = 0, on
}
