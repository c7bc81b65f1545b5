package clienttest

import (
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestFrameworksFailover takes the frameworks that need JSON and search through a killed leader, and then runs
// LangGraph's validation suite on the remaining nodes.
func TestFrameworksFailover(t *testing.T) {
	testenv.FullOnly(t, "TestScripts")
	const dir = "frameworks"
	testenv.Must(t, installNodeModules(dir))
	c := testcluster.Start(t, testcluster.Options{
		Nodes: 3, Flags: []string{"--follower-writes", "forward", "--follower-read-consistency", "linearizable"},
	})
	leader, entry := c.Leader(), c.Addrs()[:1]
	if leader == c.Nodes[0] {
		entry = c.Addrs()[1:2]
	}
	var all []*running
	for _, framework := range []string{"langgraph", "redis-om", "langchain"} {
		all = append(all, program{"failover", dir, []string{"node", "failover.js"}}.with(framework).start(t, entry))
	}
	for _, r := range all {
		r.awaitReady(t)
	}
	leader.Kill9()
	endAll(t, all)
	suite := []string{"node", "node_modules/vitest/vitest.mjs", "run", "--globals"}
	endAll(t, []*running{program{"validation", dir, suite}.start(t, entry)})
}
