package cluster

import (
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// A linearizable read takes the visible index, has package readindex prove that this node still leads, and waits until
// that index is applied.

// AppliedIndex returns the index of the last entry that this node has applied. It never waits.
func (n *Node) AppliedIndex() uint64 { return n.applier.index() }

// ConfirmRead waits until a read that begins now can be served linearizably from the applied state. After ErrNotLeader,
// ErrNotConfirmed, ErrFailed or ErrClosed, the read may be retried on another node.
func (n *Node) ConfirmRead() error {
	l := n.serving.Load()
	if l == nil {
		return command.ErrNotLeader
	}
	index := n.VisibleIndex()
	if err := n.readIndex.Confirm(l.id()); err != nil {
		return err
	}
	return n.awaitApplied(l, index)
}

// ConfirmReadAsync is ConfirmRead with a callback, which saves two goroutine hand-offs. done is called exactly once,
// possibly before ConfirmReadAsync returns. It must be quick and must not wait for the state machine's lock, because it
// usually delays other responses from a follower.
func (n *Node) ConfirmReadAsync(done func(error)) {
	l := n.serving.Load()
	if l == nil {
		done(command.ErrNotLeader)
		return
	}
	index := n.VisibleIndex()
	n.readIndex.Join(l.id(), func(err error) {
		if err != nil {
			done(err)
			return
		}
		n.whenApplied(l, index, done)
	})
}

// whenApplied is awaitApplied with a callback.
func (n *Node) whenApplied(l *leaderTerm, index uint64, done func(error)) {
	// Later entries matter too, because a read has to wait while they are applied.
	if n.applier.index() < max(index, n.raft.LastIndex()) {
		n.life.Go(func() { done(n.awaitApplied(l, index)) })
		return
	}
	done(nil)
}

// commitIndex returns the highest index that this node knows to be committed. That is Raft's commit index capped at
// what is durable here (see package logtail).
func (n *Node) commitIndex() uint64 { return n.logs.Durable(n.raft.CommitIndex()) }

// awaitApplied waits until the leader has applied a durable index. For a committed index that involves neither disk nor
// network. A vouched index needs a follower's acknowledgement, which may never come, as when their disks are full.
func (n *Node) awaitApplied(l *leaderTerm, index uint64) error {
	if n.applier.index() >= index {
		return nil
	}
	applied, cancel := n.applier.waitFor(index)
	defer cancel()
	var overdue <-chan time.Time
	if index > n.commitIndex() {
		overdue = time.After(n.cfg.WriteTimeout())
	}
	select {
	case <-applied:
		return nil
	case <-overdue:
		return command.ErrNotConfirmed
	case <-l.done:
		return command.ErrNotLeader
	case <-n.failing:
		return command.ErrFailed
	case <-n.life.Closing():
		return command.ErrClosed
	}
}

// ConfirmLease confirms a read without a round while the lease is valid, and falls back to ConfirmRead. It is
// linearizable as long as the nodes' clock rates differ by less than 10%.
func (n *Node) ConfirmLease() error {
	l := n.serving.Load()
	if l == nil {
		return command.ErrNotLeader
	}
	index := n.VisibleIndex()
	if !n.hasLease(l) {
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
	index := n.VisibleIndex()
	return n.hasLease(l) && n.applier.index() >= index
}

// hasLease asks the transfers too. A parked leader sends its TimeoutNow without suspending the lease, possibly before
// it serves, and may then resume in the same term.
func (n *Node) hasLease(l *leaderTerm) bool {
	return n.Transfers().MayLease(l.term) && n.readIndex.LeaseHolds(l.id())
}
