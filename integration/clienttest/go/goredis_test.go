package clienttest

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// TestGoRedis exercises the commonly used features of go-redis in RESP2 and RESP3.
func TestGoRedis(t *testing.T) {
	for _, protocol := range []int{2, 3} {
		t.Run(fmt.Sprintf("RESP%d", protocol), func(t *testing.T) {
			o := redis.Options{Protocol: protocol}
			prefix := fmt.Sprintf("go-redis:%d:", protocol)
			t.Run("Pipeline", func(t *testing.T) { pipeline(t, o, prefix) })
			t.Run("Watch", func(t *testing.T) { watch(t, o, prefix) })
			t.Run("Script", func(t *testing.T) { script(t, o, prefix) })
			t.Run("PubSub", func(t *testing.T) { pubSub(t, o, prefix) })
			t.Run("BlockingPop", func(t *testing.T) { blockingPop(t, o, prefix) })
			t.Run("StreamGroup", func(t *testing.T) { streamGroup(t, o, prefix) })
			t.Run("Scan", func(t *testing.T) { scan(t, o, prefix) })
		})
	}
}

func pipeline(t *testing.T, o redis.Options, prefix string) {
	ctx, rdb := connect(t, o)
	var hash *redis.MapStringStringCmd
	var ranked *redis.ZSliceCmd
	var missing *redis.StringCmd
	_, err := rdb.Pipelined(ctx, func(p redis.Pipeliner) error {
		p.HSet(ctx, prefix+"hash", "a", 1, "b", "two")
		p.ZAdd(ctx, prefix+"board", redis.Z{Score: 1.5, Member: "x"}, redis.Z{Score: -2, Member: "y"})
		hash, ranked = p.HGetAll(ctx, prefix+"hash"), p.ZRangeWithScores(ctx, prefix+"board", 0, -1)
		missing = p.Get(ctx, prefix+"missing")
		return nil
	})
	if !errors.Is(err, redis.Nil) || !errors.Is(missing.Err(), redis.Nil) {
		t.Errorf("the pipeline's error is %v, the missing key's %v", err, missing.Err())
	}
	if want := map[string]string{"a": "1", "b": "two"}; !reflect.DeepEqual(hash.Val(), want) {
		t.Errorf("HGETALL: %v", hash.Val())
	}
	if want := []redis.Z{{Score: -2, Member: "y"}, {Score: 1.5, Member: "x"}}; !slices.Equal(ranked.Val(), want) {
		t.Errorf("ZRANGE: %v", ranked.Val())
	}
}

// watch increments a counter from several clients with optimistic locking, retrying on conflicts.
func watch(t *testing.T, o redis.Options, prefix string) {
	const clients, each = 4, 10
	ctx, rdb := connect(t, o)
	key := prefix + "counter"
	add := func(tx *redis.Tx) error {
		n, err := tx.Get(ctx, key).Int()
		if err != nil && !errors.Is(err, redis.Nil) {
			return err
		}
		_, err = tx.TxPipelined(ctx, func(p redis.Pipeliner) error {
			p.Set(ctx, key, n+1, 0)
			return nil
		})
		return err
	}
	var wg sync.WaitGroup
	for range clients {
		wg.Go(func() {
			for done := 0; done < each; {
				switch err := rdb.Watch(ctx, add, key); {
				case err == nil:
					done++
				case !errors.Is(err, redis.TxFailedErr):
					t.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
	if n := ok[int](t)(rdb.Get(ctx, key).Int()); n != clients*each {
		t.Errorf("the counter is %d", n)
	}
}

func script(t *testing.T, o redis.Options, prefix string) {
	ctx, rdb := connect(t, o)
	s := redis.NewScript(`-- ` + prefix + `
		local sum = 0
		for _, v in ipairs(ARGV) do sum = sum + redis.call('INCRBY', KEYS[1], v) end
		return {sum, redis.call('GET', KEYS[1]), {ok = 'FINE'}, false}`)
	if ok[[]bool](t)(s.Exists(ctx, rdb).Result())[0] {
		t.Error("the script is there before it was run")
	}
	for i, want := range []any{[]any{int64(1 + 3), "3", "FINE", nil}, []any{int64(4 + 6), "6", "FINE", nil}} {
		// The first call by EVALSHA is answered NOSCRIPT, and the library sends the text.
		if got := ok[any](t)(s.Run(ctx, rdb, []string{prefix + "sum"}, 1, 2).Result()); !reflect.DeepEqual(got, want) {
			t.Errorf("run %d returned %v", i, got)
		}
	}
	if got := ok[any](t)(s.EvalSha(ctx, rdb, []string{prefix + "sum"}).Result()); !reflect.DeepEqual(got, []any{int64(0), "6", "FINE", nil}) {
		t.Errorf("EVALSHA returned %v", got)
	}
}

func pubSub(t *testing.T, o redis.Options, prefix string) {
	ctx, rdb := connect(t, o)
	sub := rdb.PSubscribe(ctx, prefix+"news.*")
	defer sub.Close()
	ok[any](t)(sub.Receive(ctx)) // the confirmation
	for i := range 3 {
		if n := ok[int64](t)(rdb.Publish(ctx, prefix+"news."+strconv.Itoa(i), i).Result()); n != 1 {
			t.Errorf("%d clients got message %d", n, i)
		}
	}
	for i := range 3 {
		m := ok[*redis.Message](t)(sub.ReceiveMessage(ctx))
		if m.Pattern != prefix+"news.*" || m.Channel != prefix+"news."+strconv.Itoa(i) || m.Payload != strconv.Itoa(i) {
			t.Errorf("message %d: %v", i, m)
		}
	}
}

func blockingPop(t *testing.T, o redis.Options, prefix string) {
	ctx, rdb := connect(t, o)
	if _, err := rdb.BLPop(ctx, time.Second, prefix+"empty").Result(); !errors.Is(err, redis.Nil) {
		t.Errorf("BLPOP of nothing: %v", err)
	}
	popped := make(chan []string, 1)
	go func() {
		v, err := rdb.BLPop(ctx, 0, prefix+"first", prefix+"second").Result()
		if err != nil {
			t.Error(err)
		}
		popped <- v
	}()
	ok[int64](t)(rdb.RPush(ctx, prefix+"second", "job").Result())
	if v := <-popped; !slices.Equal(v, []string{prefix + "second", "job"}) {
		t.Errorf("BLPOP: %v", v)
	}
}

// streamGroup has one consumer read entries and acknowledge some, and another claim the rest.
func streamGroup(t *testing.T, o redis.Options, prefix string) {
	ctx, rdb := connect(t, o)
	stream, group := prefix+"events", "workers"
	ok[string](t)(rdb.XGroupCreateMkStream(ctx, stream, group, "$").Result())
	var ids []string
	for i := range 4 {
		ids = append(ids, ok[string](t)(rdb.XAdd(ctx, &redis.XAddArgs{Stream: stream, Values: []any{"n", i}}).Result()))
	}
	read := ok[[]redis.XStream](t)(rdb.XReadGroup(ctx, &redis.XReadGroupArgs{
		Group: group, Consumer: "one", Streams: []string{stream, ">"}, Count: 3, Block: time.Second,
	}).Result())
	if len(read) != 1 || len(read[0].Messages) != 3 || read[0].Messages[2].Values["n"] != "2" {
		t.Fatalf("XREADGROUP: %v", read)
	}
	ok[int64](t)(rdb.XAck(ctx, stream, group, ids[0], ids[2]).Result())
	taken, _, err := rdb.XAutoClaim(ctx, &redis.XAutoClaimArgs{Stream: stream, Group: group, Consumer: "two", Start: "0"}).Result()
	if err != nil || len(taken) != 1 || taken[0].ID != ids[1] {
		t.Errorf("XAUTOCLAIM: %v %v", taken, err)
	}
	pending := ok[*redis.XPending](t)(rdb.XPending(ctx, stream, group).Result())
	if want := (&redis.XPending{Count: 1, Lower: ids[1], Higher: ids[1], Consumers: map[string]int64{"two": 1}}); !reflect.DeepEqual(pending, want) {
		t.Errorf("XPENDING: %v", pending)
	}
	groups := ok[[]redis.XInfoGroup](t)(rdb.XInfoGroups(ctx, stream).Result())
	if len(groups) != 1 || groups[0].Lag != 1 || groups[0].EntriesRead != 3 || groups[0].LastDeliveredID != ids[2] {
		t.Errorf("XINFO GROUPS: %+v", groups)
	}
}

func scan(t *testing.T, o redis.Options, prefix string) {
	ctx, rdb := connect(t, o)
	const keys = 500
	_, err := rdb.Pipelined(ctx, func(p redis.Pipeliner) error {
		for i := range keys {
			p.Set(ctx, fmt.Sprintf("%sscan:%d", prefix, i), i, time.Hour)
			p.SAdd(ctx, prefix+"members", i)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for name, it := range map[string]*redis.ScanIterator{
		"SCAN":  rdb.ScanType(ctx, 0, prefix+"scan:*", 50, "string").Iterator(),
		"SSCAN": rdb.SScan(ctx, prefix+"members", 0, "", 50).Iterator(),
	} {
		seen := make(map[string]bool)
		for key := range it.Vals(ctx) {
			seen[key] = true
		}
		if it.Err() != nil || len(seen) != keys {
			t.Errorf("%s found %d keys, %v", name, len(seen), it.Err())
		}
	}
}
