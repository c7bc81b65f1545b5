package clienttest

import (
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestIdleWorkersSurviveFailovers keeps a Celery and an RQ worker idle through ten transfers and three kills of the
// leader. Both exit on an error reply to their blocking pop.
func TestIdleWorkersSurviveFailovers(t *testing.T) {
	testenv.FullOnly(t, "TestWaitOutlastsNewTerm")
	for way, flags := range map[string][]string{"sentinel": nil, "address": {"--follower-writes", "forward"}} {
		t.Run(way, func(t *testing.T) {
			t.Parallel()
			c := testcluster.Start(t, testcluster.Options{Nodes: 3, Flags: flags})
			var workers []*running
			for _, library := range []string{"celery", "rq"} {
				workers = append(workers, pythonProgram("idle_worker").with(library).by(way).start(t, c.Addrs()))
			}
			for _, w := range workers {
				w.awaitReady(t)
			}
			// RQ backs off further with each lost connection until a wait ends, so only Celery is awaited by Sentinel.
			awaitIdle := func() {
				c.Await("the workers wait", func() bool {
					if way == "sentinel" {
						return c.Leader().InfoInt("clients", "blocked_clients") > 0
					}
					return c.Nodes[0].InfoInt("clients", "blocked_clients") == 2
				})
			}
			transferTo := func(n *testcluster.Node) {
				c.Await(n.ID+" leads", func() bool {
					_, err := n.Try("REPLICAOF", "NO", "ONE")
					return err == nil && c.Leader() == n
				})
				awaitIdle()
			}
			awaitIdle()
			for i := range 10 {
				transferTo(c.Nodes[(i+1)%3])
			}
			for range 3 { // The first node, which the workers use by its address, stays up.
				victim := c.Nodes[1]
				transferTo(victim)
				victim.Kill9()
				awaitIdle()
				victim.Launch()
				c.AwaitVoters(3)
			}
			endAll(t, workers)
		})
	}
}
