package resp_test

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// subscribe sends a subscription command and reads its confirmations.
func subscribe(t *testing.T, c *respclient.Conn, args ...string) {
	t.Helper()
	send(t, c, args...)
	for range args[1:] {
		received(t, c)
	}
}

// received waits for a push message, or an array that stands for one, and returns its elements.
func received(t *testing.T, c *respclient.Conn) []string {
	t.Helper()
	v := receive(t, c)
	return v.Strings()
}

// target runs reply scripts on a server. It does not support scripts that wait.
type target struct {
	t *testing.T
	s *resptest.Server
}

func (t target) Open() (replytest.Conn, error) { return respclient.Dial(t.s.Addr) }
func (t target) Wait(time.Duration)            { t.t.Error("a script waits for time to pass") }

// TestPushScripts runs the reply scripts that involve pushes. integration/compat checks them against Redis.
func TestPushScripts(t *testing.T) {
	scripts, err := replytest.Load("../fsm/testdata/script")
	testenv.Must(t, err)
	inBothModes(t, func(t *testing.T, s *resptest.Server) {
		for _, sc := range scripts {
			if !slices.Contains([]string{"server_pubsub.txt", "server_tracking.txt", "server_acl.txt"}, sc.Name) {
				continue
			}
			res, err := sc.Run(target{t, s})
			if err != nil {
				t.Error(err)
			}
			for _, d := range res.Differences {
				t.Error(d)
			}
		}
	})
}

// Idle subscribers get every message of concurrent publishers, all in the same order.
func TestFanOut(t *testing.T) {
	const subscribers, publishers = 20, 5
	each := testenv.Size(20, 100)
	inBothModes(t, func(t *testing.T, s *resptest.Server) {
		var all sync.WaitGroup
		got := make([][]string, subscribers)
		for i := range subscribers {
			c := s.Dial(t)
			if i%2 == 1 {
				text(t, c, "HELLO", "3")
			}
			subscribe(t, c, "SUBSCRIBE", "ch")
			all.Go(func() {
				c.Timeout = testTimeout
				for range publishers * each {
					v, err := c.Receive()
					if err != nil {
						t.Error(err)
						return
					}
					got[i] = append(got[i], v.Strings()[2])
				}
			})
		}
		for p := range publishers {
			c := s.Dial(t)
			all.Go(func() {
				for n := range each {
					if v, err := c.Do("PUBLISH", "ch", fmt.Sprint(p, ":", n)); err != nil || v.Int != subscribers {
						t.Errorf("%v, %v", v, err)
						return
					}
				}
			})
		}
		all.Wait()
		for i := range got {
			if !slices.Equal(got[i], got[0]) {
				t.Errorf("subscriber %d has another order", i)
			}
		}
	})
}

// A reply that follows a message reflects at least what the publisher wrote before that message.
func TestReadAfterMessage(t *testing.T) {
	const rounds = 300
	inBothModes(t, func(t *testing.T, s *resptest.Server) {
		c := s.Dial(t)
		text(t, c, "HELLO", "3")
		text(t, c, "SET", "k", "0")
		subscribe(t, c, "SUBSCRIBE", "ch", "__keyspace@0__:k")
		p := s.Dial(t)
		text(t, p, "CONFIG", "SET", "notify-keyspace-events", "K$")
		var writer sync.WaitGroup
		writer.Go(func() {
			for n := 1; n <= rounds; n++ {
				_ = p.Send("SET", "k", fmt.Sprint(n))
				_ = p.Send("PUBLISH", "ch", fmt.Sprint(n))
				for range 2 {
					if _, err := p.Receive(); err != nil {
						t.Error(err)
						return
					}
				}
			}
		})
		defer writer.Wait()
		c.Timeout = testTimeout
		seen, sets, replies := 0, 0, 0
		for asked := 0; seen < rounds || replies < asked; {
			if asked-replies < 3 && seen < rounds {
				send(t, c, "GET", "k")
				asked++
			}
			v := receive(t, c)
			if v.Kind == respclient.Push {
				if m := v.Strings(); m[1] == "ch" {
					seen, _ = strconv.Atoi(m[2])
				} else {
					sets++
				}
				continue
			}
			replies++
			if n, _ := strconv.Atoi(v.Str); n < max(seen, sets) {
				t.Fatalf("read %d after message %d and event %d", n, seen, sets)
			}
		}
	})
}

// A follower relays messages to the leader. Inside EXEC it does so after the reads.
func TestPublishOnAFollower(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *resptest.Server) {
		text(t, s.Dial(t), "SET", "k", "v")
		s.Backend.Follow(true)
		p, c := s.Dial(t), s.Dial(t)
		text(t, p, "HELLO", "3")
		p.Pushes()
		subscribe(t, p, "SUBSCRIBE", "own")
		subscribe(t, c, "PSUBSCRIBE", "*")
		subscribe(t, c, "SSUBSCRIBE", "shard")
		for i, args := range [][]string{{"PUBLISH", "a", "1"}, {"SPUBLISH", "shard", "2"}, {"PUBLISH", "b", "3"}} {
			expect(t, p, "1", args...)
			if got := received(t, c); got[len(got)-1] != fmt.Sprint(i+1) {
				t.Errorf("%q brought %q", args, got)
			}
		}
		expect(t, p, "-READONLY You can't write against a read only replica.", "SET", "k", "w")
		expect(t, p, "2", "PUBLISH", "own", "x")
		if pushed := p.Pushes(); len(pushed) != 1 || pushed[0].Strings()[2] != "x" {
			t.Errorf("its own message: %v", pushed)
		}
		received(t, c)
		for _, args := range [][]string{{"MULTI"}, {"GET", "k"}, {"PUBLISH", "c", "y"}, {"GET", "k"}} {
			text(t, p, args...)
		}
		v, err := p.Do("EXEC")
		if err != nil || fmt.Sprint(v.Strings(), v.Elems[1].Int) != "[v 1 v] 1" {
			t.Errorf("EXEC: %v, %v", v, err)
		}
		if got := received(t, c); got[3] != "y" {
			t.Errorf("%q", got)
		}
		// A pipeline of messages and reads.
		for n := range 100 {
			_ = p.Send("PUBLISH", "d", fmt.Sprint(n))
			_ = p.Send("GET", "k")
		}
		for n := range 100 {
			a, err := p.Receive()
			b, err2 := p.Receive()
			if errors.Join(err, err2) != nil || a.Int != 1 || b.Str != "v" {
				t.Fatal(a, b, err, err2)
			}
			if got := received(t, c); got[3] != fmt.Sprint(n) {
				t.Fatalf("%q, want %d", got, n)
			}
		}
	})
}

// keepPublishing publishes without a pause until the function that it returns is called.
func keepPublishing(p *respclient.Conn, channel string) (end func()) {
	stop := make(chan struct{})
	var speaker sync.WaitGroup
	speaker.Go(func() {
		for {
			select {
			case <-stop:
				return
			default:
				_, _ = p.Do("PUBLISH", channel, "x")
			}
		}
	})
	return func() {
		close(stop)
		speaker.Wait()
	}
}

// Pushes use the old protocol before HELLO's reply and the new one after it.
func TestProtocolChangesAmongPushes(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *resptest.Server) {
		c, p := s.Dial(t), s.Dial(t)
		text(t, c, "HELLO", "3")
		subscribe(t, c, "SUBSCRIBE", "ch")
		defer keepPublishing(p, "ch")()
		proto := respclient.Push
		for range 50 {
			sendRaw(t, c, "RESET\r\nHELLO 3\r\nSUBSCRIBE ch\r\nHELLO 2\r\nPING\r\n")
			for done := false; !done; {
				v := receive(t, c)
				switch first := firstOf(v); {
				case v.Str == "RESET":
					proto = 0 // nothing comes
				case first == "server":
					if v.Kind == respclient.Map {
						proto = respclient.Push
					} else {
						proto = respclient.Array
					}
				case first == "pong":
					done = true
				case v.Kind != proto:
					t.Fatalf("%s came as %c, want %c", replytest.Render(v), v.Kind, proto)
				}
			}
		}
	})
}

func firstOf(v respclient.Value) string {
	if len(v.Elems) == 0 {
		return ""
	}
	return v.Elems[0].Str
}

// No message follows the confirmation of UNSUBSCRIBE.
func TestUnsubscribedHearsNothing(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *resptest.Server) {
		c, p := s.Dial(t), s.Dial(t)
		defer keepPublishing(p, "ch")()
		for range 100 {
			subscribe(t, c, "SUBSCRIBE", "ch")
			received(t, c)
			send(t, c, "UNSUBSCRIBE", "ch")
			for m := received(t, c); m[0] != "unsubscribe"; m = received(t, c) {
			}
			expect(t, c, "PONG", "PING")
		}
	})
}

// Close delivers queued messages and does not wait for subscribers. If it did, this test would time out.
func TestCloseWithSubscribers(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, s *resptest.Server) {
		s.SetTimeouts(time.Hour)
		c := s.Dial(t)
		subscribe(t, c, "SUBSCRIBE", "ch")
		text(t, s.Dial(t), "PUBLISH", "ch", "x")
		s.Close(time.Hour)
		if got := received(t, c); got[2] != "x" {
			t.Errorf("%q", got)
		}
		expectClosed(t, c)
	})
}

// Each letter of notify-keyspace-events enables its class of events by itself.
func TestKeyspaceEventLetters(t *testing.T) {
	s := resptest.Start(t)
	c, subscriber := s.Dial(t), s.Dial(t)
	subscribe(t, subscriber, "SUBSCRIBE", "__keyspace@0__:k")
	for _, tc := range []struct{ letter, call, event string }{
		{"$", "SET k v", "set"}, {"l", "LPUSH k v", "lpush"}, {"s", "SADD k v", "sadd"}, {"h", "HSET k f v", "hset"},
		{"z", "ZADD k 1 v", "zadd"}, {"t", "XADD k * f v", "xadd"}, {"m", "GET k", "keymiss"}, {"n", "SET k v", "new"},
		{"g", "SET k v EX 1000", "expire"},
	} {
		text(t, c, "FLUSHALL")
		expect(t, c, "OK", "CONFIG", "SET", "notify-keyspace-events", "K"+tc.letter)
		text(t, c, strings.Fields(tc.call)...)
		expectNext(t, subscriber, "message __keyspace@0__:k "+tc.event)
	}
}
