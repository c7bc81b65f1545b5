package clienttest

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

const handoverRest = 2 * time.Millisecond // between two calls, to leave CPU time for the other programs

// TestGoRedisHandOver writes and reads during leadership transfers. It prints READY, and at the end of its input it
// reports the failed calls and duplicated writes.
func TestGoRedisHandOver(t *testing.T) { handOver(t, "go", redis.Options{}) }

// TestOnceHandOver models a client that never retries but checks pooled connections, like Jedis with testOnBorrow.
func TestOnceHandOver(t *testing.T) { handOver(t, "once", redis.Options{MaxRetries: -1}) }

func handOver(t *testing.T, name string, o redis.Options) {
	addrs, way := strings.Split(os.Getenv("REDOUBT_ADDRS"), ","), flag.Arg(0)
	var rdb *redis.Client
	switch way {
	case "sentinel":
		rdb = redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "mymaster", SentinelAddrs: addrs, MaxRetries: o.MaxRetries})
	case "leader":
		rdb = NewClient(addrs, o)
	default:
		o.Addr = addrs[0]
		rdb = redis.NewClient(&o)
	}
	defer rdb.Close()
	ctx, end := context.WithCancel(t.Context())
	var (
		mu           sync.Mutex
		calls, twice int64
		failed       = map[string]int{}
		wg           sync.WaitGroup
		warm         = make(chan struct{})
	)
	attempt := func(call func() (int64, error)) (n int64, ok bool) {
		n, err := call()
		mu.Lock()
		defer mu.Unlock()
		if calls++; calls == 100 {
			close(warm)
		}
		if err != nil {
			failed[err.Error()]++
		}
		return n, err == nil
	}
	for worker := range 4 {
		wg.Go(func() {
			key, last, known := fmt.Sprintf("%s:handover:%s:%d", name, way, worker), int64(0), true
			for ; ctx.Err() == nil; time.Sleep(handoverRest) {
				n, ok := attempt(func() (int64, error) { return rdb.Incr(context.Background(), key).Result() })
				mu.Lock()
				if ok && known {
					twice += n - last - 1
				}
				mu.Unlock()
				last, known = n, ok
				attempt(func() (int64, error) {
					read, err := rdb.Get(context.Background(), key).Int64()
					if err == nil && known && read < last {
						err = errors.New("an old value was read")
					}
					return read, err
				})
			}
		})
	}
	<-warm
	fmt.Println("READY")
	_, _ = io.Copy(io.Discard, os.Stdin)
	end()
	wg.Wait()
	errs := 0
	for _, n := range failed {
		errs += n
	}
	fmt.Printf("%d calls, %d failed, %d carried out twice %v\n", calls, errs, twice, failed)
	if errs > 0 || twice != 0 {
		t.Fail()
	}
}
