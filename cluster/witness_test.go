package cluster_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
)

func withWitness(id string) simtest.Options {
	return simtest.Options{Tune: func(at string, c *cluster.Config) { c.Witness = at == id }}
}

// A witness that alone has the latest entries is elected, replicates them and transfers leadership.
func TestWitnessTransfersLeadership(t *testing.T) {
	runCluster(t, 3, withWitness("n3"), func(t testing.TB, s *simtest.Sim) {
		one, two, witness := s.Member("n1"), s.Member("n2"), s.Member("n3")
		s.WaitFor("the witness to be known as one", 10*time.Second, func() bool {
			m, _ := one.Node().Machine().Member("n3")
			return m.Witness
		})
		if err := adminOnce(s, op(cluster.OpTransfer, "n3")); !errors.Is(err, cluster.ErrRefusedOp) {
			t.Errorf("a transfer to the witness: %v", err)
		}
		if l := s.WaitLeader(); l != one {
			s.Admin(op(cluster.OpTransfer, "n1"))
			s.WaitFor("n1 to lead", 10*time.Second, func() bool { return s.Leader() == one })
		}
		two.Crash()
		s.MustWrite("SET", "k", "v") // on n1 and the witness
		one.Crash()
		two.Start()
		s.WaitFor("n2 to lead", 20*time.Second, func() bool { return s.Leader() == two })
		s.WaitConverged()
		if witness.Node().Leading() || two.Node().Machine().Index() == 0 {
			t.Error("the witness keeps leading")
		}
		one.Start()
		s.WaitConverged()
		s.Admin(op(cluster.OpRemove, "n1"))
		if err := adminOnce(s, op(cluster.OpRemove, "n2")); err == nil || !strings.Contains(err.Error(), "only witnesses") {
			t.Errorf("the last node with clients is removed: %v", err)
		}
	})
}

// A dead node is removed only if enough voters remain, and never while it is drained.
func TestDeadNodesAreRemoved(t *testing.T) {
	opts := simtest.Options{Tune: func(_ string, c *cluster.Config) { c.DeadAfter = 2 * time.Second }}
	runCluster(t, 3, opts, func(t testing.TB, s *simtest.Sim) {
		gone := follower(s)
		gone.Crash()
		time.Sleep(15 * time.Second)
		if v := s.WaitLeader().Node().Voters(); len(v) != 3 {
			t.Errorf("%v are left of three", v)
		}
		s.Join("n4")
		s.WaitFor("the dead node to be removed", time.Minute, func() bool {
			v := s.WaitLeader().Node().Voters()
			_, in := v[gone.ID]
			return len(v) == 3 && !in
		})
		s.Join("n5")
		s.WaitVoters(4)
		kept := follower(s)
		s.Admin(op(cluster.OpDrain, kept.ID))
		kept.Crash()
		time.Sleep(15 * time.Second)
		if v := s.WaitLeader().Node().Voters(); len(v) != 4 {
			t.Errorf("a drained node is removed: %v", v)
		}
	})
}

func TestStatusReportsProblems(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		status := func() cluster.ClusterStatus {
			return s.WaitLeader().Node().ClusterStatus(within(s, 10*time.Second))
		}
		problems := func(st cluster.ClusterStatus) (all []string) {
			for _, m := range st.Members {
				for _, p := range m.Problems {
					all = append(all, m.ID+": "+p)
				}
			}
			return append(all, st.Problems...)
		}
		s.WaitConverged()
		if st := status(); len(problems(st)) > 0 || st.CanLose != 1 {
			t.Errorf("all is well: %q, %+v", problems(st), st)
		}
		down := follower(s)
		down.Crash()
		time.Sleep(3 * time.Second)
		said := func(text string) bool {
			return slices.ContainsFunc(problems(status()), func(p string) bool { return strings.Contains(p, text) })
		}
		if !said(down.ID+": it has not answered for") || !said("one more failure would stop writes") {
			t.Errorf("%q", problems(status()))
		}
		s.Admin(op(cluster.OpRemove, down.ID))
		if !said("while either is down the other refuses writes") {
			t.Errorf("%q", problems(status()))
		}
	})
}
