package route

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
)

const outOfMemory = "-OOM no\r\n"

// outwait sends a pipeline, and lets the proxy's timeout pass before it matches the replies.
func (a *app) outwait(pipeline, pattern string) {
	a.world.t.Helper()
	a.send(pipeline)
	a.world.pass(a.world.cluster.Shared.Timeout + 100*time.Millisecond)
	a.expect(pattern)
}

// An error does not prove that a part has changed nothing, and the parts behind it have run meanwhile.
func TestOnlyThePartThatWasSentElsewhereIsSentAgain(t *testing.T) {
	for _, c := range []struct{ pipeline, replyOfB, want string }{
		{"MSET a 1 b 1 c 1", ok, "+OK"},
		{"MSET a 1 b 1 c 1", outOfMemory, "-UNKNOWN*at shard B (oom: no)"},
		{"MSET c 1, MSET b 1, MSET a 1", "-ERR halfway\r\n", "+OK -ERR halfway +OK"},
	} {
		w := newWorld(t, 4)
		w.cluster.Shared.Order = relay.Split
		client := w.connect()
		w.shards[1].replies["MSET"] = c.replyOfB
		w.move("c", w.shards[3])
		client.do(c.pipeline, c.want)
		w.expectArrived("MSET", 1, 1, 1, 1)
	}
}

func TestScatterWithoutOwnerRefusesWhatFollows(t *testing.T) {
	for pipeline, want := range map[string]string{
		"MSET a 1 b 1":           "-UNKNOWN*clusterdown*",
		"MGET a b":               "-NOTAPPLIED*no shard serves*",
		"APPEND b 1, APPEND a 1": "-NOTAPPLIED*no shard serves* 1",
	} {
		w := newWorld(t, 3)
		w.cluster.Shared.Order = relay.Split
		w.move("a", w.shards[2])
		w.move("b", nil)
		w.publish()
		w.connect().outwait(pipeline+", SELECT 1, APPEND c 1", want+" +OK -CLUSTERDOWN*")
		if w.values["c"] != "" {
			t.Errorf("a write overtakes %q", pipeline)
		}
	}
}

func TestSplitReadIsWholeOrFails(t *testing.T) {
	w, client, _, b := twoShards(t)
	w.cluster.Shared.Order = relay.Split
	w.shards[0].replies["EXISTS"], b.replies["EXISTS"] = ":2\r\n", ":1\r\n"
	client.do("EXISTS a a b", ":3")
	b.replies["EXISTS"], b.replies["MGET"] = outOfMemory, list()
	client.do("EXISTS a b, MGET a b", "-OOM no -ERR*too few values")
}

func TestWhatIsNeverSplit(t *testing.T) {
	w, client, a, b := twoShards(t)
	w.cluster.Shared.Order = relay.Split
	client.do("MSET a 1 b, MSETNX a 1 b 1", "-CROSSSLOT* -CROSSSLOT*")
	client.do("MULTI", "+OK")
	client.do("APPEND a 1, APPEND b 1, EXEC", "+QUEUED +QUEUED -CROSSSLOT*")
	w.expectRan(a, "")
	w.expectRan(b, "")
}

func TestWaitAsksTheShardsThatWereWrittenTo(t *testing.T) {
	for _, order := range []relay.Order{relay.ByConnection, relay.BySlot} {
		w := newWorld(t, 3)
		w.cluster.Shared.Order = order
		client := w.connect()
		client.do("GET b, GET c, WAIT 1 5", "*+OK")
		w.expectArrived("WAIT", 1, 0, 0)
		client.do("GET a, APPEND b 1, WAIT 1 5", "*+OK")
		w.expectArrived("WAIT", 0, 1, 0)
		client.do("APPEND c 1, GET a, WAIT 1 5", "*+OK")
		w.expectArrived("WAIT", 0, 1, 1)
		client.do("MULTI, WAIT 1 5, EXEC", "+OK +QUEUED +OK")
	}
}

func TestWaitCoversFanOutsAndScriptsThatFail(t *testing.T) {
	for first, waits := range map[string][]int{
		"DBSIZE":          {1, 0, 0},
		"CONFIG SET a b":  {1, 0, 0},
		"APPEND c 1":      {1, 0, 0},
		"EVAL x 1 c":      {0, 0, 1},
		"FLUSHALL":        {1, 1, 1},
		"FUNCTION LOAD x": {1, 1, 1},
	} {
		t.Run(first, func(t *testing.T) {
			w := newWorld(t, 3)
			w.shards[2].replies["APPEND"] = outOfMemory
			w.shards[2].replies["EVAL"] = "-ERR the script has failed after a write\r\n"
			w.connect().do(first+", WAIT 1 5", "*+OK")
			w.expectArrived("WAIT", waits...)
		})
	}
}

func TestReadOfAllShardsIsWholeOrFails(t *testing.T) {
	w, client, _, b := twoShards(t)
	b.replies["OWNING"] = outOfMemory
	client.do("DBSIZE", "-OOM no")
	delete(b.replies, "OWNING")
	w.move("b", nil)
	w.publish()
	client.outwait("DBSIZE, APPEND a 1", "-NOTAPPLIED*no shard serves* -CLUSTERDOWN*")
}

func TestShardThatIsConcernedAnswers(t *testing.T) {
	const notBusy, unkillable = "-NOTBUSY no\r\n", "-UNKILLABLE no\r\n"
	for _, c := range []struct{ a, b, want string }{
		{notBusy, notBusy, "-NOTBUSY no"}, {notBusy, ok, "+OK"}, {ok, notBusy, "+OK"}, {unkillable, ok, "+OK"},
		{notBusy, unkillable, "-UNKILLABLE no"}, {unkillable, notBusy, "-UNKILLABLE no"},
		{notBusy, elsewhere, "-NOTBUSY no"},
	} {
		_, client, a, b := twoShards(t)
		a.replies["SCRIPT"], b.replies["SCRIPT"] = c.a, c.b
		client.do("SCRIPT KILL", c.want)
	}
}

func TestBroadcastIsSentOnceAndNeverClaimsTooMuch(t *testing.T) {
	for _, c := range []struct {
		name, reply, want string
		arrivals          []int
	}{
		{"ACL", outOfMemory, "-UNKNOWN*at shard B (oom: no)", []int{1, 1}},
		{"ACL", elsewhere, "-UNKNOWN*at shard B (clusterdown*", []int{1, 1}},
		{"SHARDS", outOfMemory, "-UNKNOWN*at shard B (oom: no)", []int{1, 0}},
		{"SHARDS", bulk(`{"removed":true}`), "-CLUSTERDOWN*", []int{0, 0}},
		{"SHARDS", bulk("garbled"), "-CLUSTERDOWN*", []int{0, 0}},
	} {
		w, client, _, b := twoShards(t)
		b.replies[c.name] = c.reply
		client.outwait("ACL SETUSER u", c.want)
		w.expectArrived("ACL", c.arrivals...)
	}
}

// A shard is left out only if it follows another shard that gets the change.
func TestChangeOfUsersReachesEveryShardThatCannotCopyIt(t *testing.T) {
	followsA := bulk(`{"follows":"A","shards":[{"id":"A","cluster":"A"},{"id":"B","cluster":"B"}]}`)
	for name, views := range map[string][2]string{
		"a shard names no generations": {bulk(`{}`), bulk(`{"shards":[{"id":"A"},{"id":"B"}]}`)},
		"every shard follows":          {followsA, followsA},
	} {
		t.Run(name, func(t *testing.T) {
			w, client, a, b := twoShards(t)
			a.replies["SHARDS"], b.replies["SHARDS"] = views[0], views[1]
			client.do("ACL SETUSER u", "+OK")
			w.expectArrived("ACL", 1, 1)
		})
	}
}

func TestChangeOfUsersWaitsWhileAShardFollowsARemovedOne(t *testing.T) {
	w, client, a, b := twoShards(t)
	a.owned, b.owned = slots.Set{}, slots.All()
	w.publish()
	a.replies["SHARDS"] = elsewhere
	b.follows = a.id
	client.do("ACL SETUSER u", "")
	b.follows = ""
	client.expect("+OK")
	w.expectArrived("ACL", 0, 1)
}

func TestSilentShardIsNamedIfOthersWereLeftOut(t *testing.T) {
	for follows, want := range map[string]string{"A": "-CLUSTERDOWN no (shard A)", "": "-CLUSTERDOWN no"} {
		_, client, a, b := twoShards(t)
		b.follows = follows
		a.replies["ACL"], b.replies["ACL"] = "-CLUSTERDOWN no\r\n", "-CLUSTERDOWN no\r\n"
		client.do("ACL SETUSER u", want)
	}
}

// A shard without slots may have got those that have no known owner, and is then not removed.
func TestShardCountsAsRemovedOnlyIfAllSlotsHaveOwners(t *testing.T) {
	w, client, _, _ := twoShards(t)
	empty := w.addShard()
	w.publish()
	empty.replies["ACL"] = outOfMemory
	client.do("ACL SETUSER u", "-UNKNOWN*at shard C*")
	empty.replies["ACL"] = elsewhere
	client.do("ACL SETUSER u", "+OK")
	w.move("b", nil)
	w.publish()
	client.do("ACL SETUSER u", "-UNKNOWN*at shard C*")
}

func TestFlushRunsOnceAndOnlyWhileAllSlotsArePinned(t *testing.T) {
	for _, c := range []struct {
		name, reply, want string
		flushes, unpins   []int
	}{
		{"", "", "+OK 1", []int{1, 1}, []int{1, 1}},
		{"PIN", "-NOPERM no\r\n", "-NOPERM no 1", []int{0, 0}, []int{0, 1}},
		{"PIN", "-CLUSTERDOWN no\r\n", "-NOTAPPLIED clusterdown: nothing was flushed* -CLUSTERDOWN*", []int{0, 0}, []int{0, 1}},
		{"OWNING", outOfMemory, "-UNKNOWN*at shard A (oom: no) 1", []int{1, 1}, []int{1, 1}},
		{"OWNING", elsewhere, "-UNKNOWN*at shard A (clusterdown* 1", []int{1, 1}, []int{1, 1}},
	} {
		w, client, a, _ := twoShards(t)
		a.replies[c.name] = c.reply
		client.outwait("FLUSHALL, APPEND b 1", c.want)
		w.expectArrived("OWNING", c.flushes...)
		w.expectArrived("UNPIN", c.unpins...)
	}
}

func TestNothingIsFlushedWhileASlotHasNoOwner(t *testing.T) {
	w, client, _, _ := twoShards(t)
	w.move("b", nil)
	w.publish()
	client.outwait("FLUSHALL", "-CLUSTERDOWN*")
	w.expectArrived("OWNING", 0, 0)
}

func TestFanOutsOutlastTheEndOfTheShards(t *testing.T) {
	for pipeline, want := range map[string]string{"DBSIZE": ":0", "SCRIPT LOAD x": "+OK", "MSET a 1 b 1": "+OK"} {
		w, client, a, b := twoShards(t)
		w.cluster.Shared.Order = relay.Split
		b.replies["SCRIPT"] = elsewhere
		w.move("b", a)
		w.shards = w.shards[:1]
		client.do(pipeline, want)
	}
}

func TestScatteredCommandKeepsItsOwnReply(t *testing.T) {
	w, client, _, b := twoShards(t)
	w.cluster.Shared.Order = relay.BySlot
	client.do("APPEND a 1, APPEND b 1", "1 1")
	client.send("APPEND a 2, APPEND b 2")
	b.down = true
	client.transportAt(b).lose(relay.Died)
	w.pass(w.cluster.Shared.Timeout)
	client.expect("12 -UNKNOWN the write may or may not have been applied*")
}

func TestRefusedLoginEndsAScatteringApplication(t *testing.T) {
	for seed := range uint64(8) {
		w, client, _, b := twoShards(t)
		w.random = rand.New(rand.NewPCG(seed, 1))
		w.cluster.Shared.Order = relay.BySlot
		b.replies["AUTH"] = "-WRONGPASS no\r\n"
		client.do("AUTH u p, GET b, GET b, GET a", "+OK -WRONGPASS*closed")
	}
}

// The other shards are not read while their replies pile up, so a shard that has answered must not be awaited.
func TestScatterAwaitsOnlyAShardThatOwesAReply(t *testing.T) {
	w, client, a, b := twoShards(t)
	w.cluster.Shared.Order = relay.BySlot
	client.do("GET a, GET b", "*")
	a.down, b.down = true, true
	a.replies["GET"] = elsewhere
	client.do("GET a, GET b", "")
	if client.router.fanOut.awaited != a {
		t.Error("the shard of the first command is not awaited")
	}
	a.down = false
	client.expect("")
	if client.router.fanOut.awaited != nil {
		t.Error("a shard is awaited that has answered")
	}
}

func TestRefusedSubscriptionIsAnsweredOnce(t *testing.T) {
	_, client, a, _ := twoShards(t)
	a.replies["SUBSCRIBE"] = "-NOPERM no\r\n"
	client.do("SUBSCRIBE ch, PING", "-NOPERM no +PONG")
}
