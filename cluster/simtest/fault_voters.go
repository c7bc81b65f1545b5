package simtest

import (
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
	for _, m := range rest {
		s.Net.Reject(l.ID, m.ID)
	}
	defer s.Net.Heal()
	term := n.Machine().Cluster().LeadTerm
	for end := time.Now().Add(3 * time.Second); time.Now().Before(end); time.Sleep(pollInterval) {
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
