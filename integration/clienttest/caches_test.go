package clienttest

import (
	"testing"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/launcher"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestCachesBehindTheProxy runs libraries with their client-side caches, at their defaults, while leaders change, a shard
// is added and slots move. No call may fail, and no cache may keep a value that has been replaced.
//
// Each program has busy keys, which it writes and reads all the time, and resting keys. It caches the resting keys before
// a phase and writes them only afterwards, so those show whether tracking has survived the phase.
func TestCachesBehindTheProxy(t *testing.T) {
	prepare(t)
	launcher.Reserve(t, 4)
	s := testcluster.StartShards(t, 1, testcluster.Options{Nodes: 3, StandalonePorts: true})
	first := s.All[0]
	p := first.StartProxy()
	var all []*running
	programs := []program{nodeProgram("node-redis-cache"), goProgram("TestRueidisCache")}
	for _, program := range testenv.Size(programs[:1], programs) { // Only the full run builds rueidis.
		all = append(all, program.start(t, []string{p.Addr}))
	}
	report(t, all, "start")
	replaceLeaders(t, first.Cluster, all, "without shards")

	added := testcluster.Start(t, testcluster.Options{Nodes: 1, StandalonePorts: true})
	operator.MustRun(t, "cluster", "add-shard", added.Nodes[0].RespAddr, "--addr", first.Leader().RespAddr, "--yes", "--protect-clients")
	second := testcluster.NewShard(added)
	s.All = append(s.All, second)
	report(t, all, "add-shard")
	s.Move(first, second, testcluster.EvenSlots(1, 2))
	report(t, all, "a move to the new shard")
	replaceLeaders(t, first.Cluster, all, "with shards")
	s.Move(second, first, slots.Range(slots.Count/2, slots.Count*3/4))
	report(t, all, "a move back")
	endAll(t, all)
}

// replaceLeaders replaces the leader in each way, and has the programs check their caches after each.
func replaceLeaders(t *testing.T, c *testcluster.Cluster, all []*running, when string) {
	former := c.Leader()
	former.Do("FAILOVER")
	c.Await("another node leads", func() bool { return c.Leader() != former })
	report(t, all, "a transfer "+when)

	killed := c.Leader()
	killed.Kill9()
	report(t, all, "a kill "+when)
	killed.Restart()
	c.AwaitVoters(len(c.Nodes))

	stopped := c.Leader()
	stopped.Term()
	report(t, all, "an orderly stop "+when)
	stopped.Restart()
	c.AwaitVoters(len(c.Nodes))
}
