package main

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/script"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/launcher"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// Of two shards, the first has the keys b and c, and the second a and d.

const splitFlag = "--split-without-atomicity-or-order"

var smallShard = testcluster.Options{Nodes: 1, StandalonePorts: true}

func startShards(t *testing.T, n int) *testcluster.Shards {
	t.Parallel()
	return testcluster.StartShards(t, n, smallShard)
}

func slotOf(key string) slots.Set { return slots.Range(slots.Of([]byte(key)), slots.Of([]byte(key))) }

func (c client) do(args ...string) respclient.Value {
	c.t.Helper()
	v, err := respclient.Check(c.Do(args...))
	testenv.Must(c.t, err)
	return v
}

func changeShards(t *testing.T, at *testcluster.Shard, args ...string) {
	t.Helper()
	operate(t, slices.Concat([]string{testcluster.Binary(t), "cluster"}, args, []string{"--yes", "--addr", at.Nodes[0].RespAddr})...)
}

const increment = "return(redis.call('incr',KEYS[1]))"

// expectRules checks what is the same with shards and in their rehearsal.
func (c client) expectRules() {
	c.t.Helper()
	c.expect("MSET b 1 c 1; MGET a b; RENAME b c; BLPOP b c 0; WATCH b c", strings.Repeat("CROSSSLOT...; ", 4)+"CROSSSLOT...")
	c.expect("MULTI; INCR {b}x; INCR {c}x; EXEC; EXISTS {b}x", "OK; QUEUED; QUEUED; CROSSSLOT...; 0")
	c.expect("MULTI; INCR {b}x; FLUSHDB; EXEC", "OK; QUEUED; ERR FLUSHDB covers all shards...; EXECABORT...")
	c.expect("EVAL redis.call('incr',KEYS[1])redis.call('get','c') 1 {b}x; EXISTS {b}x", "CROSSSLOT...; 0")
	c.expect("EVAL return(redis.call('dbsize')) 0; EVAL return(7) 0", "CROSSSLOT...; 7")
	c.expect("MSET {a}1 x {a}2 y; MGET {a}1 {a}2; DEL {a}1 {a}2", "OK; x y; 2")
	c.expect("CLIENT TRACKING ON; SWAPDB 0 1; PING", "ERR...; ERR...; PONG")
}

func TestProxyFollowsTheShards(t *testing.T) {
	s := startShards(t, 1)
	first := s.All[0]
	p := first.StartProxy()
	c, worker, reader, watcher, queuer := dial(t, p.Addr), dial(t, p.Addr), dial(t, p.Addr), dial(t, p.Addr), dial(t, p.Addr)
	c.expect("SELECT 2; CLIENT SETNAME kept; MSET a 0 b 1; EVAL "+increment+" 1 a", "OK; OK; OK; 1")
	worker.send("BLPOP {a}jobs 0")
	reader.send("XREAD BLOCK 0 STREAMS {a}log $")
	watcher.expect("WATCH d", "OK")
	queuer.expect("MULTI; INCR {a}n", "OK; QUEUED")
	awaitBlocked(t, first.Nodes[0], 2)

	second := s.Add(testcluster.Start(t, smallShard))
	c.expectRules()
	s.Move(first, second, testcluster.EvenSlots(1, 2))
	c.expectRules()
	c.expect("INCR a; INCR b; GET a; MULTI; EVALSHA "+script.SHA(increment)+" 1 a; EXEC", "2; 2; 2; OK; QUEUED; 3")
	watcher.expect("MULTI; SET d 1; EXEC; WATCH d; GET b; MULTI; INCR d; EXEC", "OK; QUEUED; nil; OK; nil; OK; QUEUED; 1")
	awaitBlocked(t, second.Nodes[0], 2)
	queuer.expect("RPUSH {a}jobs job; XADD {a}log 1-1 f v; EXEC", "QUEUED; QUEUED; 1 1 1-1")
	worker.next("{a}jobs job")
	reader.next("{a}log 1-1 f v")

	worker.send("BLPOP {b}jobs 0")
	changeShards(t, second, "remove-shard", first.ID)
	first.Stop()
	changeShards(t, second, "unshard")
	c.expect("MGET a b; CLIENT GETNAME; DBSIZE", "3 2; kept; 2")
	dial(t, p.Addr).expect("RPUSH {b}jobs last", "1")
	worker.next("{b}jobs last")
}

func TestTransactionsGoToTheirShardsSideBySide(t *testing.T) {
	s := startShards(t, 2)
	p := s.All[0].StartProxy("--pipeline-order", "slot")
	c := dial(t, p.Addr)
	const pairs = 50
	pipeline := strings.Repeat("MULTI\r\nINCR a\r\nGET a\r\nEXEC\r\nMULTI\r\nINCR b\r\nGET b\r\nEXEC\r\n", pairs)
	expectCounts := func(from, to int) {
		for n := from + 1; n <= to; n++ {
			for _, reply := range slices.Repeat([]string{"OK", "QUEUED", "QUEUED", fmt.Sprint(n, n)}, 2) {
				c.next(reply)
			}
		}
	}
	c.expect("GET a; GET b", "nil; nil")
	testenv.Must(t, c.SendRaw([]byte(pipeline)))
	expectCounts(0, pairs)
	if batches := p.Metric("batches_total"); batches > 8 { // They are two, unless the pipeline arrives in pieces.
		t.Errorf("%d transactions took %d batches", 2*pairs, batches)
	}

	testenv.Must(t, c.SendRaw([]byte(strings.Repeat(pipeline, 10))))
	s.Move(s.All[0], s.All[1], slotOf("b"))
	testenv.Must(t, c.SendRaw([]byte(pipeline)))
	expectCounts(pairs, 12*pairs)

	c.expect("MULTI; INCR c; GET c c; EXEC; SELECT 0; MULTI; INCR d; PING; EXEC; ECHO x; INCR c; PUBLISH ch 1; INCR d",
		"OK; QUEUED; ERR wrong number...; EXECABORT...; OK; OK; QUEUED; QUEUED; 1 PONG; x; 1; 0; 2")
	c.expect("ACL SETUSER plain on >pass ~* +@all -multi; AUTH plain pass", "OK; OK")
	c.expect("INCR c; MULTI; INCR d; EXEC; GET d", "2; NOPERM...; 3; ERR EXEC without MULTI; 3")
}

func TestRehearsalOfShards(t *testing.T) {
	testenv.FullOnly(t, "TestProxyFollowsTheShards")
	only := startShards(t, 1).All[0]
	c, splitting := dial(t, only.StartProxy().Addr), dial(t, only.StartProxy(splitFlag).Addr)
	only.Do("CONFIG", "SET", "cluster-enforce-slots", "yes")
	c.expectRules()
	splitting.expectSplits()
	c.expect("SET a 1; DBSIZE; FLUSHALL; KEYS *", "OK; 1; OK; ")
	only.Do("CONFIG", "SET", "cluster-enforce-slots", "no")
	c.expect("MSET a 1 b 1", "OK")
}

func (c client) expectSplits() {
	c.t.Helper()
	c.expect("MSET a 1 b 2 c 3 a 4; MGET c d a b a; EXISTS a a b d; TOUCH a b d", "OK; 3 nil 4 2 4; 3; 2")
	c.expect("MSETNX a 1 b 1; MSET a 1 b; MULTI; MGET a b; EXEC", "CROSSSLOT...; CROSSSLOT...; OK; CROSSSLOT...; EXECABORT...")
	c.expect("INCR a; INCR b; INCR a; DEL a b a; UNLINK c d", "5; 3; 6; 2; 1")
}

func TestSplitCommands(t *testing.T) {
	testenv.FullOnly(t, "TestProxyFollowsTheShards")
	s := startShards(t, 2)
	c := dial(t, s.All[0].StartProxy(splitFlag).Addr)
	c.expectSplits()
	s.All[1].Do("CONFIG", "SET", "maxmemory", "1")
	c.expect("MSET a 1 d 1; MSET a 1 b 1; MGET a b", "OOM...; UNKNOWN...; nil 1")
}

func TestCommandsOfAllShards(t *testing.T) {
	testenv.FullOnly(t, "TestProxyFollowsTheShards")
	s := startShards(t, 2)
	web := testcluster.FreeAddr(t)
	p := s.All[0].StartProxy("--http-api", web)
	c := dial(t, p.Addr)
	c.expect("RANDOMKEY; SET a 1 EX 1000; RANDOMKEY; SET b 1; DBSIZE", "nil; OK; a; OK; 2")
	testenv.Contains(t, c.do("INFO").Str, "db0:keys=2,expires=1,", "redis_mode:standalone", "cluster_enabled:0")
	testenv.Contains(t, flat(c.do("KEYS", "*")), "a", "b")

	sha := c.do("SCRIPT", "LOAD", increment).Str
	c.do("FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function(keys) return keys[1] end)")
	c.expect("ACL SETUSER app on >pass ~* +@all -flushall -flushdb", "OK")
	app := dial(t, s.All[1].StartProxy().Addr)
	app.expect("AUTH app pass; FCALL f 1 a; FCALL f 1 b; EVALSHA "+sha+" 1 a; EVALSHA "+sha+" 1 b", "OK; a; b; 2; 2")
	app.expect("FLUSHALL", "NOPERM...")
	c.expect("SCRIPT FLUSH; EVALSHA "+sha+" 1 a; EVALSHA "+sha+" 1 b", "OK; NOSCRIPT...; NOSCRIPT...")

	c.expect("FT.CREATE i SCHEMA n NUMERIC; HSET c n 1; HSET d n 2; FT.SEARCH i * NOCONTENT SORTBY n", "OK; 1; 1; 2 c d")
	request, err := http.NewRequest(http.MethodPost, "http://"+web+"/pipeline",
		strings.NewReader(`[["INCR","a"],["INCRBY","b",5],["DBSIZE"]]`))
	testenv.Must(t, err)
	request.Header.Set("Authorization", "Bearer app:pass")
	response, err := http.DefaultClient.Do(request)
	testenv.Must(t, err)
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	testenv.Contains(t, string(body), `[{"result":3},{"result":7},{"result":4}]`)
	c.expect("FLUSHALL; GET a; GET b; DBSIZE; FT._LIST", "OK; nil; nil; 0; ")
}

// One scan begins before the shards, and meets a move of its slot after each of its first pages.
func TestScanSkipsNoKeyWhileSlotsMove(t *testing.T) {
	testenv.FullOnly(t, "TestProxyFollowsTheShards")
	s := startShards(t, 1)
	c := dial(t, s.All[0].StartProxy().Addr)
	c.do("EVAL", "for i = 1, 100 do redis.call('MSET', '{b}' .. i, 1, '{a}' .. i, 1, i, 1) end", "0")
	seen := map[string]bool{}
	for page, cursor := 0, "0"; page == 0 || cursor != "0"; page++ {
		reply := c.do("SCAN", cursor, "COUNT", "40")
		for _, key := range reply.Elems[1].Strings() {
			seen[key] = true
		}
		cursor = c.do("EVAL", "return tostring(tonumber(ARGV[1]))", "0", reply.Elems[0].Str).Str
		switch {
		case page == 0:
			s.Add(testcluster.Start(t, smallShard))
		case page < 4:
			s.Move(s.All[1-page%2], s.All[page%2], slots.Range(3000, 9000))
		}
	}
	if len(seen) != 300 {
		t.Errorf("%d of 300 keys", len(seen))
	}
}

func TestMessagesOfAllShards(t *testing.T) {
	testenv.FullOnly(t, "TestProxyFollowsTheShards")
	s := startShards(t, 2)
	p := s.All[0].StartProxy()
	c := dial(t, s.All[1].StartProxy().Addr)
	news, all, sharded := dial(t, p.Addr), dial(t, p.Addr), dial(t, p.Addr)
	news.expect("SUBSCRIBE news", "subscribe news 1")
	sharded.expect("SSUBSCRIBE a", "ssubscribe a 1")
	all.expect("PSUBSCRIBE *", "psubscribe * 1")
	c.expect("CONFIG SET notify-keyspace-events E$; PUBLISH news 1; PUBSUB NUMSUB news; SPUBLISH a 2", "OK; 2; news 1; 1")
	news.next("message news 1")
	all.next("pmessage * news 1")
	sharded.next("smessage a 2")
	for _, key := range []string{"a", "b"} {
		c.do("EVAL", "redis.call('PUBLISH', 'news', KEYS[1])", "1", key)
		news.next("message news " + key)
		all.next("pmessage * news " + key)
		c.do("SET", key, "1")
		all.next("pmessage * __keyevent@0__:set " + key)
	}
	fields := dial(t, p.Addr)
	fields.expect("SUBSCRIBE __subkeyevent@0__:hset", "subscribe __subkeyevent@0__:hset 1")
	c.expect("CONFIG SET notify-keyspace-events hT", "OK")
	for _, key := range []string{"{a}h", "{b}h"} {
		c.do("HSET", key, "f", "1")
		fields.next("message __subkeyevent@0__:hset 4:" + key + "|1:f")
		all.next("pmessage * __subkeyevent@0__:hset 4:" + key + "|1:f")
	}
	s.Move(s.All[1], s.All[0], slotOf("a"))
	sharded.expectClosed()
	s.Add(testcluster.Start(t, smallShard))
	all.expectClosed()
}

func TestSubscriberIsClosedWhilePopsAreHeldAtAllShards(t *testing.T) {
	testenv.FullOnly(t, "TestProxyFollowsTheShards")
	t.Parallel()
	launcher.Reserve(t, 4)
	s := testcluster.StartShards(t, 1, testcluster.Options{Nodes: 3, StandalonePorts: true})
	other := s.Add(testcluster.Start(t, smallShard))
	s.Move(s.All[0], other, slotOf("a"))
	p := other.StartProxy()
	subscriber, worker := dial(t, p.Addr), dial(t, p.Addr)
	// The proxy resumes no subscriber of invalidations.
	subscriber.expect("SUBSCRIBE __redis__:invalidate", "subscribe __redis__:invalidate 1")
	worker.send("BLPOP a 0")
	awaitBlocked(t, other.Nodes[0], 1)
	at := slices.IndexFunc(s.All[0].Nodes, func(n *testcluster.Node) bool { return n.InfoInt("clients", "pubsub_clients") == 1 })
	s.All[0].Nodes[at].Kill9()
	subscriber.expectClosed()
	if p.Metric("batches_settled_total") == 0 {
		t.Error("the subscriber was closed while the pop waited")
	}
	other.Do("RPUSH", "a", "job")
	worker.next("a job")
}

func TestDeadShardHoldsUpOnlyItsClients(t *testing.T) {
	testenv.FullOnly(t, "TestProxyFollowsTheShards")
	s := startShards(t, 2)
	p, hasty := s.All[0].StartProxy("--timeout", "10m"), s.All[0].StartProxy("--timeout", "2s")
	for i, keys := range [][2]string{{"{b}0", "{a}0"}, {"{a}1", "{b}1"}} {
		dead, lost, served := s.All[i], keys[0], keys[1]
		waiting, leaving, other, admin := dial(t, p.Addr), dial(t, p.Addr), dial(t, p.Addr), dial(t, hasty.Addr)
		for _, c := range []client{waiting, leaving, other, admin} {
			c.expect("DEL "+served+"; DEL "+lost, "0; 0")
		}
		dead.Nodes[0].Pause()
		leaving.send("INCR " + lost + "abandoned")
		testenv.Must(t, leaving.Close())
		waiting.send("INCR " + lost + "; INCR " + served)
		other.expect("INCR "+served, "1")
		dead.KillAll()
		other.expect("PING; INCR "+served, "PONG; 2")
		dial(t, p.Addr).expect("HELLO 2; SELECT 0; PING; INCR "+served, "server...; OK; PONG; 3")
		for c, args := range map[client][]string{admin: {"FLUSHALL"}, dial(t, hasty.Addr): {"ACL", "SETUSER", fmt.Sprint("user", i)}} {
			reply, err := c.Do(args...)
			testenv.Must(t, err)
			testenv.Contains(t, reply.Str, dead.ID[:8])
		}
		dead.Nodes[0].Restart()
		waiting.next("1; 4")
		hasty.AwaitNodes(2)
	}
}

func TestNewShardTakesOverWhatClientsRelyOn(t *testing.T) {
	testenv.FullOnly(t, "TestProxyFollowsTheShards")
	s := startShards(t, 1)
	first := s.All[0]
	p := first.StartProxy()
	admin, app := dial(t, p.Addr), dial(t, p.Addr)
	admin.expect("CONFIG SET notify-keyspace-events E$; ACL SETUSER app on >old ~* +@all", "OK; OK")
	app.expect("AUTH app old", "OK")

	second := newShardOf(t, s)
	s.Move(first, second, slotOf("a"))
	second.Await("the application is logged in at the new shard", func() bool {
		return strings.Contains(second.Do("CLIENT", "LIST").Str, "user=app")
	})
	admin.expect("ACL SETUSER app resetpass >new", "OK")
	listener := dial(t, p.Addr)
	listener.expect("SUBSCRIBE __keyevent@0__:set", "subscribe __keyevent@0__:set 1")
	app.expect("SET a 1", "OK")
	listener.next("message __keyevent@0__:set a")
	dial(t, p.Addr).expect("AUTH app old", "WRONGPASS...")
}

// newShardOf adds a shard as an operator does.
func newShardOf(t *testing.T, s *testcluster.Shards) *testcluster.Shard {
	added := testcluster.NewShard(testcluster.Start(t, smallShard))
	changeShards(t, s.All[0], "add-shard", added.Nodes[0].RespAddr)
	s.All = append(s.All, added)
	return added
}

func TestSlowSubscriberHoldsNoPops(t *testing.T) {
	testenv.FullOnly(t, "TestProxyFollowsTheShards")
	s := startShards(t, 2)
	p := s.All[0].StartProxy()
	c, subscriber, worker := dial(t, p.Addr), dial(t, p.Addr), dial(t, p.Addr)
	c.do("CONFIG", "SET", "client-output-buffer-limit", "pubsub 1mb 0 0")
	subscriber.expect("SUBSCRIBE news", "subscribe news 1")
	worker.send("BLPOP a 0")
	awaitBlocked(t, s.All[1].Nodes[0], 1)
	for c.do("PUBLISH", "news", strings.Repeat("x", 256<<10)).Int > 0 {
	}
	for err := error(nil); err == nil; {
		_, err = subscriber.Receive()
	}
	if p.Metric("batches_settled_total") != 0 {
		t.Error("the pop was interrupted")
	}
}
