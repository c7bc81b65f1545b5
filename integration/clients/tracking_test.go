package clients

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/internal/oracle"
	"github.com/redoubtdb/redoubt/integration/internal/pace"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// redirections are the steps of three clients. The invalidations of "c" are redirected to "to", whose ID is "%s". The
// step ">" reads the next message.
var redirections = []string{
	"c CLIENT TRACKING ON REDIRECT %s REDIRECT %s", "c CLIENT TRACKING ON REDIRECT %s", "c CLIENT GETREDIR", "c CLIENT TRACKINGINFO",
	"c GET k", "w SET k 1", "to PING", // a RESP2 client receives nothing unless it subscribes
	"to SUBSCRIBE x", "c GET k", "w SET k 2", "to >", "w FLUSHALL", "to >",
	"c MGET k j", "c MSET k 3 j 3", "to >", "to >",
	"to RESET", "to HELLO 3", "c GET k", "w SET k 4", "to >", "w FLUSHDB", "to >",
	"c CLIENT TRACKING ON NOLOOP", "c CLIENT GETREDIR", "c CLIENT TRACKING OFF",
	"c CLIENT TRACKING ON BCAST REDIRECT %s PREFIX k PREFIX j", "w MSET k2 1 j 1 k1 1 l 1", "to >", "to >",
	"c HELLO 3", "c CLIENT TRACKINGINFO",
	"c CLIENT TRACKING OFF", "c CLIENT TRACKING ON REDIRECT %s", "c GET k", "w SET k 5", "to >",
	"c GET k", "to QUIT", "w SET k 6", "c >", "c CLIENT TRACKINGINFO", "c GET k", "w SET k 7", "c >",
	"c CLIENT TRACKING ON", "c CLIENT TRACKINGINFO", "c GET k", "w SET k 8", "c >",
}

func redirected(t *testing.T, addr string) (transcript []string) {
	t.Helper()
	conns := map[string]*respclient.Conn{"c": talk.Dial(t, addr), "w": talk.Dial(t, addr)}
	var id respclient.Value
	for id.Int < 100 { // the ID must not be confused with other numbers in the replies
		conns["to"] = talk.Dial(t, addr)
		id = talk.MustDo(t, conns["to"], "CLIENT", "ID")
	}
	number := strconv.FormatInt(id.Int, 10)
	for _, step := range redirections {
		name, what, _ := strings.Cut(step, " ")
		c := conns[name]
		var v respclient.Value
		var err error
		if what == ">" {
			v, err = c.Receive()
		} else {
			v, err = c.Do(strings.Fields(strings.ReplaceAll(what, "%s", number))...)
		}
		if err != nil {
			t.Fatalf("%s: %v", step, err)
		}
		text := replytest.Render(v)
		if strings.Contains(what, "HELLO") {
			text = ""
		}
		transcript = append(transcript, step+"\n\t"+strings.ReplaceAll(text, number, "%s"))
		if what == "QUIT" {
			testcluster.Await(t, "the client is gone", func() bool {
				return talk.MustDo(t, conns["w"], "CLIENT", "LIST", "ID", number).Str == ""
			})
		}
	}
	return transcript
}

// TestTrackingRedirected compares CLIENT TRACKING REDIRECT with Redis.
func TestTrackingRedirected(t *testing.T) {
	t.Parallel()
	want, got := redirected(t, oracle.StartRedis(t)), redirected(t, testnode.Start(t))
	for i := range want {
		if got[i] != want[i] {
			t.Errorf("%s\nRedis: %s", got[i], want[i])
		}
	}
}

// clientCache implements client-side caching on one connection.
type clientCache struct {
	t      *testing.T
	node   *testcluster.Node
	conn   *respclient.Conn
	values map[string]string
}

func newClientCache(t *testing.T, n *testcluster.Node, mode ...string) *clientCache {
	t.Helper()
	k := &clientCache{t: t, node: n, conn: n.Dial(), values: map[string]string{}}
	talk.SendAll(t, k.conn, []string{"HELLO", "3"}, append([]string{"CLIENT", "TRACKING", "ON"}, mode...))
	return k
}

// invalidate applies invalidation messages and returns their keys.
func (k *clientCache) invalidate(pushed ...respclient.Value) (keys []string) {
	for _, v := range pushed {
		m := v.Elems[1]
		if m.IsNull() {
			clear(k.values)
		}
		for _, key := range m.Strings() {
			delete(k.values, key)
			keys = append(keys, key)
		}
	}
	return keys
}

// read fetches keys in one pipeline and caches them. It returns the keys that were invalidated meanwhile.
func (k *clientCache) read(keys ...string) (received []string) {
	for _, key := range keys {
		if err := k.conn.Send("GET", key); err != nil {
			k.t.Error(err)
			return nil
		}
	}
	for left := keys; len(left) > 0; {
		v, err := k.conn.Receive()
		switch {
		case err != nil:
			k.t.Errorf("%s: %v", k.node.ID, err)
			return nil
		case v.Kind == respclient.Push:
			received = append(received, k.invalidate(v)...)
			continue
		case v.IsError():
			k.t.Errorf("%s: %s", k.node.ID, v.Str)
		default:
			k.values[left[0]] = v.Str
		}
		left = left[1:]
	}
	return received
}

// await reads key until it has value. The cache has then received the invalidations of all earlier writes.
func (k *clientCache) await(key, value string) {
	for deadline := time.Now().Add(time.Minute); k.values[key] != value && pace.Next(k.t.Context()); k.read(key) {
		if time.Now().After(deadline) {
			k.t.Errorf("%s does not get %s", k.node.ID, key)
			return
		}
	}
	if _, err := k.conn.Do("PING"); err != nil {
		k.t.Error(err)
	}
	k.invalidate(k.conn.Pushes()...)
}

// TestTrackingOnFollowers checks that a follower's client receives the invalidation of a write before it can read the
// new value twice.
func TestTrackingOnFollowers(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	lead := c.Leader()
	k := newClientCache(t, c.Followers()[0])
	for n := range pace.Scaled(100) {
		value := strconv.Itoa(n)
		lead.Do("SET", "k", value)
		notified, seen := false, 0
		for !notified {
			notified = slices.Contains(k.read("k"), "k")
			if k.values["k"] == value {
				seen++
			}
			if seen == 2 && !notified && n > 0 {
				t.Fatalf("%s was read twice, and nothing heard", value)
			}
			if n == 0 {
				break // the key may not have been tracked yet
			}
		}
	}
}

// TestNoStaleCaches reads and writes keys at random, with caching clients on every node. No cache may hold a stale
// value once its node has applied the last write.
func TestNoStaleCaches(t *testing.T) {
	t.Parallel()
	const keys, writes = 20, 60
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	lead := c.Leader()
	writer := lead.Dial()
	var caches []*clientCache
	for _, n := range c.Nodes {
		caches = append(caches, newClientCache(t, n), newClientCache(t, n, "OPTOUT", "NOLOOP"), newClientCache(t, n, "BCAST"))
	}
	rnd := rand.New(rand.NewPCG(1, 1))
	volatileKeys := regexp.MustCompile(`,expires=[1-9]`)
	for round := range testenv.Size(2, 6) {
		end := fmt.Sprint("end", round)
		var all sync.WaitGroup
		for i, k := range caches {
			all.Go(func() {
				rnd := rand.New(rand.NewPCG(uint64(round), uint64(i)))
				for range writes {
					var some []string
					for range 1 + rnd.IntN(5) {
						some = append(some, strconv.Itoa(rnd.IntN(keys)))
					}
					k.read(some...)
				}
				k.await(end, "1")
			})
		}
		for range writes {
			key := strconv.Itoa(rnd.IntN(keys))
			var err error
			switch rnd.IntN(8) {
			case 0:
				_, err = writer.Do("DEL", key)
			case 1:
				_, err = writer.Do("RENAME", key, strconv.Itoa(rnd.IntN(keys)))
			case 2:
				_, err = writer.Do("SET", key, "brief", "PX", "1")
			case 3:
				_, err = writer.Do("SWAPDB", "0", "1")
			default:
				_, err = writer.Do("INCR", key)
				_, _ = writer.Do("APPEND", key, "1")
			}
			testenv.Must(t, err)
		}
		for key := range keys { // expiry must be complete before the final write
			c.Await("it expires", func() bool {
				v, err := writer.Do("GET", strconv.Itoa(key))
				return err == nil && v.Str != "brief"
			})
		}
		c.Await("what has expired is removed", func() bool {
			v, err := writer.Do("INFO", "keyspace")
			return err == nil && !volatileKeys.MatchString(v.Str)
		})
		lead.Do("SET", end, "1")
		all.Wait()
		for key := range keys {
			name := strconv.Itoa(key)
			v := talk.MustDo(t, writer, "GET", name)
			for i, k := range caches {
				if got, there := k.values[name]; there && got != v.Str {
					t.Errorf("round %d: cache %d on %s has %q for %s, which is %q", round, i, k.node.ID, got, name, v.Str)
				}
			}
		}
	}
}
