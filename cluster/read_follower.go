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
	index, err := n.requestReadIndex(ctx)
	if err != nil {
		return err
	}
	return n.WaitApplied(ctx, index)
}

// requestReadIndex asks the leader for a commit index confirmed by a quorum.
func (n *Node) requestReadIndex(ctx context.Context) (uint64, error) {
	leader, known := n.rpc.Leader()
	if !known {
		return 0, command.ErrLeaderUnknown
	}
	resp, err := n.rpc.CallLeader(ctx, leader, peerrpc.MethodReadIndex, nil)
	if err != nil {
		return 0, err
	}
	if len(resp) != 8 {
		return 0, peerrpc.ErrMalformed
	}
	return binary.LittleEndian.Uint64(resp), nil
}

// handleReadIndex does not wait for the index to be applied here, because the follower reads its own state.
func (n *Node) handleReadIndex(peer transport.Identity, _ []byte) ([]byte, error) {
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
	index := n.commitIndex()
	n.notifyCommit(peer.NodeID)
	if err := n.readIndex.Confirm(l.id()); err != nil {
		return nil, err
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
