package cluster

import (
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/probe"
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
	if !n.mayConfirm(peer.NodeID, before.Term) {
		p.Term = 0 // Without a term a node is not promoted either, whichever build leads.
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

// mayConfirm reports whether this node's term counts for a leader. An old copy has forgotten later terms.
func (n *Node) mayConfirm(leader string, term uint64) bool {
	return n.roster.Admitted() && n.rollback.Load().Guard().MayFollow(leader, term)
}
