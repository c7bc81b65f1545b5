package cluster

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// QuorumMember returns the node's part in the reads that "redoubt proxy" confirms (docs/adr/0085).
func (n *Node) QuorumMember() link.QuorumMember { return quorumMember{n} }

type quorumMember struct{ n *Node }

func (m quorumMember) ReadQuorum() *link.ReadQuorum { return m.quorumOf(m.n.serving.Load()) }

// quorumOf returns nil unless the node still serves the term l, which may be nil.
func (m quorumMember) quorumOf(l *leaderTerm) *link.ReadQuorum {
	if l == nil {
		return nil
	}
	n := m.n
	peers, need, err := n.readIndex.Quorum(l.id())
	if err != nil || need <= 0 {
		return nil
	}
	q := &link.ReadQuorum{
		Leadership: link.Leadership{Cluster: n.cfg.Storage.ClusterID(), Term: l.id().Number, Leader: n.cfg.NodeID},
		Followers:  make([]link.Voter, len(peers)), Need: need, Delay: n.probes.NetworkDelay(),
	}
	for i, peer := range peers {
		id := string(peer.ID)
		instance := n.roster.Instance(id)
		q.Followers[i] = link.Voter{ID: id, Instance: instance, Process: n.clones.Accepted(id, instance)}
	}
	return q
}

func (m quorumMember) PrepareRead(digest uint64, done func(error)) {
	l := m.n.serving.Load()
	index := m.n.VisibleIndex()
	if q := m.quorumOf(l); q == nil || q.Digest() != digest {
		done(command.ErrNotConfirmed)
		return
	}
	m.n.whenApplied(l, index, done)
}

// Term makes the checks of handleProbe. It names what a handshake would have told the leader.
func (m quorumMember) Term() link.TermReply {
	n := m.n
	now := n.view.Leadership()
	if n.Failed() != nil || !n.mayConfirm(string(now.ID), now.Term) {
		return link.TermReply{}
	}
	return link.TermReply{
		Voter:      link.Voter{ID: n.cfg.NodeID, Instance: n.cfg.Storage.Instance(), Process: n.cfg.Peers.Process()},
		Leadership: link.Leadership{Cluster: n.cfg.Storage.ClusterID(), Term: now.Term, Leader: string(now.ID)},
	}
}
