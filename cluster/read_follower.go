package cluster

import (
	"context"
	"encoding/binary"

	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/transport"
)

// ConfirmFollowerRead makes a read linearizable on any node. A follower asks the leader for a read index and waits
// until it has applied it.
func (n *Node) ConfirmFollowerRead(ctx context.Context) error {
	if n.Leading() {
		return n.ConfirmRead()
	}
	if n.Removed() {
		return errRemoved
	}
	index, err := n.requestReadIndex(ctx, n.ownConfirmation())
	if err != nil {
		return err
	}
	return n.WaitApplied(ctx, index)
}

// ownConfirmation returns what this node would answer a round of its leader that began now, which is its term. It
// returns nil if that term does not count.
func (n *Node) ownConfirmation() []byte {
	if now := (quorumMember{n}).Term(); now.Term != 0 {
		return binary.LittleEndian.AppendUint64(nil, now.Term)
	}
	return nil
}

// requestReadIndex asks the leader for a visible index that a quorum has confirmed. confirmation may be nil.
func (n *Node) requestReadIndex(ctx context.Context, confirmation []byte) (uint64, error) {
	leader, known := n.rpc.Leader()
	if !known {
		return 0, command.ErrLeaderUnknown
	}
	resp, err := n.rpc.CallLeader(ctx, leader, peerrpc.MethodReadIndex, confirmation)
	if err != nil {
		return 0, err
	}
	if len(resp) != 8 {
		return 0, peerrpc.ErrMalformed
	}
	return binary.LittleEndian.Uint64(resp), nil
}

// handleReadIndex does not wait for the index to be applied here, because the follower reads its own state.
func (n *Node) handleReadIndex(peer transport.Identity, confirmation []byte) ([]byte, error) {
	l := n.serving.Load()
	if l == nil {
		return nil, command.ErrNotLeader
	}
	// The follower expires keys by log time, which only advances with new entries.
	if n.machine.NeedsTick(n.LogTime()) {
		if err := n.AdvanceTime(); err != nil {
			return nil, err
		}
	}
	index := n.VisibleIndex()
	n.notifyCommit(peer.NodeID)
	n.voucher().Repeat(l.id(), peer.NodeID)
	// The follower has read its term after the read had arrived. If the two are a majority, that is a whole round.
	agrees := len(confirmation) == 8 && binary.LittleEndian.Uint64(confirmation) == l.term
	if !agrees || !n.voucher().Pairs(l.id(), peer.NodeID) {
		if err := n.readIndex.Confirm(l.id()); err != nil {
			return nil, err
		}
	}
	return binary.LittleEndian.AppendUint64(nil, index), nil
}

// WaitApplied waits until a log index is applied on this node.
func (n *Node) WaitApplied(ctx context.Context, index uint64) error {
	ch, cancel := n.applier.waitFor(index)
	defer cancel()
	select {
	case <-ch:
		return nil
	case <-ctx.Done():
		return command.ErrReadTimeout
	case <-n.members.Removal():
		return errRemoved
	case <-n.life.Closing():
		return command.ErrClosed
	}
}
