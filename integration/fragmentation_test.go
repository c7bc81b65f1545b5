//go:build linux

package integration

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const advisedLimitMiB = 250 // for a maxmemory of 100 MiB

// startWithOneLimited starts a cache of which only the last node has a memory limit.
func startWithOneLimited(t *testing.T, nodes int) (c *testcluster.Cluster, limited *testcluster.Node) {
	c = testcluster.Start(t, testcluster.Options{
		Nodes: nodes, Flags: []string{"--maxmemory", "100mb", "--maxmemory-policy", "allkeys-lru"},
		Prepare: func(n *testcluster.Node) {
			if n.ID == fmt.Sprint("n", nodes) {
				n.Wrapper = []string{"env", fmt.Sprint("GOMEMLIMIT=", advisedLimitMiB*9/10, "MiB")}
			}
		},
	})
	return c, c.Nodes[nodes-1]
}

// shiftSizes fills the cache with values of one size after another, and deletes most of each. It reports whether a write
// was refused, at which it ends.
func shiftSizes(t *testing.T, leader, limited *testcluster.Node, write func(key, value string) []string) (refused bool) {
	const batch = 50
	c := leader.Dial()
	for _, size := range []int{3000, 3400, 6800, 9400, 4500, 6500, 3150, 5300, 1350, 1700} {
		value, keys := strings.Repeat("v", size), 0
		key := func(i int) string { return fmt.Sprint(size, ":", i) }
		for ; leader.InfoInt("memory", "used_memory") < 95<<20; keys += batch {
			if countRefused(t, c, batch, func(i int) []string { return write(key(keys+i), value) }) > 0 {
				return true
			}
			if mib := testcluster.AnonymousMemory(int(limited.InfoInt("server", "process_id"))) >> 20; mib > advisedLimitMiB {
				t.Fatalf("with values of %d bytes the node takes %d MiB", size, mib)
			}
		}
		order := rand.Perm(keys)
		countRefused(t, c, keys*7/8, func(i int) []string { return []string{"DEL", key(order[i])} })
	}
	return false
}

func TestShiftingSizesStayWithinTheAdvisedLimit(t *testing.T) {
	testenv.FullOnly(t, "TestHeapFollowsTheDataUnderWrites")
	_, node := startWithOneLimited(t, 1)
	if shiftSizes(t, node, node, func(key, value string) []string { return []string{"SET", key, value} }) {
		t.Error("a write was refused")
	}
}

// The fields of hashes do not move.
func TestFragmentedFollowerStopsGrowth(t *testing.T) {
	testenv.FullOnly(t, "TestAFragmentedMemberStopsGrowth")
	c, follower := startWithOneLimited(t, 2)
	leader := c.Leader()
	if !shiftSizes(t, leader, follower, func(key, value string) []string { return []string{"HSET", key, "f", value} }) {
		t.Fatal("no write was refused")
	}
	c.Await("the status and MEMORY DOCTOR say why", func() bool {
		status := leader.Do("REDOUBT", "STATUS").Str
		return strings.Contains(status, "fragmented") && strings.Contains(follower.Do("MEMORY", "DOCTOR").Str, "gaps")
	})
	keys := leader.Do("KEYS", "*").Elems
	refused := countRefused(t, leader.Dial(), len(keys), func(i int) []string { return []string{"DEL", keys[i].Str} })
	if evicted := leader.InfoInt("stats", "evicted_keys"); refused > 0 || evicted > 0 {
		t.Errorf("%d deletes were refused, and %d keys evicted", refused, evicted)
	}
	c.Await("the budget is back", func() bool { return leader.InfoInt("memory", "maxmemory_budget") >= 100<<20 })
	if v := leader.Do("SETRANGE", "k", "80000000", "x"); v.IsError() {
		t.Error(v.Str)
	}
}
