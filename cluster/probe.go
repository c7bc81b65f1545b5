package cluster

import (
	"github.com/redoubtdb/redoubt/cluster/internal/probe"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/transport"
)

// handleProbe runs on the transport's goroutine, so it never waits for Raft. It gives this node's leader the requested
// vote promise. The probe is itself a contact, so the contact age is zero, or the amount by which the promise falls
// short.
func (n *Node) handleProbe(peer transport.Identity, req, dst []byte) ([]byte, error) {
	if n.Failed() != nil {
		return nil, command.ErrFailed // It may stay alive for long, and must confirm no read and count as no voter.
	}
	before := n.view.Leadership()
	p := probe.Response{Term: before.Term, ContactAge: probe.NoContact}
	if !n.roster.Admitted() || !n.rollback.Load().Guard().MayFollow(peer.NodeID, before.Term) {
		// An old copy has forgotten later terms, so it confirms no leader. Without a term a node is not promoted
		// either, whichever build leads.
		p.Term = 0
	} else if before.ID != "" && string(before.ID) == peer.NodeID {
		short := n.voter.GivePromise(req)
		if n.view.Leadership() == before { // otherwise this node may already be voting for another
			p.ContactAge = short
		}
	}
	p.LastIndex, p.WallMillis = n.raft.LastIndex(), n.cfg.Clock.Now().UnixMilli()
	p.Applied = n.applier.reached(n.logs.Durable(n.raft.AppliedIndex()))
	return p.Append(dst), nil
}
