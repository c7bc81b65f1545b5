package cluster

import (
	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/transport"
)

// These methods are what package shard needs from a node.

// LeaderTerm returns the term in which this node serves as the leader, and a channel that is closed when that ends.
func (n *Node) LeaderTerm() (term uint64, ended <-chan struct{}, leading bool) {
	if l := n.serving.Load(); l != nil {
		return l.term, l.done, true
	}
	return 0, nil, false
}

// Elected signals that this node has begun to serve as the leader. It is meant for a single receiver.
func (n *Node) Elected() <-chan struct{} { return n.elected }

// LeaderTarget returns the peer port of the leader, if that is known and is another node.
func (n *Node) LeaderTarget() (to transport.Target, known bool) { return n.rpc.Leader() }

// ShardID returns the id that this node's cluster has as a shard, or "" if the node has not joined one.
func (n *Node) ShardID() string {
	if id := n.cfg.Storage.ClusterID(); id != "" {
		return slots.ShardID(id)
	}
	return slots.ShardID(n.machine.Cluster().ID)
}

// MustSync selects the entries that must be synced even if writes are not. Other shards act on the steps of the slot
// protocol, so a power cut that took one back could leave a slot with two owners. Batches are included, which keeps
// the sync of the last one short. Nodes also record the verdict on a void entry outside the log.
func MustSync(l *raft.Log) bool {
	h, _, err := fsm.DecodeEntry(l.Data)
	return l.Type == raft.LogCommand && err == nil && (h.Kind == fsm.EntrySlots || h.Kind == fsm.EntryVoid)
}

// ApplySlots logs a step of the slot protocol on the leader, unless it would change nothing, and waits until it is
// applied. A concurrent step may still make it invalid, so the caller must look for its effect in Machine.Slots.
func (n *Node) ApplySlots(step slots.Step, data []byte) error {
	if !n.Leading() {
		return command.ErrNotLeader
	}
	if changes, err := n.machine.CheckSlots(step); err != nil || !changes {
		return err
	}
	// Other steps are small and may use the disk's reserve, so that a full disk cannot leave slots without an owner.
	if len(data) > 0 {
		n.indexGate.AwaitRoom()
		if err := n.disk.AwaitCredit(len(data)); err != nil {
			return err
		}
	}
	body, err := fsm.AppendSlots(nil, step)
	if err != nil {
		return err
	}
	if len(body)+len(data) > entryBytesLimit {
		return command.ErrTooLarge
	}
	_, err = api.OutcomeOf(n.applyRaw(fsm.EntrySlots, append(body, data...), n.LogTime()))
	return err
}
