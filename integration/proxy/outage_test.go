package main

import (
	"strconv"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// go-redis sends a whole pipeline again if its first command gets CLUSTERDOWN. In slot order, the later commands have run
// at the other shard by then.
func TestGoRedisRepeatsNoWriteWhileAShardIsDown(t *testing.T) {
	s := startShards(t, 2)
	p := s.All[0].StartProxy("--pipeline-order", "slot", "--timeout", "1s")
	rdb := redis.NewClient(&redis.Options{Addr: p.Addr})
	defer rdb.Close()
	ctx, observer := t.Context(), dial(t, p.Addr)
	testenv.Must(t, rdb.Set(ctx, "a", 0, 0).Err())
	down := s.All[1].Nodes[0]
	down.Kill9()
	for i, first := range [][]any{{"GET", "a"}, {"INCR", "a"}} {
		pipeline := rdb.Pipeline()
		refused, write := pipeline.Do(ctx, first...), pipeline.Incr(ctx, "b")
		_, _ = pipeline.Exec(ctx) // Each command has its own error.
		if err := refused.Err(); err == nil || !strings.HasPrefix(err.Error(), "NOTAPPLIED ") {
			t.Errorf("%v gets %v", first, err)
		}
		testenv.Must(t, write.Err())
		observer.expect("GET b", strconv.Itoa(i+1))
	}
	down.Restart()
	testcluster.Await(t, "the shard serves again", func() bool { return rdb.Get(ctx, "a").Err() == nil })
	observer.expect("GET a", "0")
}

// ioredis takes for granted that SELECT succeeds, and goes on with the commands behind it.
func TestSelectInAnOutage(t *testing.T) {
	c := startCluster(t, testcluster.Options{Nodes: 1})
	p := c.StartProxy("--timeout", "1s")
	right, wrong := dial(t, p.Addr), dial(t, p.Addr)
	right.expect("SET k 0", "OK")
	wrong.expect("PING", "PONG")
	c.Nodes[0].Kill9()
	right.send("SELECT 3")
	wrong.send("SELECT 99") // The node has 16 databases.
	right.next("OK")
	wrong.next("OK")
	c.Nodes[0].Restart()
	p.AwaitNodes(1)
	right.expect("SET k 3", "OK")
	_ = wrong.Send("SET", "k", "99") // The connection may have ended already.
	if v, err := wrong.Receive(); err == nil {
		t.Errorf("the write behind a refused SELECT gets %q", flat(v))
	}
	dial(t, p.Addr).expect("GET k; SELECT 3; GET k", "0; OK; 3")
}
