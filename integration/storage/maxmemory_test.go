package storage

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const (
	memoryKeyBytes = 1000 // per value
	memoryKeys     = 200
	memoryHot      = 20
	memoryHeadroom = 64 << 10 // headroom above the initial keys
)

func setAll(c *testcluster.Cluster, pairs ...string) {
	for _, n := range c.Nodes {
		n.Do(append([]string{"CONFIG", "SET"}, pairs...)...)
	}
}

// fillKeys sets n keys with increasing TTLs, ten per command.
func fillKeys(t *testing.T, c *testcluster.Cluster, name string, n, firstSeconds int) {
	t.Helper()
	const set = "for i = ARGV[1], ARGV[1] + 9 do redis.call('SET', KEYS[1] .. i, ARGV[2], 'EX', ARGV[3] + i) end"
	for i := 0; i < n; i += 10 {
		if v := c.Do("EVAL", set, "1", name, fmt.Sprint(i), strings.Repeat("v", memoryKeyBytes), fmt.Sprint(firstSeconds)); v.IsError() {
			t.Fatal(v.Str)
		}
	}
}

func keyNames(name string, n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprint(name, i))
	}
	return names
}

// TestMaxMemory exceeds maxmemory under each policy, with a change of leader midway. All nodes must evict the same
// keys, keep the hot ones and respect the limit.
func TestMaxMemory(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	policies := []string{
		"allkeys-lru", "volatile-ttl", "volatile-lru", "allkeys-lfu", "volatile-lfu", "allkeys-random", "volatile-random",
	}
	for _, policy := range testenv.Size(policies[:2], policies) {
		// A small sample may by chance have only keys that are in use.
		setAll(c, "maxmemory", "0", "maxmemory-policy", policy, "maxmemory-samples", "64")
		c.Do("FLUSHALL")
		lead := c.Leader()
		c.Do("SET", "forever", "v")
		fillKeys(t, c, "hot", memoryHot, 100_000)
		fillKeys(t, c, "old", memoryKeys, 10_000)
		if strings.HasSuffix(policy, "lru") {
			c.Await("the keys are idle", func() bool { return lead.Do("OBJECT", "IDLETIME", "old199").Int >= 2 })
		}
		for range 10 {
			lead.Do(append([]string{"MGET"}, keyNames("hot", memoryHot)...)...)
		}
		limit := lead.InfoInt("memory", "used_memory") + memoryHeadroom
		setAll(c, "maxmemory", fmt.Sprint(limit))
		before := lead.InfoInt("stats", "evicted_keys")

		fillKeys(t, c, "new", memoryKeys, 20_000)
		c.Await("the limit holds", func() bool { return lead.InfoInt("memory", "used_memory") <= limit })
		if evicted := lead.InfoInt("stats", "evicted_keys") - before; evicted < memoryKeys/2 {
			t.Errorf("%s: %d keys were evicted", policy, evicted)
		}
		hot := lead.Do(append([]string{"EXISTS"}, keyNames("hot", memoryHot)...)...).Int
		if !strings.HasSuffix(policy, "random") && hot < memoryHot {
			t.Errorf("%s: %d of %d keys in use are left", policy, hot, memoryHot)
		}
		c.CheckDigests()

		next := c.Followers()[0]
		operator.MustCluster(t, lead, "transfer-leader", "--to", next.ID)
		c.Await("the next one leads", func() bool { return c.Leader() == next })
		fillKeys(t, c, "later", memoryKeys, 30_000)
		c.Await("the limit holds on the next leader", func() bool { return next.InfoInt("memory", "used_memory") <= limit })
		if strings.HasPrefix(policy, "volatile") && c.Do("GET", "forever").Str != "v" {
			t.Errorf("%s: a key without a deadline was evicted", policy)
		}
		c.CheckDigests()
	}
}

// TestNoEviction checks that writes get Redis's OOM error at the limit, and succeed again once memory is freed.
func TestNoEviction(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, Flags: []string{"--maxmemory", "1mb"}})
	const oom = "OOM command not allowed when used memory > 'maxmemory'."
	conn, full := c.Leader().Dial(), 0
	for ; full < 1000; full++ {
		v, err := conn.Do("SET", fmt.Sprint("k", full), strings.Repeat("v", 10_000))
		if err != nil || v.IsError() {
			if v.Str != oom {
				t.Fatalf("refused with %q, %v", v.Str, err)
			}
			break
		}
	}
	if full < 20 || full > 60 { // an empty server already uses half of the limit
		t.Errorf("refused after %d keys of 10,000 bytes", full)
	}
	for _, step := range [][2]string{
		{"GET none", ""}, {"MULTI", "OK"}, {"STRLEN k0", "QUEUED"}, {"EXEC", "[10000]"},
		{"MULTI", "OK"}, {"SET k0 v", oom}, {"EXEC", "EXECABORT Transaction discarded because of previous errors."},
		{"DEL k0 k1", "2"}, {"SET k0 v", "OK"}, {"MULTI", "OK"}, {"SET k1 v", "QUEUED"}, {"EXEC", "[OK]"},
	} {
		v, err := conn.Do(strings.Fields(step[0])...)
		got := v.Text()
		if len(v.Elems) > 0 {
			got = fmt.Sprint(v.Strings())
		}
		if err != nil || got != step[1] {
			t.Errorf("%s: %q, %v; want %q", step[0], got, err, step[1])
		}
	}
	c.CheckDigests()
}
