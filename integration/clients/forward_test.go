package clients

import (
	"context"
	"strconv"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/redoubtdb/redoubt/integration/internal/pace"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestFollowerWritesForward checks that with follower-writes forward a client needs only one follower. Its writes must
// be applied exactly once across a failover, with the client's retries disabled.
func TestFollowerWritesForward(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{
		Nodes: 3, DefaultTimeouts: true, Flags: []string{"--follower-writes", "forward", "--write-timeout-ms", "20000"},
	})
	f := c.Followers()[0]
	ctx := context.Background()
	rdb := redis.NewClient(&redis.Options{Addr: f.RespAddr, MaxRetries: -1, ReadTimeout: testcluster.AwaitTimeout})
	defer rdb.Close()

	testenv.Must(t, rdb.Set(ctx, "k", "v", 0).Err())
	if got := rdb.Get(ctx, "k").Val(); got != "v" {
		t.Errorf("the follower has %q right after the write", got)
	}
	err := rdb.Watch(ctx, func(tx *redis.Tx) error {
		_, err := tx.TxPipelined(ctx, func(p redis.Pipeliner) error {
			p.Incr(ctx, "n")
			p.Publish(ctx, "ch", "message")
			return nil
		})
		return err
	}, "n")
	if err != nil || rdb.Get(ctx, "n").Val() != "1" {
		t.Errorf("a transaction: %v, n is %q", err, rdb.Get(ctx, "n").Val())
	}
	if got, err := rdb.Eval(ctx, "return redis.call('INCR', KEYS[1])", []string{"n"}).Int(); got != 2 || err != nil {
		t.Errorf("a script: %d, %v", got, err)
	}
	blocked := make(chan []string, 1)
	go func() { blocked <- rdb.BLPop(ctx, 0, "queue").Val() }()
	c.Await("a client waits on the follower", func() bool { return f.Info("clients", "blocked_clients") == "1" })
	c.Do("RPUSH", "queue", "element")
	if got := <-blocked; len(got) != 2 || got[1] != "element" {
		t.Errorf("BLPOP: %q", got)
	}

	var wg sync.WaitGroup
	clients, each := 8, pace.Scaled(300)
	lead := c.Leader()
	var mu sync.Mutex
	seen := map[int64]bool{}
	half := make(chan struct{})
	for range clients {
		wg.Go(func() {
			for range each {
				n, err := rdb.Incr(ctx, "counter").Result()
				mu.Lock()
				if err != nil || seen[n] {
					t.Errorf("INCR: %d, %v", n, err)
				}
				seen[n] = true
				if len(seen) == clients*each/2 {
					close(half)
				}
				mu.Unlock()
			}
		})
	}
	<-half
	lead.Kill9()
	wg.Wait()
	if got := c.Do("GET", "counter").Str; got != strconv.Itoa(clients*each) {
		t.Errorf("counter is %s after %d acknowledged INCRs", got, clients*each)
	}
	lead.Restart()
	c.AwaitVoters(3)
}
