package cluster

import (
	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/probe"
	"github.com/redoubtdb/redoubt/transport"
)

// handleProbe runs on the transport's goroutine, so it never waits for Raft. It gives this node's leader the requested
// vote promise. The probe is itself a contact, so the contact age is zero, or the amount by which the promise falls
// short.
func (n *Node) handleProbe(peer transport.Identity, req, dst []byte) ([]byte, error) {
	before := n.leadership()
	p := probe.Response{Term: before.term, ContactAge: probe.NoContact}
	if !n.rollback.Load().guard.MayFollow(peer.NodeID, before.term) {
		p.Term = 0 // An old copy has forgotten later terms, so it confirms no leader.
	} else if before.id != "" && string(before.id) == peer.NodeID {
		short := n.givePromise(req)
		if n.leadership() == before { // otherwise this node may already be voting for another
			p.ContactAge = short
		}
	}
	p.LastIndex, p.WallMillis = n.raft.LastIndex(), n.cfg.Clock.Now().UnixMilli()
	p.Applied = n.applier.reached(n.logs.Durable(n.raft.AppliedIndex()))
	return p.Append(dst), nil
}

// measureNetwork updates the network delay and sets the pipeline depth to match. Nearby followers get a shallow
// pipeline, so that one that falls behind syncs several entries at once.
func (n *Node) measureNetwork(servers []raft.Server) {
	depth := raft.DefaultMaxRPCsInFlight
	if n.probes.MeasureNetwork(servers) > 0 {
		depth = 2 * n.cfg.BatchInflight // each entry may be followed by a commit notification
	}
	if t, ok := n.cfg.Transport.(interface{ SetPipelineDepth(int) }); ok {
		t.SetPipelineDepth(depth)
	}
}
