package cluster_test

import (
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm"
)

func TestBudgetFitsTheSmallestMember(t *testing.T) {
	const mib = 1 << 20
	limits := map[string]int64{}
	tune := func(id string, c *cluster.Config) { c.MemoryLimit = limits[id] }
	runCluster(t, 3, simtest.Options{Tune: tune}, func(t testing.TB, s *simtest.Sim) {
		leader := s.WaitLeader()
		await := func(data, peak int64) {
			t.Helper()
			s.WaitFor("the budget", 10*time.Second, func() bool {
				b := s.WaitLeader().Node().Machine().Budget()
				return (b.Data+mib/2)/mib == data && (b.Peak+mib/2)/mib == peak
			})
		}
		small := s.Members()[0]
		if small == leader {
			small = s.Members()[1]
		}
		restart := func(limit int64) {
			small.Crash()
			limits[small.ID] = limit * mib
			small.Start()
		}
		restart(400)
		await(220, 260)
		if w := s.MustWrite("SETRANGE", "k", "300000000", "x"); !strings.HasPrefix(w.Replies[0], "-OOM") {
			t.Errorf("a greedy write: %v", w.Replies)
		}
		for _, c := range [][3]int64{{280, 280, 320}, {399, 300, 340}, {160, 220, 260}, {280, 280, 320}, {1000, 220, 260}} {
			leader.Node().SetEviction(fsm.Eviction{Limit: c[0] * mib})
			await(c[1], c[2])
		}
		restart(10_000)
		await(7000, 8000)
		restart(0)
		await(0, 0)
		s.WaitConverged()
	})
}
