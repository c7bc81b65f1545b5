package simtest

import (
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
)

// OutgrowLease lets the leader and one other voter agree on a lease, promotes all other members while it lasts, and
// then rejects the leader's connections. With five members, the new voters have promised nothing and are a majority. It
// is a violation if the lease still holds once another node leads.
func (s *Sim) OutgrowLease() {
	l, n := s.leaderNode()
	if n == nil {
		return
	}
	var rest []*Member
	for _, m := range s.shuffled() {
		if m != l {
			rest = append(rest, m)
		}
	}
	forNewVoters := func(op string) {
		for _, m := range rest[min(1, len(rest)):] {
			_ = s.TryAdmin(cluster.AdminRequest{Op: op, Node: m.ID}, faultAdminTimeout)
		}
	}
	forNewVoters(cluster.OpDemote)
	_ = n.ConfirmLease()
	forNewVoters(cluster.OpPromote)
	s.checkLeaseWhileCutOff(l, n, rest, 3*time.Second, func() {})
}

// lateTimeoutNowFault moves leadership away and back. Once the leader has a lease again, it is cut off, and a copy of
// the TimeoutNow of its earlier term arrives.
func lateTimeoutNowFault(s *Sim) {
	l, n := s.leaderNode()
	rest := slices.DeleteFunc(s.shuffled(), func(m *Member) bool { return m == l })
	if n == nil || len(rest) == 0 {
		return
	}
	for _, to := range []*Member{rest[0], l} {
		if s.TryAdmin(cluster.AdminRequest{Op: cluster.OpTransfer, Node: to.ID}, faultAdminTimeout) != nil {
			return
		}
	}
	leader, target := l.process(), rest[0].process()
	if leader == nil || target == nil || leader.ep.lastTimeoutNow.Load() == nil {
		return
	}
	_ = n.ConfirmLease()
	// Both followers campaign when their promises end, so the first election may split the votes.
	s.checkLeaseWhileCutOff(l, n, rest, 10*time.Second, func() {
		late := copyCommand(leader.ep.lastTimeoutNow.Load())
		s.Net.deliverDuplicate(target.ep, 0, func() { _, _ = leader.ep.dispatch(target.ep, late, nil, nil) })
	})
}

// checkLeaseWhileCutOff rejects the connections of the leader l, whose node is n, and then calls provoke. It is a
// violation if the lease still holds once another node leads, for which it waits up to limit.
func (s *Sim) checkLeaseWhileCutOff(l *Member, n *cluster.Node, rest []*Member, limit time.Duration, provoke func()) {
	for _, m := range rest {
		s.Net.Reject(l.ID, m.ID)
	}
	defer s.Net.Heal()
	term := n.Machine().Cluster().LeadTerm
	provoke()
	for end := time.Now().Add(limit); time.Now().Before(end); time.Sleep(pollInterval) {
		next, node := s.leaderNode()
		if node == nil || next == l || node.Machine().Cluster().LeadTerm <= term {
			continue
		}
		if l.Node() == n && n.LeaseHolds() {
			s.Violation("%s leads, and the lease of %s still holds", next.ID, l.ID)
		}
		return
	}
}
