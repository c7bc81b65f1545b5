//go:build linux

package storage

import (
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/talk"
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

func TestWritesResumeAfterABurstOnAFragmentedHeap(t *testing.T) {
	testenv.FullOnly(t, "TestRoomComesBackAfterABurst")
	const (
		heapGoal, batch = 200 << 20, 2000
		fill            = "local v = ('v'):rep(ARGV[2]) for i = ARGV[1], ARGV[1] + 1999 do redis.call('HSET', KEYS[1], i, v) end"
		thin            = "for i = ARGV[1], ARGV[1] + 1999 do if i % 7 > 0 then redis.call('HDEL', KEYS[1], i) end end"
	)
	c, node := startWithOneLimited(t, 1)
	client := node.Dial()
	hasRoom := func() bool {
		if node.InfoInt("memory", "allocator_active") >= heapGoal {
			talk.MustDo(t, client, "MEMORY", "PURGE")
		}
		return node.InfoInt("memory", "allocator_active") < heapGoal && node.InfoInt("memory", "used_memory") < 90<<20
	}
	talk.MustDo(t, client, append([]string{"RPUSH", "report"}, slices.Repeat([]string{strings.Repeat("r", 1000)}, 2000)...)...)
	for _, size := range []string{"300", "400", "500", "600", "740", "860", "340", "460"} {
		fields := 0
		for ; hasRoom(); fields += batch {
			talk.MustDo(t, client, "EVAL", fill, "1", size, fmt.Sprint(fields), size)
		}
		for i := 0; i < fields; i += batch {
			talk.MustDo(t, client, "EVAL", thin, "1", size, fmt.Sprint(i))
		}
		talk.MustDo(t, client, "SAVE")
	}
	writes := func() bool {
		v, err := client.Do("SET", "k", "v")
		return err == nil && v.Str == "OK"
	}
	c.Await("the node takes writes", writes)
	var readers []io.Closer
	for range 40 {
		slow := node.Dial()
		testenv.Must(t, slow.SendRaw([]byte(strings.Repeat("LRANGE report 0 -1\r\n", 6))))
		readers = append(readers, slow)
	}
	c.Await("the replies fill the heap", func() bool { return !writes() })
	for _, slow := range readers {
		testenv.Must(t, slow.Close())
	}
	c.Await("the node takes writes again", writes)
}
