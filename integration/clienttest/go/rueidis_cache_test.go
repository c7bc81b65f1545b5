//go:build rueidis

package clienttest

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/rueidis"
)

const staleMax = 20 * time.Second // far above what an invalidation takes

// rueidisCache is an application that reads through the cache of rueidis.
type rueidisCache struct {
	cached, writer rueidis.Client
	hits           atomic.Int64
}

// TestRueidisCache runs behind the proxy. Each line of the input names a phase that has ended, after which the test checks
// the cache and prints READY.
func TestRueidisCache(t *testing.T) {
	o := rueidis.ClientOption{InitAddress: []string{os.Getenv("REDOUBT_ADDRS")}}
	c := &rueidisCache{cached: ok[rueidis.Client](t)(rueidis.NewClient(o)), writer: ok[rueidis.Client](t)(rueidis.NewClient(o))}
	defer c.cached.Close()
	defer c.writer.Close()
	tags := []string{"{a}", "{b}", "{c}", "{d}"} // Of two shards, the first has b and c.
	var ended atomic.Bool
	var busy sync.WaitGroup
	for _, tag := range tags {
		busy.Go(func() {
			for round := 0; !ended.Load() && !t.Failed(); round++ {
				if err := c.replace([]rueidis.Client{c.cached, c.writer}[round%2], tag+"rueidis:busy"); err != nil {
					t.Error(err)
				}
				time.Sleep(handoverRest)
			}
		})
	}
	for phases := bufio.NewScanner(os.Stdin); !t.Failed() && phases.Scan(); fmt.Println("READY") {
		fmt.Println("checking after", phases.Text())
		for _, tag := range tags {
			if err := c.replace(c.writer, tag+"rueidis:resting"); err != nil {
				t.Error(err)
			}
		}
	}
	ended.Store(true)
	busy.Wait()
	fmt.Println(c.hits.Load(), "hits")
	if c.hits.Load() == 0 {
		t.Error("the cache was not used")
	}
}

func (c *rueidisCache) get(key string) (int64, error) {
	reply := c.cached.DoCache(context.Background(), c.cached.B().Get().Key(key).Cache(), time.Hour)
	if reply.IsCacheHit() {
		c.hits.Add(1)
	}
	if rueidis.IsRedisNil(reply.Error()) {
		return 0, nil
	}
	return reply.AsInt64()
}

// replace increments a key, and waits until the cache has the new value.
func (c *rueidisCache) replace(client rueidis.Client, key string) error {
	before, err := c.get(key)
	if err != nil {
		return fmt.Errorf("GET %s: %w", key, err)
	}
	after, err := client.Do(context.Background(), client.B().Incr().Key(key).Build()).AsInt64()
	if err != nil {
		return fmt.Errorf("INCR %s: %w", key, err)
	}
	if after != before+1 {
		return fmt.Errorf("%s went from %d to %d, so it was stale or its write has run twice", key, before, after)
	}
	for end := time.Now().Add(staleMax); time.Now().Before(end); time.Sleep(time.Millisecond) {
		switch got, err := c.get(key); {
		case err != nil:
			return fmt.Errorf("GET %s: %w", key, err)
		case got == after:
			return nil
		}
	}
	return fmt.Errorf("%s stays stale", key)
}
