package route

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// twoShards returns an application, and the owners of the keys a and b.
func twoShards(t *testing.T) (w *world, client *app, a, b *modelShard) {
	w = newWorld(t, 2)
	return w, w.connect(), w.shards[0], w.shards[1]
}

// A new command on data that has no keys would otherwise go to one shard, and give a part of the answer.
func TestEveryCommandWithoutKeysHasARule(t *testing.T) {
	oneShardWillDo := strings.Fields(`scan swapdb publish restore-record feed|list feed|info ft.syndump ft.dictdump
		ft.explain ft.explaincli ft.aliaslist ft.cursor|read ft.cursor|del`)
	for spec := range commands().Each {
		if strings.Contains(spec.Name, "._") || strings.Contains(spec.Name, "|_") { // The shards send these to each other.
			continue
		}
		keyless := len(spec.Keys) == 0 && spec.KeysFunc == nil
		if keyless && spec.InFSM() && spec.Is(command.Write|command.ReadOnly|command.MayReplicate) && !spec.AllShards &&
			fanOuts[spec.Name] == nil && !slices.Contains(oneShardWillDo, spec.Name) {
			t.Errorf("%s needs an entry in fanOuts, or in this test", spec.Name)
		}
	}
	for name := range fanOuts {
		if commands().Get(name) == nil {
			t.Errorf("there is no command %s", name)
		}
	}
}

func TestWatch(t *testing.T) {
	w, client, a, b := twoShards(t)
	const transaction = "MULTI, APPEND b 1, EXEC"
	client.do("WATCH b, APPEND a x, DBSIZE, "+transaction, "+OK x :1 +OK +QUEUED 1")
	client.do("WATCH b, WATCH a, GET a, UNWATCH, APPEND b 2, "+transaction, "+OK -CROSSSLOT* x +OK 12 +OK +QUEUED 121")
	client.do("WATCH b, WATCH a, "+transaction, "+OK -CROSSSLOT* +OK +QUEUED -CROSSSLOT*")
	client.do("WATCH b, MULTI, KEYS x, EXEC", "+OK +OK -ERR KEYS covers all shards* -EXECABORT*")
	client.do("MULTI, KEYS x, APPEND b 1, EXEC", "+OK -ERR KEYS covers all shards* +QUEUED -EXECABORT*")
	client.do("WATCH b, GET a", "+OK x")
	client.transportAt(a).lose(relay.Died)
	client.do(transaction, "+OK +QUEUED 1211")
	for _, disturb := range []func(){
		func() { w.values["b"] = "changed" },
		func() { client.transportAt(b).lose(relay.Died) },
		func() { w.move("b", a) },
		func() { w.move("b", b); w.publish() },
	} {
		client.do("WATCH b, GET a", "+OK x")
		disturb()
		client.do(transaction, "+OK +QUEUED nil")
	}
}

func TestWatchOutlastsAnErrorAtAnotherShard(t *testing.T) {
	for _, mistake := range []string{"DISCARD", "WATCH"} {
		w, client, _, _ := twoShards(t)
		client.do("WATCH b, APPEND a x, "+mistake, "+OK x -ERR*")
		client.do("MULTI, APPEND b 1, EXEC", "+OK +QUEUED 1")

		client.do("WATCH b, GET a, "+mistake, "+OK x -ERR*")
		w.values["b"] = "changed"
		client.do("MULTI, APPEND b 1, EXEC", "+OK +QUEUED nil")
	}
}

func TestWatchDoesNotReturnWithItsSlot(t *testing.T) {
	w, client, a, b := twoShards(t)
	client.do("WATCH b", "+OK")
	w.move("b", a)
	client.do("WATCH b", "+OK")
	w.move("b", b)
	w.publish()
	client.do("MULTI, APPEND b 1, EXEC", "+OK +QUEUED nil")
}

func TestWaitsFollowTheirSlot(t *testing.T) {
	w, client, a, b := twoShards(t)
	client.send("BLPOP b 60")
	w.pass(20 * time.Second)
	w.move("b", a)
	w.values["b"] = "job"
	client.expect("job")
	w.expectRan(a, "BLPOP b 40.000")

	a.replies["XREVRANGE"] = list(list(bulk("5-1"), list()))
	a.replies["XREAD"] = elsewhere
	client.do("XREAD BLOCK 0 STREAMS b {b}2 $ 7", "")
	w.move("b", b)
	client.expect("+OK")
	w.expectRan(b, "XREAD BLOCK 0 STREAMS b {b}2 5-1 7")
}

func TestSlotWithoutOwner(t *testing.T) {
	w, client, _, _ := twoShards(t)
	w.move("b", nil)
	for pipeline, want := range map[string]string{
		"APPEND b 1, APPEND a 1": "-CLUSTERDOWN*no shard serves* -CLUSTERDOWN*", "DBSIZE": "-CLUSTERDOWN*",
	} {
		client.send(pipeline)
		w.pass(w.cluster.Shared.Timeout)
		client.expect(want)
	}
}

func TestPopWaitsForTheOwnerOfItsSlot(t *testing.T) {
	w, client, first, _ := twoShards(t)
	w.move("b", nil)
	client.send("BLPOP b 1")
	w.pass(3 * w.cluster.Shared.Timeout)
	client.expect("")
	w.move("b", first)
	w.values["b"] = "job"
	w.pass(time.Second)
	client.expect("job")
}

func TestDeadShardHoldsUpOnlyThoseWhoNeedIt(t *testing.T) {
	w, client, a, b := twoShards(t)
	client.do("APPEND a 1", "1")
	client.send("APPEND a 2")
	a.down = true
	client.transportAt(a).lose(relay.Died)
	w.pass(3 * time.Second)
	client.expect("-UNKNOWN*")
	other := w.connect()
	other.do("AUTH p, PING, MULTI, APPEND b 1, EXEC, SCRIPT LOAD x", "+OK +PONG +OK +QUEUED 1 +OK")
	other.do("INFO", "# Keyspace db0:keys=1,* # The keys of shard A could not be counted  # Next ")

	w.move("a", b) // The write that was given up could run if its slot came back.
	w.publish()
	other.do("APPEND a 3", "")
	_, done := w.cluster.Shared.Cancellations.Next(&a.relay)
	done()
	other.expect("13")
}

func TestReadsCoverAllShards(t *testing.T) {
	w, client, a, b := twoShards(t)
	client.do("APPEND a 1, APPEND b 1, APPEND c 1", "1 1 1")
	w.move("c", b)
	client.do("KEYS *, DBSIZE, INFO", "a b c :3 # Keyspace db0:keys=3,expires=2,avg_ttl=10  # Next ")
	a.ran, b.ran = nil, nil
	scan := fmt.Sprint("SCAN ", link.Cursor{BySlot: true, Order: 1, Slot: slots.Of([]byte("b"))}.Number())
	client.do("SCAN 0, XLEN __feed__:{b}:B, "+scan, "+OK +OK +OK")
	w.expectRan(a, "SCAN 0")
	w.expectRan(b, "XLEN __feed__:{b}:B, "+scan)
	a.replies["WAIT"], b.replies["WAIT"] = ":2\r\n", ":1\r\n"
	client.do("WAIT 2 5", ":1")
}

func TestChangesOfUsersSkipTheShardsThatCopyThem(t *testing.T) {
	w, client, a, b := twoShards(t)
	apart, ofFormerGeneration := w.addShard(), w.addShard()
	b.follows, ofFormerGeneration.follows = a.id, a.id+".1"
	a.replies["ACL"], apart.replies["ACL"], ofFormerGeneration.replies["ACL"] = ":2\r\n", ":1\r\n", ":0\r\n"
	b.replies["ACL"] = "-NOPERM the first shard's change has arrived\r\n"
	client.do("ACL DELUSER u v, ACL SETUSER u, ACL LOAD", ":2 :2 :2")
	w.expectArrived("ACL", 3, 0, 3, 3)
	client.do("CONFIG SET timeout 1", "+OK")
	w.expectArrived("CONFIG", 1, 1, 1, 1)
}

func TestChangesReachAllShardsOrSayWhereNot(t *testing.T) {
	w, client, a, b := twoShards(t)
	c := w.addShard()
	client.do("ACL SETUSER u", "+OK")
	w.move("c", c)
	client.do("FLUSHALL", "+OK")
	for _, s := range w.shards {
		w.expectRan(s, "ACL SETUSER u, FLUSHALL")
	}
	w.addShard()
	w.publish()
	w.shards = w.shards[:3] // The proxy does not know yet that the last one is removed.
	client.do("FLUSHDB", "+OK")
	w.publish()
	w.expectRan(a, "FLUSHDB")
	b.replies["SCRIPT"] = "-OOM no\r\n"
	client.do("SCRIPT LOAD x", "-UNKNOWN*at shard B (oom: no)")
	w.expectRan(a, "SCRIPT LOAD x")
	b.down = true
	client.transportAt(b).lose(relay.Died)
	for command, want := range map[string]string{
		"FLUSHALL": "-CLUSTERDOWN nothing was flushed, because shard B*", "ACL DELUSER u": "-UNKNOWN*at shard B (clusterdown*",
	} {
		client.send(command)
		w.pass(3 * time.Second)
		client.expect(want)
	}
	w.expectRan(a, "ACL DELUSER u")
}

func TestSplitting(t *testing.T) {
	w, client, a, b := twoShards(t)
	client.do("MGET a b", "-CROSSSLOT*")
	w.cluster.Shared.Order = relay.Split
	client.do("MSET a 1 b 2 c 3, MGET b a c b, DEL a b {a}2, RENAME a b", "+OK 2 1 3 2 :3 -CROSSSLOT*")
	client.do("MULTI, MGET a b, EXEC", "+OK +QUEUED -CROSSSLOT*")
	b.replies["MSET"] = "-OOM no\r\n"
	client.do("MSET a 1 b 2", "-UNKNOWN*at shard B (oom: no)")
	a.replies["MSET"] = "-OOM no\r\n"
	client.do("MSET a 1 b 2", "-OOM no")
	if size := client.router.Memory(); size != 0 {
		t.Errorf("an idle connection holds %d bytes", size)
	}
}

func TestHangUpDuringAScatter(t *testing.T) {
	for waited, wantCancellations := range map[time.Duration]int64{0: 0, time.Second: 2} {
		w, client, _, _ := twoShards(t)
		w.cluster.Shared.Order = relay.Split
		client.do("MSET a 1 b 1", "+OK")
		client.send("MSET a 2 b 2")
		client.router.ClientHungUp(w.now.Add(waited))
		client.expect("*closed")
		if got := w.cluster.Shared.Cancellations.Standing(); got != wantCancellations || (got == 0 && w.values["b"] != "2") {
			t.Errorf("after %s there are %d cancellations, and the values %v", waited, got, w.values)
		}
	}
}

// A write without an owner is sent many times within a moment. That must not pass for the loading of data.
func TestAbandonedWriteWithoutOwnerNeverRunsLate(t *testing.T) {
	for _, c := range []struct {
		// The slot has no owner for these times before and after the second write.
		before, after time.Duration
		want          string
	}{
		{0, 300 * time.Millisecond, "012"}, {0, time.Second, "02"}, {time.Second, 0, "012"},
	} {
		for seed := range uint64(16) {
			w, first, _, b := twoShards(t)
			w.random = rand.New(rand.NewPCG(seed, 1))
			w.cluster.Shared.Order = relay.Order(seed % 3)
			second := w.connect()
			first.do("APPEND b 0", "0")
			w.move("b", nil)
			first.send("APPEND b 1, APPEND a 1")
			first.router.ClientHungUp(w.now)
			w.pass(c.before)
			second.send("APPEND b 2")
			w.pass(c.after)
			w.move("b", b)
			w.pass(time.Second)
			if got := w.values["b"]; got != c.want {
				t.Errorf("with %+v and seed %d, the value is %q", c, seed, got)
			}
		}
	}
}

func TestScriptsFollowTheirCalls(t *testing.T) {
	w := newWorld(t, 1)
	client, a := w.connect(), w.shards[0]
	call := func(source string) string { return "EVALSHA " + digestOf(source) + " 1 b" }
	client.do("EVAL seen 1 b, MULTI, "+call("seen"), "+OK +OK +QUEUED")
	a.scripts[digestOf("unseen")] = "unseen"
	w.move("b", w.addShard())
	client.do("EXEC, "+call("unseen")+", "+call("unknown"), "+OK +OK -NOSCRIPT*")
	client.do("SCRIPT FLUSH, "+call("seen"), "+OK -NOSCRIPT*")
}

func TestScriptThatNoShardHas(t *testing.T) {
	for removed, want := range map[bool]string{false: "-NOSCRIPT*", true: "+OK"} {
		w, client, a, b := twoShards(t)
		client.do("EVAL s 1 b", "+OK")
		clear(b.scripts) // Another proxy has flushed it, or it has gone with its shard.
		w.move("b", a)
		if removed {
			w.addShard()
			w.shards = slices.Delete(w.shards, 1, 2)
		}
		w.publish()
		client.do("EVALSHA "+digestOf("s")+" 1 b", want)
	}
}

func TestScriptIsProvidedWhereverItIsCalled(t *testing.T) {
	call := "EVALSHA " + digestOf("s") + " 1 "
	w, client, _, _ := twoShards(t)
	client.do("EVAL s 1 a, WATCH b, MULTI", "+OK +OK +OK")
	client.do(call+"b, APPEND b 1, EXEC", "+QUEUED +QUEUED +OK 1")

	w.cluster.Shared.Order = relay.BySlot
	client.do(call+"a, "+call+"b", "+OK +OK")
	w.move("b", w.addShard())
	client.do(call+"a, "+call+"b", "+OK +OK")
}

func TestScriptIsKnownFromItsPlaceInAPipeline(t *testing.T) {
	w, client, _, _ := twoShards(t)
	w.cluster.Shared.Order = relay.BySlot
	call := "EVALSHA " + digestOf("s") + " 1 b"
	client.do(call+", EVAL s 1 a, "+call, "-NOSCRIPT* +OK +OK")
}

func TestOrderOfPipelines(t *testing.T) {
	long := strings.Repeat("APPEND a 1, APPEND b 1, ", slowChangesMin) + "PING"
	for order, want := range map[relay.Order]struct{ batches, slow int64 }{
		relay.ByConnection: {2 * slowChangesMin, 1}, relay.BySlot: {2, 0},
	} {
		w, client, _, _ := twoShards(t)
		counters := &w.cluster.Shared.Counters
		w.cluster.Shared.Order = order
		client.do(long, "1 1 11 11 *")
		batches := counters.Batches.Load()
		client.do("MSET a 1 b 1, APPEND a 1, APPEND b 1", "-CROSSSLOT*")
		if batches != want.batches || counters.Slow.Load() != want.slow {
			t.Errorf("order %d: %d batches, %d slow pipelines", order, batches, counters.Slow.Load())
		}
	}
}

// A password may change before the application first needs a shard.
func TestLoginReachesAllShardsAtOnce(t *testing.T) {
	w, client, _, b := twoShards(t)
	client.do("AUTH u p", "+OK")
	c := w.addShard()
	w.move("c", c)
	w.publish()
	client.expect("")
	b.replies["AUTH"], c.replies["AUTH"] = "-WRONGPASS no\r\n", "-WRONGPASS no\r\n"
	client.do("APPEND b 1, APPEND c 2", "1 2")
}

func TestSubscriptions(t *testing.T) {
	w, client, a, b := twoShards(t)
	client.do("SUBSCRIBE ch __keyevent@0__:del", "subscribe ch :1 subscribe __keyevent@0__:del :2")
	w.expectRan(b, "SUBSCRIBE __keyevent@0__:del")
	if atA, atB := client.transportAt(a).conn.mode, client.transportAt(b).conn.mode; atA != "sharded" || atB != "events" {
		t.Errorf("the modes are %s and %s", atA, atB)
	}
	client.transportAt(b).message("first")
	a.replies["MULTI"] = "-ERR only SUBSCRIBE\r\n"
	client.do("GET b, MULTI", "message ch first -ERR Can't execute 'get'* -ERR only SUBSCRIBE")
	client.send("UNSUBSCRIBE")
	client.transportAt(a).step()
	client.transportAt(b).message("last")
	client.expect("message ch last unsubscribe ch :1 unsubscribe __keyevent@0__:del :0")
	client.do("SSUBSCRIBE a, SSUBSCRIBE b, SUNSUBSCRIBE, APPEND b 1", "ssubscribe a :1 ssubscribe b :2 sunsubscribe ? :1 sunsubscribe ? :0 1")
}

// A proxy that has just started accepts clients before it knows the shards.
func TestSubscriptionThatHasNotLeftSurvivesNewShards(t *testing.T) {
	w := newWorld(t, 1)
	client := w.connect()
	client.send("PSUBSCRIBE *")
	added := w.addShard()
	w.publish()
	client.expect("psubscribe :1")
	w.expectRan(added, "PSUBSCRIBE *")
}

func TestPublishGoesToTheSubscribers(t *testing.T) {
	w, client, a, _ := twoShards(t)
	client.do("GET b, PUBLISH ch 1, GET b, MULTI, PUBLISH ch 2", "*")
	client.do("EXEC", "+OK")
	w.expectRan(a, "PUBLISH ch 1, EXEC, PUBLISH ch 2")
}

func TestWhoIsClosed(t *testing.T) {
	add := func(w *world, _ *app) { w.addShard() }
	removeHome := func(w *world, _ *app) { w.shards = w.shards[1:] }
	lose := func(how relay.Loss) func(*world, *app) {
		return func(w *world, client *app) { client.transportAt(w.shards[1]).lose(how) }
	}
	idleOut := func(w *world, client *app) {
		w.shards[1].closesIdle = true
		lose(relay.Dismissed)(w, client)
	}
	for _, tc := range []struct {
		shards   int
		pipeline string
		event    func(*world, *app)
		want     string
	}{
		{1, "SUBSCRIBE ch", add, ""},
		{1, "SUBSCRIBE ch, PING __keyevent@0__:del", add, ""},
		{1, "SUBSCRIBE __keyevent@0__:del", add, "pops-held closed"},
		{1, "PSUBSCRIBE __key*", add, "pops-held closed"},
		{1, "CLIENT TRACKING on", add, "closed"},
		{1, "MONITOR", add, "closed"},
		{2, "PSUBSCRIBE news*", add, ""},
		{2, "PSUBSCRIBE *", add, "pops-held closed"},
		{2, "PSUBSCRIBE *", lose(relay.Died), "closed"},
		{2, "GET b, SUBSCRIBE ch", lose(relay.Died), ""},
		{2, "SUBSCRIBE ch", removeHome, "pops-held closed"},
		{2, "GET b, GET a", removeHome, ""},
		{2, "GET b, GET a", lose(relay.Dismissed), "closed"},
		{2, "GET b, GET a", idleOut, ""},
		{2, "GET a, GET b", idleOut, "closed"},
	} {
		t.Run(tc.pipeline, func(t *testing.T) {
			w := newWorld(t, tc.shards)
			client, first := w.connect(), w.shards[0]
			client.do(tc.pipeline, "*")
			tc.event(w, client)
			w.publish()
			client.expect(tc.want)
			if first != w.shards[0] && client.transportAt(first) != nil {
				t.Error("a connection to the removed shard stays")
			}
		})
	}
}

func TestRefusals(t *testing.T) {
	w, client, _, b := twoShards(t)
	client.do("CLIENT TRACKING on, CLIENT TRACKING off, WIPE", "-ERR CLIENT TRACKING is not supported* +OK -ERR unknown command 'WIPE'*")
	client.do("REDOUBT LINK OWNING 1 FLUSHALL", "-ERR REDOUBT LINK is not allowed*")
	client.do("CLIENT REPLY off, GET a", "-ERR CLIENT REPLY is not supported* closed")
	b.replies["AUTH"] = "-WRONGPASS no\r\n"
	w.connect().do("AUTH u p, DBSIZE", "+OK -WRONGPASS no closed")
	w.connect().do("AUTH u p, APPEND b 1", "+OK closed")
	w.expectRan(b, "")
}
