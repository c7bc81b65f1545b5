package cluster

import (
	"encoding/json"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/consensus/probe"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/process/heaproom"
	"github.com/redoubtdb/redoubt/transport"
)

// Raft exposes the underlying library.
func (n *Node) Raft() *raft.Raft { return n.raft }

// PretendLease makes the node believe that it leads term and holds a lease for d.
func (n *Node) PretendLease(term uint64, d time.Duration) {
	l := &leaderTerm{term: term, done: make(chan struct{})}
	n.serving.Store(l)
	n.readIndex.SuspendLease(false)
	n.readIndex.ExtendLease(l.id(), n.logs.ConfigurationChanges(), n.cfg.Clock.Elapsed()+d)
}

// LeaseValid reports whether the lease is valid, even while an entry is being applied.
func (n *Node) LeaseValid() bool { return n.readIndex.LeaseHolds(n.serving.Load().id()) }

// BeginTerm logs that another node leads term, and then starts that term on this node.
func (n *Node) BeginTerm(term uint64, other string) error {
	if err := n.applyEntry(fsm.EntryTermStart, fsm.TermStart{Term: term, NodeID: other}, 0); err != nil {
		return err
	}
	return n.commitTermStart(&leaderTerm{term: term, done: make(chan struct{})})
}

// ContactAge returns the contact age that the node reports to asker.
func (n *Node) ContactAge(asker string) (time.Duration, error) {
	b, err := n.handleProbe(transport.Identity{NodeID: asker}, nil, nil)
	if err != nil {
		return 0, err
	}
	p, err := probe.Decode(b)
	return p.ContactAge, err
}

// ConfigurationIndex returns the index of the newest configuration entry.
func ConfigurationIndex(n *Node) uint64 { return n.logs.ConfigurationIndex() }

// HandOverAsParked transfers leadership as a parked node does.
func (n *Node) HandOverAsParked(id string) { n.transfers.HandOver(id) }

// StopTakingEntries keeps all further messages from Raft, while calls go on.
func (n *Node) StopTakingEntries() { n.filter.Break() }

// BelieveLeaderGone makes the failure detector consider the leader dead.
func (n *Node) BelieveLeaderGone() { n.voter.AssumeLeaderGone() }

// BeginJoin adds a node to Raft's configuration and stops there, as a leader that fails during a join does.
func (n *Node) BeginJoin(m fsm.Member) error { return n.members.SetServer(raft.Server{}, false, m) }

// HandleJoining delivers the announcement of a node that has not seen its member record.
func (n *Node) HandleJoining(m fsm.Member) error {
	body, _ := json.Marshal(map[string]any{"member": m, "joining": true})
	_, err := n.members.HandleAnnounce(transport.Identity{NodeID: m.ID}, body)
	return err
}

// IsBlocked reports whether a proposal's call waits in the applied state of n, which may be nil.
func IsBlocked(n *Node, p *command.Proposal) bool {
	return n != nil && n.blocked.Holds(p)
}

// SetFragmented gives a node a simulated heap.
func (c *Config) SetFragmented(f func() heaproom.Fragmentation) { c.fragmented = f }

// DispatchedIndex returns the index that a node with a small disk saves as applied.
func (n *Node) DispatchedIndex() uint64 { return dataHost{n}.DispatchedIndex() }

// OwnConfirmation returns the term with which the node would ask for a read index, or nil.
func (n *Node) OwnConfirmation() []byte { return n.ownConfirmation() }
