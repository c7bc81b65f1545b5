package clienttest

import (
	"bufio"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
)

// failoverGoal is the number of operations that must succeed before the leader is killed, and again afterwards.
const failoverGoal = 100

// failover counts successful operations. The parent test waits for READY, kills the leader and closes standard input.
type failover struct {
	count, end atomic.Int64 // end is 0 until the leader was killed
}

func startFailover() *failover {
	f := new(failover)
	go func() {
		_, _ = bufio.NewReader(os.Stdin).ReadString('\n') // EOF is a signal too
		f.end.Store(f.count.Load() + failoverGoal)
	}()
	return f
}

func (f *failover) succeeded() {
	if f.count.Add(1) == failoverGoal {
		fmt.Println("READY")
	}
}

func (f *failover) goesOn() bool {
	end := f.end.Load()
	return end == 0 || f.count.Load() < end
}

// TestGoRedisFailover disables retries, so that a failed INCR is applied at most once. By default go-redis resends the
// commands that were in flight when a connection broke.
func TestGoRedisFailover(t *testing.T) {
	ctx, rdb := connect(t, redis.Options{MaxRetries: -1})
	f := startFailover()
	failed := int64(0)
	for f.goesOn() && ctx.Err() == nil {
		if rdb.Incr(ctx, "go-redis:failover").Err() != nil {
			failed++
			continue
		}
		f.succeeded()
		time.Sleep(time.Millisecond) // leave CPU time for the other programs
	}
	acknowledged := f.count.Load()
	counted := ok[int64](t)(rdb.Get(ctx, "go-redis:failover").Int64())
	if counted < acknowledged || counted > acknowledged+failed {
		t.Errorf("the counter is %d: %d were acknowledged, %d failed", counted, acknowledged, failed)
	}
}

// TestRedsyncFailover has several clients compete for a lock during a failover. No client may acquire it while another
// one's lease is valid.
func TestRedsyncFailover(t *testing.T) {
	const owners = 3
	ctx, rdb := connect(t, redis.Options{})
	locks := redsync.New(goredis.NewPool(rdb))
	f := startFailover()
	var held heldUntil
	var wg sync.WaitGroup
	for range owners {
		wg.Go(func() {
			for f.goesOn() && ctx.Err() == nil {
				// If the unlock is lost, the lock expires.
				m := locks.NewMutex("redsync:failover", redsync.WithExpiry(2*time.Second), redsync.WithRetryDelay(10*time.Millisecond))
				if m.LockContext(ctx) != nil {
					continue // the node is dead or the lock is contended
				}
				if early := held.take(m.Until()); early > 0 {
					t.Errorf("a second owner came %s before the first one's time ended", early)
				}
				time.Sleep(time.Millisecond) // the critical section
				held.release(m.Until())
				_, _ = m.UnlockContext(ctx) // on error the lock expires
				f.succeeded()
			}
		})
	}
	wg.Wait()
	if ctx.Err() != nil {
		t.Errorf("after %d turns nobody got the lock", f.count.Load())
	}
}

// heldUntil records when the current owner's lease ends.
type heldUntil struct {
	mu    sync.Mutex
	until time.Time
}

// take records a new lease and returns the time that was left of the previous one.
func (h *heldUntil) take(until time.Time) time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	left := time.Duration(0)
	if now := time.Now(); now.Before(until) {
		left = h.until.Sub(now)
	}
	h.until = until
	return left
}

// release clears the lease that ends at the given time.
func (h *heldUntil) release(until time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.until.Equal(until) {
		h.until = time.Time{}
	}
}
