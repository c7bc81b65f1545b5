package cluster_test

import (
	"slices"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

func readQuorumOf(m *simtest.Member) *link.ReadQuorum { return m.Node().QuorumMember().ReadQuorum() }

// preparesRead reports whether a member would leave a read's round to a proxy that asks q.
func preparesRead(m *simtest.Member, q *link.ReadQuorum) bool {
	result := make(chan error, 1)
	m.Node().QuorumMember().PrepareRead(q.Digest(), func(err error) { result <- err })
	return <-result == nil
}

// confirms reports whether a proxy would count a member's answer.
func confirms(m *simtest.Member, q *link.ReadQuorum) bool {
	reply := m.Node().QuorumMember().Term()
	return reply.Leadership == q.Leadership && slices.Contains(q.Followers, reply.Voter)
}

func TestReadQuorumEndsWithAnyChange(t *testing.T) {
	for name, change := range map[string]func(s *simtest.Sim, l, f *simtest.Member) error{
		"a process": func(_ *simtest.Sim, _, f *simtest.Member) error {
			f.Restart(0)
			return nil
		},
		"the voters": func(s *simtest.Sim, l, f *simtest.Member) error {
			return l.Node().Admin(within(s, time.Minute), cluster.AdminRequest{Op: cluster.OpRemove, Node: f.ID})
		},
		"the leader": func(s *simtest.Sim, l, f *simtest.Member) error {
			return l.Node().TransferLeadership(within(s, time.Minute), f.ID)
		},
	} {
		runCluster(t, 4, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
			s.WaitConverged()
			l, f := s.WaitLeader(), follower(s)
			q := readQuorumOf(l)
			if q.Need != 2 || !confirms(f, q) || confirms(l, q) || !preparesRead(l, q) || preparesRead(f, q) {
				t.Fatalf("a healthy cluster has %+v", q)
			}
			if err := change(s, l, f); err != nil {
				t.Fatal(err)
			}
			time.Sleep(settle)
			if preparesRead(l, q) || preparesRead(f, q) {
				t.Errorf("a read quorum outlives a change of %s", name)
			}
		})
	}
}

func TestReadForAProxySeesAcknowledgedWrites(t *testing.T) {
	runCluster(t, 3, forwarding, func(t testing.TB, s *simtest.Sim) {
		s.WaitConverged()
		l := s.WaitLeader()
		stallApplier(s, l, 2*stallTime)
		time.Sleep(settleTime)
		if got := follower(s).Write("SET", "k", "v"); got.Outcome != command.Applied || hasApplied(s, l) {
			t.Fatalf("the write has not overtaken the leader: %+v", got)
		}
		if !preparesRead(l, readQuorumOf(l)) || !hasApplied(s, l) {
			t.Error("the leader lacks an acknowledged write")
		}
	})
}
