package clienttest

import (
	"context"
	"errors"
	"math"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// TestGoRedisOnShards adds each number to sets on three shards by a pipeline, a transaction and a script, and then
// publishes it until both of its subscribers have it.
func TestGoRedisOnShards(t *testing.T) {
	_, addrs, _ := followed(t)
	ctx := t.Context() // Its many phases may take longer than testTimeout.
	rdb := redis.NewClusterClient(&redis.ClusterOptions{Addrs: addrs, ClusterStateReloadInterval: time.Second})
	defer rdb.Close()
	const channel = "{a}go-redis"
	var heard, heardOnShard atomic.Value
	go listen(ctx, &heard, func() *redis.PubSub { return rdb.Subscribe(ctx, channel) })
	go listen(ctx, &heardOnShard, func() *redis.PubSub { return rdb.SSubscribe(ctx, channel) })

	keys := []string{"{a}go:1", "{b}go:2", "{b}go:3", "{b}go:4", "{c}go:5"}
	script := redis.NewScript(`return redis.call('SADD', KEYS[1], ARGV[1])`)
	add := func(number int64) error {
		n := strconv.FormatInt(number, 10)
		addTo := func(p redis.Pipeliner, keys []string) error {
			for _, key := range keys {
				p.SAdd(ctx, key, n)
			}
			_, err := p.Exec(ctx)
			return err
		}
		err := errors.Join(addTo(rdb.Pipeline(), keys[:2]), addTo(rdb.TxPipeline(), keys[2:4]), script.Run(ctx, rdb, keys[4:], n).Err())
		for ; err == nil && (heard.Load() != n || heardOnShard.Load() != n); time.Sleep(followRest) {
			err = errors.Join(rdb.Publish(ctx, channel, n).Err(), rdb.SPublish(ctx, channel, n).Err())
		}
		return err
	}
	follow(ctx, t, add, func() (int64, error) {
		fewest := int64(math.MaxInt64)
		for _, key := range keys {
			fewest = min(fewest, ok[int64](t)(rdb.SCard(ctx, key).Result()))
		}
		return fewest, nil
	})
}

// listen stores the latest message. go-redis leaves it to the application to subscribe again when a slot has moved.
func listen(ctx context.Context, latest *atomic.Value, subscribe func() *redis.PubSub) {
	for ; ctx.Err() == nil; time.Sleep(followRest) {
		sub := subscribe()
		for {
			got, err := sub.Receive(ctx)
			if change, is := got.(*redis.Subscription); err != nil || is && change.Kind == "sunsubscribe" {
				break
			}
			if m, is := got.(*redis.Message); is {
				latest.Store(m.Payload)
			}
		}
		_ = sub.Close()
	}
}
