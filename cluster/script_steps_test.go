package cluster_test

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/internal/testkit/workloads"
)

func TestScriptStepsAreTheLeaders(t *testing.T) {
	var generous atomic.Value
	tune := func(id string, c *cluster.Config) {
		c.ScriptSteps = func() int64 {
			if generous.Load() == id {
				return 200e6
			}
			return 100e6
		}
	}
	runCluster(t, 3, simtest.Options{Tune: tune}, func(t testing.TB, s *simtest.Sim) {
		expect := func(logged int64, want string) {
			t.Helper()
			s.WaitFor("the limit", 10*time.Second, func() bool { return s.WaitLeader().Node().Machine().Budget().ScriptSteps == logged })
			if got := s.MustWrite("EVAL", workloads.SpendSteps, "1", "n", "400").Replies[0]; !strings.Contains(got, want) {
				t.Errorf("with %d steps: %s", logged, got)
			}
		}
		leader := s.WaitLeader()
		generous.Store(leader.ID)
		expect(200e6, "spent")
		leader.Crash()
		expect(0, "more than 300000000 steps")
		leader.Start() // It replays both scripts under their own limits.
		s.WaitConverged()
	})
}

func TestScriptsWorkOffBacklogsUnderFaults(t *testing.T) {
	tune := func(id string, c *cluster.Config) {
		smallLogs(id, c)
		c.MemoryLimit = 40 << 20 // The budget has no room for the garbage of a trim.
	}
	runCluster(t, 3, simtest.Options{Tune: tune, Supervised: true}, func(t testing.TB, s *simtest.Sim) {
		run := func(source string) {
			leader := s.Leader()
			if leader == nil {
				return
			}
			w := leader.Write("EVAL", source, "1", "backlog")
			if w.Err == nil && strings.HasPrefix(w.Replies[0], "-") != (source == workloads.OverrunBacklog) {
				t.Errorf("%s: %s", source, w.Replies[0])
			}
		}
		round := func() {
			for _, source := range []string{workloads.FillBacklog, workloads.OverrunBacklog, workloads.FillBacklog, workloads.TrimBacklog} {
				run(source)
				time.Sleep(400 * time.Millisecond)
			}
		}
		s.WaitLeader()
		round()
		var healed atomic.Bool
		var client sync.WaitGroup
		client.Go(func() {
			for !healed.Load() {
				round()
			}
		})
		s.InjectFaults(testenv.Size(3*time.Second, time.Minute), simtest.NodeFaults)
		healed.Store(true)
		client.Wait()
		s.AdmitAll()
		s.WaitConverged()
	})
}
