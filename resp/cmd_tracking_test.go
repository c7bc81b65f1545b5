package resp_test

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// expectNext waits for a message and compares it.
func expectNext(t *testing.T, c *respclient.Conn, want string) {
	t.Helper()
	c.Timeout = testTimeout
	v, err := c.Receive()
	if err != nil {
		t.Fatalf("%v, want %s", err, want)
	}
	if got := flat(v); got != want {
		t.Errorf("heard %q, want %q", got, want)
	}
}

// flat prints a value and its elements in one line.
func flat(v respclient.Value) string {
	if v.IsNull() {
		return "nil"
	}
	if v.Kind == respclient.Int {
		return strconv.FormatInt(v.Int, 10)
	}
	if v.Elems == nil {
		return v.Str
	}
	var parts []string
	for _, e := range v.Elems {
		parts = append(parts, flat(e))
	}
	return strings.Join(parts, " ")
}

// expectNoPush checks that a RESP3 client has received no push.
func expectNoPush(t *testing.T, c *respclient.Conn) {
	t.Helper()
	expect(t, c, "PONG", "PING")
	if pushed := c.Pushes(); len(pushed) > 0 {
		t.Errorf("heard %q", flat(pushed[0]))
	}
}

func TestTrackingRedirected(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *resptest.Server) {
		to, c, w := s.Dial(t), s.Dial(t), s.Dial(t)
		id := text(t, to, "CLIENT", "ID")
		expect(t, c, "-ERR A client can only redirect to a single other client", "CLIENT", "TRACKING", "ON", "REDIRECT", id, "REDIRECT", id)
		expect(t, c, "OK", "CLIENT", "TRACKING", "ON", "REDIRECT", id)
		expect(t, c, id, "CLIENT", "GETREDIR")
		// In RESP2 it must be a subscriber.
		text(t, c, "GET", "k")
		text(t, w, "SET", "k", "1")
		expect(t, to, "PONG", "PING")
		subscribe(t, to, "SUBSCRIBE", "__redis__:invalidate")
		text(t, c, "GET", "k")
		text(t, w, "SET", "k", "2")
		expectNext(t, to, "message __redis__:invalidate k")
		text(t, w, "FLUSHALL")
		expectNext(t, to, "message __redis__:invalidate nil")
		if f := fields(text(t, c, "CLIENT", "INFO")); f["flags"] != "t" || f["redir"] != id {
			t.Errorf("%v", f)
		}
		text(t, to, "RESET")
		text(t, to, "HELLO", "3")
		text(t, c, "GET", "k")
		text(t, w, "SET", "k", "3")
		expectNext(t, to, "invalidate k")
		// BCAST as well.
		expect(t, c, "OK", "CLIENT", "TRACKING", "OFF")
		expect(t, c, "OK", "CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "k", "REDIRECT", id)
		text(t, w, "MSET", "k2", "1", "k1", "1", "a", "1")
		expectNext(t, to, "invalidate k1 k2")
		// The REDIRECT target disconnects.
		text(t, c, "HELLO", "3")
		expectNoPush(t, c)
		_ = to.Close()
		testenv.Eventually(t, "the connection is gone", func() bool { return text(t, w, "CLIENT", "LIST", "ID", id) == "" })
		for range 2 {
			text(t, w, "SET", "k", "4")
			expectNext(t, c, "tracking-redir-broken "+id)
		}
		if f := fields(text(t, c, "CLIENT", "INFO")); f["flags"] != "tRB" || f["redir"] != id {
			t.Errorf("%v", f)
		}
		v, _ := c.Do("CLIENT", "TRACKINGINFO")
		if got := flat(v); got != "flags on bcast broken_redirect redirect "+id+" prefixes k" {
			t.Errorf("%q", got)
		}
		expect(t, c, "OK", "CLIENT", "TRACKING", "ON", "BCAST")
		text(t, w, "SET", "k", "5")
		for _, want := range []string{"invalidate k", "invalidate k"} { // by two prefixes
			expectNext(t, c, want)
		}
	})
}

// tracked reads the tracking fields of INFO.
func tracked(t *testing.T, c *respclient.Conn) string {
	t.Helper()
	var out []string
	for line := range strings.SplitSeq(text(t, c, "INFO", "clients", "stats"), "\r\n") {
		if name, n, ok := strings.Cut(line, ":"); ok && strings.HasPrefix(name, "tracking_") {
			out = append(out, n)
		}
	}
	return strings.Join(out, " ")
}

func TestTrackingTable(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *resptest.Server) {
		a, b, w := s.Dial(t), s.Dial(t), s.Dial(t)
		for _, c := range []*respclient.Conn{a, b} {
			text(t, c, "HELLO", "3")
			expect(t, c, "OK", "CLIENT", "TRACKING", "ON")
			text(t, c, "MGET", "1", "2", "3", "4", "5")
		}
		text(t, b, "GET", "6")
		for _, step := range []struct{ do, want string }{
			{"PING", "2 6 11 0"},
			{"SET 1 x", "2 5 9 0"},
			{"DEL 2", "2 5 9 0"},
			{"CLIENT NO-EVICT off", "2 5 9 0"},
		} {
			text(t, w, strings.Fields(step.do)...)
			if got := tracked(t, w); got != step.want {
				t.Errorf("after %s: %s, want %s", step.do, got, step.want)
			}
		}
		expectNext(t, a, "invalidate 1")
		expectNext(t, b, "invalidate 1")
		// Reads past the limit evict.
		text(t, w, "CONFIG", "SET", "tracking-table-max-keys", "2")
		if got := tracked(t, w); !strings.HasPrefix(got, "2 2 ") {
			t.Errorf("%s", got)
		}
		text(t, w, "CONFIG", "SET", "tracking-table-max-keys", "1000000")
		for range 5 {
			text(t, a, "GET", "1")
		}
		text(t, a, "CLIENT", "TRACKING", "OFF")
		text(t, b, "RESET")
		if got := tracked(t, w); got != "0 0 0 0" {
			t.Errorf("nobody tracks: %s", got)
		}
		// Closing a connection ends its tracking.
		text(t, a, "CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "a", "PREFIX", "b")
		text(t, b, "CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "a")
		if got := tracked(t, w); got != "2 0 0 2" {
			t.Errorf("%s", got)
		}
		_ = a.Close()
		testenv.Eventually(t, "the prefix is gone", func() bool { return tracked(t, w) == "1 0 0 1" })
	})
}

// Every key that is evicted from the tracking table is invalidated.
func TestTrackingEviction(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *resptest.Server) {
		c, w := s.Dial(t), s.Dial(t)
		text(t, c, "HELLO", "3")
		text(t, c, "CLIENT", "TRACKING", "ON")
		held := map[string]bool{}
		for n := range 100 {
			key := fmt.Sprint("k", n)
			text(t, c, "GET", key)
			held[key] = true
		}
		text(t, c, "PING")
		for _, p := range c.Pushes() {
			delete(held, p.Elems[1].Elems[0].Str)
		}
		if len(held) != 10 || tracked(t, w) != "1 10 10 0" {
			t.Errorf("%d held, %s", len(held), tracked(t, w))
		}
		for key := range held {
			text(t, w, "SET", key, "1")
			expectNext(t, c, "invalidate "+key)
		}
	}, "tracking-table-max-keys 10")
}

func TestTrackingPrefixLimits(t *testing.T) {
	c := resptest.Start(t).Dial(t)
	args := []string{"CLIENT", "TRACKING", "ON", "BCAST"}
	for n := range 1024 {
		args = append(args, "PREFIX", fmt.Sprintf("%04d", n))
	}
	expect(t, c, "OK", args...)
	const tooMany = "-ERR a connection may have at most 1024 prefixes with 1048576 bytes in total"
	expect(t, c, tooMany, "CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "x")
	expect(t, c, "OK", "CLIENT", "TRACKING", "OFF")
	expect(t, c, tooMany, "CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", strings.Repeat("x", 1<<20+1))
	expect(t, c, "OK", "CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", strings.Repeat("x", 1<<20))
}

// Unlike Redis, the server invalidates after SWAPDB, after another client overwrites a NOLOOP client's write, and after
// a transaction that turns tracking on.
func TestTrackingBeyondRedis(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *resptest.Server) {
		c, w := s.Dial(t), s.Dial(t)
		text(t, c, "HELLO", "3")
		for _, step := range []string{"MULTI", "GET k", "CLIENT TRACKING ON NOLOOP", "EXEC"} {
			text(t, c, strings.Fields(step)...)
		}
		expectNext(t, c, "invalidate nil")
		text(t, c, "GET", "k")
		text(t, w, "SWAPDB", "0", "1")
		expectNext(t, c, "invalidate nil")
		text(t, c, "GET", "k")
		text(t, c, "SET", "k", "1")
		expectNoPush(t, c)
		text(t, w, "SET", "k", "2")
		expectNext(t, c, "invalidate k")
	})
}

// A blocked client gets invalidations, and the replies to its earlier commands.
func TestTrackingWhileBlocked(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *resptest.Server) {
		w := s.Dial(t)
		for _, blocking := range []string{"BLPOP list 0", "XREAD BLOCK 0 STREAMS stream $", "WAIT 1 0"} {
			c := s.Dial(t)
			text(t, c, "HELLO", "3")
			text(t, c, "CLIENT", "TRACKING", "ON")
			text(t, c, "GET", "k")
			id := text(t, c, "CLIENT", "ID")
			sendRaw(t, c, "PING one\r\n"+blocking+"\r\nPING two\r\n")
			expectNext(t, c, "one")
			text(t, w, "SET", "k", "v")
			expectNext(t, c, "invalidate k")
			testenv.Eventually(t, "it is unblocked", func() bool { return text(t, w, "CLIENT", "UNBLOCK", id) == "1" })
			c.Timeout = testTimeout
			if _, err := c.Receive(); err != nil {
				t.Fatal(err)
			}
			expectNext(t, c, "two")
		}
	})
}

// The invalidation that a client's own BLMOVE causes follows its reply.
func TestTrackingOfOwnMove(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *resptest.Server) {
		c, w := s.Dial(t), s.Dial(t)
		text(t, c, "HELLO", "3")
		text(t, c, "CLIENT", "TRACKING", "ON")
		for range 50 {
			text(t, c, "LRANGE", "to", "0", "-1")
			sendRaw(t, c, "BLMOVE from to LEFT LEFT 0\r\n")
			testenv.Eventually(t, "it waits", func() bool { return s.Backend.Blocked() == 1 })
			text(t, w, "RPUSH", "from", "element")
			expectNext(t, c, "element")
			expectNext(t, c, "invalidate to")
			// The same holds for a BLMOVE that need not wait.
			text(t, c, "LLEN", "to")
			text(t, w, "RPUSH", "from", "ready")
			sendRaw(t, c, "BLMOVE from to LEFT LEFT 0\r\n")
			expectNext(t, c, "ready")
			expectNext(t, c, "invalidate to")
		}
	})
}

// cache is a client-side cache. It stores each reply and drops it on invalidation.
type cache struct {
	conn   *respclient.Conn
	values map[string]int
	errs   func(format string, args ...any)
	asked  []string // keys of the outstanding requests
}

// take processes input until no request is outstanding.
func (k *cache) take() {
	for len(k.asked) > 0 {
		v, err := k.conn.Receive()
		if err != nil {
			k.errs("%v", err)
			return
		}
		if v.Kind == respclient.Push {
			k.invalidate(v)
			continue
		}
		if v.Kind == respclient.Bulk {
			k.values[k.asked[0]], _ = strconv.Atoi(v.Str)
		}
		k.asked = k.asked[1:]
	}
}

func (k *cache) invalidate(v respclient.Value) {
	if v.Elems[1].IsNull() {
		clear(k.values)
	}
	for _, key := range v.Elems[1].Elems {
		delete(k.values, key.Str)
	}
}

// Under concurrent writes, a cache never holds a value that was overwritten before its last round trip.
func TestNoStaleCache(t *testing.T) {
	const keys, readers, writers = 8, 4, 2
	rounds := testenv.Size[int64](80, 400)
	inBothModes(t, func(t *testing.T, s *resptest.Server) {
		var written [keys]atomic.Int64 // acknowledged; each key has one writer, and grows
		var all, writing sync.WaitGroup
		for n := range writers {
			c := s.Dial(t)
			writing.Go(func() {
				rnd := rand.New(rand.NewPCG(uint64(n), 1))
				for v := int64(1); v <= rounds; v++ {
					key := rnd.IntN(keys/writers)*writers + n
					var err error
					switch rnd.IntN(4) {
					case 0:
						_, err = c.Do("MULTI")
						_, _ = c.Do("GET", fmt.Sprint(key))
						_, _ = c.Do("SET", fmt.Sprint(key), fmt.Sprint(v))
						_, _ = c.Do("EXEC")
					default:
						_, err = c.Do("SET", fmt.Sprint(key), fmt.Sprint(v))
					}
					if err != nil {
						t.Error(err)
						return
					}
					written[key].Store(v)
				}
			})
		}
		done := make(chan struct{})
		for n := range readers {
			k := &cache{conn: s.Dial(t), values: map[string]int{}, errs: t.Errorf}
			text(t, k.conn, "HELLO", "3")
			mode := []string{"CLIENT", "TRACKING", "ON"}
			if n == 0 {
				mode = append(mode, "BCAST")
			}
			text(t, k.conn, mode...)
			all.Go(func() { k.run(t, done, uint64(n), func(key int) int64 { return written[key].Load() }) })
		}
		writing.Wait()
		close(done)
		all.Wait()
	})
}

// run reads random keys, and compares the cache with the writes acknowledged before each round trip.
func (k *cache) run(t *testing.T, done <-chan struct{}, seed uint64, written func(key int) int64) {
	rnd := rand.New(rand.NewPCG(seed, 2))
	for last := false; !last; {
		select {
		case <-done:
			last = true
		default:
		}
		var floor [8]int64
		for key := range floor {
			floor[key] = written(key)
		}
		for range 1 + rnd.IntN(4) {
			key := fmt.Sprint(rnd.IntN(8))
			switch rnd.IntN(5) {
			case 0: // a transaction, whose replies are not kept
				for _, step := range []string{"MULTI", "GET " + key, "SET own 1", "EXEC"} {
					_ = k.conn.Send(strings.Fields(step)...)
					k.asked = append(k.asked, "")
				}
			default:
				_ = k.conn.Send("GET", key)
				k.asked = append(k.asked, key)
			}
		}
		_ = k.conn.Send("PING")
		k.asked = append(k.asked, "")
		k.take()
		for key, v := range k.values {
			if n, err := strconv.Atoi(key); err == nil && int64(v) < floor[n] {
				t.Errorf("key %s is cached as %d, it was %d before", key, v, floor[n])
				return
			}
		}
	}
}

// heldBackend applies no write until release is closed. It announces each write in proposed.
type heldBackend struct {
	*resptest.Backend
	proposed, release chan struct{}
}

func (b heldBackend) Propose(ps ...*command.Proposal) {
	for _, p := range ps {
		go func() {
			b.proposed <- struct{}{}
			<-b.release
			b.Backend.Propose(p)
		}()
	}
}

// A node that applies nothing cannot answer the write, so waiting for that reply would leave the cache out of date.
func TestDismissedCacheIsClosedWhileItsWriteWaits(t *testing.T) {
	t.Parallel()
	for name, noLoops := range map[string]bool{"loops": false, "goroutines": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := heldBackend{proposed: make(chan struct{}, 2), release: make(chan struct{})}
			s := resptest.StartWith(t, func(o *resp.Options) {
				b.Backend = o.Backend.(*resptest.Backend)
				o.Backend = b
				o.NoEventLoops = noLoops
			})
			release := sync.OnceFunc(func() { close(b.release) })
			defer release()
			cache, subscriber := s.Dial(t), s.Dial(t)
			text(t, cache, "HELLO", "3")
			expect(t, cache, "OK", "CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "price")
			text(t, subscriber, "HELLO", "3")
			send(t, subscriber, "SUBSCRIBE", "news")
			expectNext(t, subscriber, "subscribe news 1")
			for _, c := range []*respclient.Conn{cache, subscriber} {
				send(t, c, "SET", "k", "v")
				<-b.proposed
			}

			s.DismissListeners("it is stuck")
			expectClosed(t, cache)
			release()
			expectNext(t, subscriber, "OK") // A subscriber has nothing that could be out of date.
			expectClosed(t, subscriber)
		})
	}
}

func TestLastPushEmptiesADismissedCache(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *resptest.Server) {
		cache, unused := s.Dial(t), s.Dial(t)
		for _, c := range []*respclient.Conn{cache, unused} {
			text(t, c, "HELLO", "3")
			expect(t, c, "OK", "CLIENT", "TRACKING", "ON")
		}
		expect(t, cache, "0", "EXISTS", "price")
		s.DismissListeners("it loads a snapshot")
		expectNext(t, cache, "invalidate nil")
		expectClosed(t, cache)
		expectNoPush(t, unused)
	})
}
