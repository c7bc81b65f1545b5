package cluster_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/release"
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

// The data of an upgraded cluster are above the bound of its machines. They may still grow a little, and the way on is
// maxmemory.
func TestMachineBudgetBeginsWithTheUpgrade(t *testing.T) {
	const mib = 1 << 20
	var final atomic.Bool
	build := fsm.Level(release.Level120)
	lru, _ := fsm.PolicyByName("allkeys-lru")
	tune := func(_ string, c *cluster.Config) {
		c.MachineMemory, c.Level, c.AutoFinalize = 80*mib, build, final.Load // The usual bound is 32 MiB, with 8 MiB of room.
		c.Eviction = fsm.Eviction{Policy: lru, Samples: 5}
	}
	runCluster(t, 3, simtest.Options{Tune: tune}, func(t testing.TB, s *simtest.Sim) {
		s.MustWrite("SETRANGE", "old", "40000000", "x")
		build = fsm.LevelNewest
		for _, m := range s.Members() {
			m.Restart(time.Second)
			s.WaitConverged()
		}
		leader := s.WaitLeader().Node()
		if leader.DataBudget() != 0 {
			t.Errorf("while a rollback is possible, the budget is %+v", leader.Machine().Budget())
		}
		final.Store(true)
		s.WaitFor("the budget", 10*time.Second, func() bool { return leader.DataBudget() != 0 })
		if leader.OutOfMemory() {
			t.Errorf("the upgrade stops writes: %+v", leader.Machine().Budget())
		}
		s.MustWrite("SETRANGE", "new", "9000000", "x")
		if !leader.OutOfMemory() {
			t.Error("the data may grow beyond the budget")
		}
		leader.SetEviction(fsm.Eviction{Limit: 60 * mib, Policy: lru, Samples: 5})
		if leader.OutOfMemory() || leader.Machine().Memory() < 49e6 {
			t.Errorf("%d bytes are left under %+v", leader.Machine().Memory(), leader.Machine().Budget())
		}
	})
}
