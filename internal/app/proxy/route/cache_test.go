package route

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/netio/respscan"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// modelTracker is CLIENT TRACKING at a modelConn.
type modelTracker struct {
	// options are those of CLIENT TRACKING, beginning with ON, or nil.
	options []string
	chosen  bool // by CLIENT CACHING
	keys    map[string]bool
	pushes  string
}

func (m *modelTracker) has(option string) bool { return slices.Contains(m.options, option) }

func (m *modelTracker) configure(args []string) string {
	switch {
	case args[0] == "CACHING":
		m.chosen = true
	case args[0] != "TRACKING":
	case args[1] == "OFF":
		*m = modelTracker{}
	case m.has("PREFIX") && slices.Equal(m.options, args[1:]):
		return "-ERR Prefix overlaps with an existing prefix\r\n"
	default:
		m.options = args[1:]
		m.keys = map[string]bool{}
	}
	return ok
}

func (m *modelTracker) read(key string) {
	if m.has("ON") && (m.chosen || !m.has("OPTIN")) && !(m.chosen && m.has("OPTOUT")) {
		m.keys[key] = true
	}
}

// invalidate tells the connections at a shard of a change to a key, or to all keys if that is empty.
func (w *world) invalidate(s *modelShard, key string) {
	for _, a := range w.apps {
		for _, l := range a.transports {
			if l.shard == s && l.conn != nil {
				l.conn.tracker.invalidate(key)
			}
		}
	}
}

func (m *modelTracker) invalidate(key string) {
	switch {
	case !m.has("ON"):
	case key == "":
		m.pushes += relay.InvalidateAll
		clear(m.keys)
	case m.keys[key], m.has("BCAST"):
		m.pushes += ">2\r\n" + bulk("invalidate") + list(bulk(key))
		delete(m.keys, key)
	}
}

// change is the write of another client.
func (w *world) change(key, suffix string) {
	w.values[key] += suffix
	for _, s := range w.shards {
		if s.owned.Has(slots.Of([]byte(key))) {
			w.invalidate(s, key)
		}
	}
}

// cachingApp keeps the replies to its reads as a library does. Values only grow, so a shorter one is older.
type cachingApp struct {
	*app
	mode string
	// pending has the commands without a reply, and cached the keys that each of them puts into the cache.
	pending []string
	cached  [][]string
	cache   map[string]string
	// written has the result of the application's last answered write to each key.
	written map[string]string
}

func (a *cachingApp) call(command string, cached ...string) {
	a.pending = append(a.pending, command)
	a.cached = append(a.cached, cached)
}

// randomCall adds a write, or a read that is cached or not, and returns its commands.
func (a *cachingApp) randomCall(number int) []string {
	w, before := a.world, len(a.pending)
	key, form := w.randomKey(), w.random.IntN(4)
	if form == 0 {
		a.call(fmt.Sprintf("APPEND %s %d.", key, number))
		return a.pending[before:]
	}
	keys := []string{key}
	if form == 3 && w.cluster.Shared.Order == relay.Split {
		keys = []string{"a", "b", "c"}
	}
	kept := keys
	switch caches := w.random.IntN(3) > 0; {
	case a.mode == "OPTIN" && caches:
		a.call("CLIENT CACHING YES")
	case a.mode == "OPTIN":
		kept = nil
	case a.mode == "OPTOUT" && !caches:
		a.call("CLIENT CACHING NO")
		kept = nil
	}
	switch form {
	case 1:
		a.call("GET "+key, kept...)
	case 2:
		a.call("MULTI")
		a.call("GET " + key)
		a.call("EXEC", kept...)
	default:
		a.call("MGET "+strings.Join(keys, " "), kept...)
	}
	return a.pending[before:]
}

// follow takes what has arrived. Ahead of each reply, the callers of earlier writes may have looked into the cache.
func (a *cachingApp) follow() error {
	for len(a.got) > 0 {
		size, err := new(respscan.Scanner).Scan(a.got)
		if err != nil || len(a.pending) == 0 && a.got[0] != '>' {
			return fmt.Errorf("%q is no reply", a.got)
		}
		reply := relay.Reply(a.got[:size])
		a.got = a.got[size:]
		if reply.IsInvalidation() {
			a.forget(relay.Reply(reply.Elements()[1]).Elements())
			continue
		}
		if err := a.compare(a.written); err != nil {
			return fmt.Errorf("after the application's own write, %w", err)
		}
		if reply.IsError() {
			return fmt.Errorf("%s gets %q", a.pending[0], reply)
		}
		a.keep(reply)
	}
	return nil
}

func (a *cachingApp) forget(keys [][]byte) {
	if keys == nil {
		clear(a.cache)
	}
	for _, key := range keys {
		delete(a.cache, relay.Reply(key).Text())
	}
}

func (a *cachingApp) keep(reply relay.Reply) {
	if words := strings.Fields(a.pending[0]); words[0] == "APPEND" {
		a.written[words[1]] = reply.Text()
	}
	values := reply.Elements()
	if values == nil {
		values = [][]byte{reply}
	}
	for i, key := range a.cached[0] {
		a.cache[key] = relay.Reply(values[i]).Text()
	}
	a.pending = a.pending[1:]
	a.cached = a.cached[1:]
}

func (a *cachingApp) compare(newest map[string]string) error {
	for key, value := range a.cache {
		if len(value) < len(newest[key]) {
			return fmt.Errorf("the cache has %q for %s, which is %q", value, key, newest[key])
		}
	}
	return nil
}

// While shards come, slots move, connections break and others write, a cache gets no error and keeps no old value.
func TestCacheStaysRightThroughFaults(t *testing.T) {
	for seed := range testenv.Size(1200, 20000) {
		w := newWorld(t, 1+seed%2*2)
		w.random = rand.New(rand.NewPCG(uint64(seed), 2))
		w.cluster.Shared.Order = relay.Order(seed % 3)
		a := &cachingApp{app: w.connect(), cache: map[string]string{}, written: map[string]string{}}
		a.mode = []string{"", "OPTIN", "OPTOUT", "BCAST"}[w.random.IntN(4)]
		a.call("HELLO 3")
		a.call("CLIENT TRACKING ON " + a.mode)
		pipeline := slices.Clone(a.pending)
		for round := range 4 {
			for i := range 6 {
				pipeline = append(pipeline, a.randomCall(6*round+i)...)
			}
			a.sendThroughFaults(pipeline)
			pipeline = nil
			if err := a.follow(); err != nil || len(a.pending) > 0 {
				t.Fatalf("seed %d: %v, and %q have no reply", seed, err, a.pending)
			}
			if err := a.compare(w.values); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
		}
	}
}

// sendThroughFaults ends with a change, which shows a key that no node tracks.
func (a *cachingApp) sendThroughFaults(pipeline []string) {
	w := a.world
	for piece := range slices.Chunk(pipeline, 1+w.random.IntN(len(pipeline))) {
		a.send(strings.Join(piece, ","))
		for range w.random.IntN(12 * len(piece)) {
			w.step(w.now.Add(time.Second))
			w.strike(a.app)
			if w.random.IntN(10) == 0 {
				w.change(w.randomKey(), "x")
			}
		}
	}
	w.pass(time.Minute)
	w.change(w.randomKey(), "x")
	w.pass(time.Second)
}

const emptied = ">2 invalidate _"

func TestBroadcastsComeFromEveryShard(t *testing.T) {
	w, client, a, b := twoShards(t)
	client.do("HELLO 3, CLIENT TRACKING ON BCAST PREFIX x", "+OK +OK")
	w.expectArrived("CLIENT", 2, 2) // LINK CLIENT counts too.
	w.change("b", "1")
	client.expect(">2 invalidate b")

	client.transportAt(b).lose(relay.Died)
	client.expect(emptied + " " + emptied)
	w.change("b", "2")
	client.expect(">2 invalidate b")

	w.move("c", w.addShard())
	w.publish()
	client.expect(emptied + " " + emptied + " " + emptied)
	w.change("c", "1")
	client.expect(">2 invalidate c")

	client.do("CLIENT TRACKING OFF", "+OK")
	for _, s := range []*modelShard{a, b} {
		if client.transportAt(s).conn.tracker.has("ON") {
			t.Errorf("shard %s goes on tracking", s.id)
		}
	}
}

func TestOnlyTrackingWithBroadcastsGoesToEveryShard(t *testing.T) {
	for words, want := range map[string]bool{
		"CLIENT TRACKING ON BCAST": true, "CLIENT TRACKING ON": false, "CLIENT SETINFO ON BCAST": false,
	} {
		args := strings.Fields(words)
		c := relay.Call{Spec: commands().Get(strings.ToLower(args[0] + "|" + args[1])), Raw: respclient.AppendCommand(nil, args...)}
		if got := fanOutOf(c) != nil; got != want {
			t.Errorf("%s goes to every shard: %t", words, got)
		}
	}
}

// The shard's next invalidation may outdate the reply to the first call, and must be repeated behind that reply.
func TestInvalidationFollowsTheLastReplyThatACacheKeeps(t *testing.T) {
	answered := new(splitCall)
	u := &Upstream{router: &Router{fanOut: new(fanOut)}}
	u.subrequests = []*subrequest{{call: answered}, {}, {call: new(splitCall)}}
	for _, reply := range []relay.Reply{relay.Reply(bulk("value")), relay.Reply(ok), nil} { // to GET, CLIENT CACHING and a misrouted GET
		u.done(reply)
		if u.lastReplied != answered {
			t.Fatalf("the reply %q has taken the place of the first", reply)
		}
	}
}

func TestShardThatIsDownBroadcastsWhenItIsBack(t *testing.T) {
	w, client, _, b := twoShards(t)
	b.down = true
	client.do("HELLO 3, CLIENT TRACKING ON BCAST", "+OK +OK")
	b.down = false
	client.expect(emptied)
	w.change("b", "1")
	client.expect(">2 invalidate b")
}

func TestCacheOutlastsTheRemovalOfAShard(t *testing.T) {
	w, client, a, b := twoShards(t)
	w.addShard()
	w.publish()
	client.do("HELLO 3, CLIENT TRACKING ON, APPEND b 1, GET b, APPEND a 1", "+OK +OK 1 1 1")
	w.move("b", a)
	w.shards = slices.Delete(w.shards, 1, 2)
	w.publish()
	client.expect(emptied + "*_")
	client.do("GET b", "1")
	if client.transportAt(b) != nil {
		t.Error("a connection to the removed shard stays")
	}
}

func TestCachedReadsGoToTheirShardsSideBySide(t *testing.T) {
	_, client, a, b := inSlotOrder(t)
	client.do("HELLO 3, CLIENT TRACKING ON OPTIN, GET a, GET b", "*")
	a.trips, b.trips = 0, 0
	client.do(strings.Repeat("CLIENT CACHING YES, MULTI, GET a, EXEC, CLIENT CACHING YES, GET b, ", 20)+"PING", "*+PONG")
	if a.trips != 1 || b.trips != 1 {
		t.Errorf("the shards have had %d and %d round trips, want one each", a.trips, b.trips)
	}
}

func TestClientCachingCoversExactlyTheNextUnitOfAScatter(t *testing.T) {
	for _, c := range []struct{ before, pipeline, replies, invalidations string }{
		{"CLIENT CACHING YES", "GET a, GET b", "0 0", ">2 invalidate a"},
		{"PING", "CLIENT CACHING YES, GET a, GET b", "+OK 0 0", ">2 invalidate a"},
		{"PING", "GET a, CLIENT CACHING YES, MULTI, GET b, EXEC", "0 +OK +OK +QUEUED 0", ">2 invalidate b"},
		{"PING", "CLIENT CACHING YES, MGET a b", "+OK 0 0", ">2 invalidate ? >2 invalidate ?"},
		{"PING", "GET a, GET b, CLIENT CACHING YES", "0 0 +OK", ""},
	} {
		t.Run(c.pipeline, func(t *testing.T) {
			w, client, _, _ := inSlotOrder(t)
			w.cluster.Shared.Order = relay.Split
			client.do("HELLO 3, CLIENT TRACKING ON OPTIN, GET a, GET b, "+c.before, "*")
			client.do(c.pipeline, c.replies)
			w.change("a", "1")
			w.change("b", "1")
			client.expect(c.invalidations)
		})
	}
}

func TestCachesThatCannotHaveShards(t *testing.T) {
	const refused = "-ERR CLIENT TRACKING is not supported through the proxy with shards*"
	w := newWorld(t, 2)
	w.connect().do("CLIENT TRACKING ON BCAST", refused)
	w.connect().do("HELLO 3, CLIENT TRACKING ON REDIRECT 1", "+OK "+refused)
	w.connect().do("HELLO 3, MULTI, CLIENT TRACKING ON BCAST", "+OK +OK -ERR CLIENT TRACKING covers all shards*")
	w.connect().do("HELLO 3, CLIENT TRACKING ON, HELLO 2", "+OK +OK +OK closed")
}
