package route

import (
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
	"weak"

	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
)

// inSlotOrder is twoShards for an application that has a connection and a link at both. The keys a and b are "0".
func inSlotOrder(t *testing.T) (w *world, client *app, a, b *modelShard) {
	w, client, a, b = twoShards(t)
	w.cluster.Shared.Order = relay.BySlot
	client.do("APPEND a 0, APPEND b 0", "0 0")
	a.ran, b.ran = nil, nil
	return w, client, a, b
}

const (
	transactionAtA = "MULTI, APPEND a 1, EXEC"
	transactionAtB = "MULTI, APPEND b 1, EXEC"
	atBoth         = transactionAtA + ", " + transactionAtB
)

func TestRoundTripsOfAPipeline(t *testing.T) {
	script := "EVALSHA " + digestOf("s") + " 1 @"
	for _, c := range []struct {
		order relay.Order
		// The commands are repeated 50 times, with the keys a and b in turn for "@".
		commands string
		atA, atB int
	}{
		{relay.BySlot, "MULTI, INCR @, EXPIRE @ 60, EXEC", 1, 1},
		{relay.BySlot, "MULTI, GET @, TTL @, EXEC", 1, 1},
		{relay.BySlot, "GET @, MULTI, INCR @, " + script + ", EXEC, SET @ 1, HGETALL @, " + script, 1, 1},
		{relay.BySlot, "SET @ 1, PING, ECHO x, TIME, SELECT 0, XREAD STREAMS @ 0, MULTI, GET @, EXEC", 1, 1},
		{relay.BySlot, "XADD @ * f v, XREADGROUP GROUP g c STREAMS @ >", 1, 1},
		{relay.BySlot, "SET @ 1, PUBLISH ch 1, MULTI, INCR @, EXEC", 2, 1},
		{relay.BySlot, "MULTI, INCR @, EXEC, LPOP {@}q", 1, 1},
		{relay.ByConnection, "MULTI, INCR b, EXPIRE b 60, EXEC, MULTI, GET b, EXEC", 0, 1},
		{relay.ByConnection, "MULTI, INCR @, EXEC, MULTI, INCR {@}2, EXEC", 25, 25},
	} {
		w, client, a, b := twoShards(t)
		w.cluster.Shared.Order = c.order
		pair := strings.ReplaceAll(c.commands, "@", "a") + "," + strings.ReplaceAll(c.commands, "@", "b")
		client.do("SCRIPT LOAD s,"+pair, "*")
		a.trips, b.trips = 0, 0
		client.do(strings.Repeat(pair+",", 24)+pair, "*+OK*")
		if a.trips != c.atA || b.trips != c.atB {
			t.Errorf("%q takes %d and %d round trips, want %d and %d", c.commands, a.trips, b.trips, c.atA, c.atB)
		}
		if size := client.router.Memory(); size != 0 {
			t.Errorf("after %q, the connection holds %d bytes", c.commands, size)
		}
	}
}

func TestSelectOfThePresentDatabaseChangesNothing(t *testing.T) {
	_, client, _, b := inSlotOrder(t)
	client.do("SELECT 7, GET a, GET b", "+OK 0 0")
	b.trips = 0
	client.do("GET a, GET b, SELECT 7, GET b, SELECT 7, GET b", "0 0 +OK 0 +OK 0")
	client.do("GET b", "0")
	if b.trips != 2 {
		t.Errorf("two pipelines take %d round trips", b.trips)
	}
	client.do("SELECT 8, APPEND a x, APPEND b x", "+OK 0x8 0x8")
}

func TestScatteredTransactionFollowsItsSlot(t *testing.T) {
	for name, replies := range map[string]map[string]string{
		"at EXEC":                 {},
		"while queuing":           {"APPEND": elsewhere},
		"before its EXEC is sent": {"APPEND": elsewhere, "OPEN": outOfMemory},
	} {
		t.Run(name, func(t *testing.T) {
			w, client, a, b := twoShards(t)
			w.cluster.Shared.Order = relay.BySlot
			b.replies = replies
			w.move("b", a)
			client.do(atBoth+", APPEND b 2, "+transactionAtB, "+OK +QUEUED 1 +OK +QUEUED 1 12 +OK +QUEUED 121")
			w.expectRan(b, "")

			b.replies = nil
			w.move("b", b)
			w.publish()
			client.do("GET b, "+atBoth, "121 +OK +QUEUED 11 +OK +QUEUED 1211")
		})
	}
}

func TestTransactionThatHasRunIsNotSentAgainWithAMisroutedCommand(t *testing.T) {
	w, client, _, _ := inSlotOrder(t)
	w.move("b", w.addShard())
	client.do("APPEND b 1, "+transactionAtA, "01 +OK +QUEUED 01")
}

// The first copy may have run, and a helper would not know which writes to refuse.
func TestSecondCopyOfAPipelineIsNotScattered(t *testing.T) {
	const pipeline = "GET a, APPEND a 1, APPEND b 1"
	w, client, _, _ := inSlotOrder(t)
	client.send(pipeline)
	w.now = w.now.Add(relay.HangUpCountsAfter)
	client.router.ClientHungUp(w.now)
	w.connect().do(pipeline, "0 -UNKNOWN the write was not run again* -UNKNOWN the write was not run again*")
}

func TestExecCarriesTheOutcomeOfAScatteredTransaction(t *testing.T) {
	for answered := range 4 { // The node answers so many of NEXT, MULTI and APPEND.
		for name, c := range map[string]struct {
			fault func(w *world, b *modelShard)
			want  string
		}{
			"failover":      {func(*world, *modelShard) {}, "01 +OK"},
			"no leader":     {func(_ *world, b *modelShard) { b.down = true }, "-UNKNOWN* -CLUSTERDOWN*"},
			"no owner":      {func(w *world, _ *modelShard) { w.move("b", nil) }, "-NOTAPPLIED*no shard serves* -CLUSTERDOWN*"},
			"refused login": {func(_ *world, b *modelShard) { b.replies["AUTH"] = "-WRONGPASS no\r\n" }, "-UNKNOWN*"},
		} {
			t.Run(name, func(t *testing.T) {
				w, client, _, b := inSlotOrder(t)
				client.do("AUTH u p, DEL a, DEL b", "+OK :1 :1")
				client.send(atBoth + ", PUBLISH ch 1")
				for range answered {
					client.transportAt(b).step()
				}
				c.fault(w, b)
				client.transportAt(b).lose(relay.Died)
				w.pass(w.cluster.Shared.Timeout + time.Second)
				client.expect("+OK +QUEUED 01 +OK +QUEUED " + c.want)
			})
		}
	}
}

func TestCommandsBehindARefusedMultiRunOnce(t *testing.T) {
	w, client, a, b := inSlotOrder(t)
	b.replies["MULTI"] = "-NOPERM no\r\n"
	client.send("GET a, MULTI, APPEND b 1, APPEND b 2, EXEC")
	for w.values["b"] == "0" {
		client.transportAt(b).step()
	}
	w.move("b", a)
	client.expect("0 -NOPERM no 01 012 -ERR EXEC without MULTI")
}

func TestWatchDecidesOnlyItsOwnTransactionInSlotOrder(t *testing.T) {
	for before, want := range map[string]string{
		"WATCH a, APPEND a x":                 "+OK +QUEUED nil +OK +QUEUED 01",
		"WATCH a b":                           "+OK +QUEUED -CROSSSLOT* +OK +QUEUED 01",
		"WATCH b, APPEND b x, GET a, UNWATCH": "+OK +QUEUED 01 +OK +QUEUED 0x1",
	} {
		_, client, _, _ := inSlotOrder(t)
		client.do(before, "*")
		client.do(atBoth, want)
	}
	_, client, _, _ := inSlotOrder(t)
	client.do("WATCH b, GET a, APPEND b x, "+transactionAtB, "+OK 0 0x +OK +QUEUED nil")
}

func TestScriptsFollowAScatteredTransaction(t *testing.T) {
	w, client, _, _ := inSlotOrder(t)
	pipeline := "GET a, MULTI, EVALSHA " + digestOf("s") + " 1 b, APPEND b 1, EXEC"
	client.do(pipeline, "0 +OK +QUEUED +QUEUED -NOSCRIPT* 01")
	client.do("EVAL s 1 a, "+pipeline, "+OK 0 +OK +QUEUED +QUEUED +OK 011")
	w.move("b", w.addShard())
	client.do(pipeline, "0 +OK +QUEUED +QUEUED +OK 0111")
}

func TestHangUpDuringScatteredTransactions(t *testing.T) {
	for _, c := range []struct {
		waited        time.Duration
		want          string
		cancellations int64
	}{{0, "+OK +QUEUED 01 +OK +QUEUED 01 closed", 0}, {time.Second, "closed", 2}} {
		w, client, _, _ := inSlotOrder(t)
		client.send(atBoth)
		client.router.ClientHungUp(w.now.Add(c.waited))
		client.expect(c.want)
		if got := w.cluster.Shared.Cancellations.Standing(); got != c.cancellations {
			t.Errorf("after %s there are %d cancellations", c.waited, got)
		}
	}
}

// The proxy closes clients to get memory back, and a closed client's Router stays reachable until its sockets have ended.
func TestClosedRouterFreesTheRepliesOfItsScatter(t *testing.T) {
	w, client, a, b := inSlotOrder(t)
	a.down = true
	client.transportAt(a).lose(relay.Died)
	client.send("GET a, GET b")
	w.pass(time.Millisecond)
	held := client.transportAt(b).upstream.lastReplied
	if held == nil {
		t.Fatal("the reply of b does not wait for that of a")
	}
	subrequest := weak.Make(held.parts[0].subrequest)

	client.router.Abort()
	runtime.GC()
	if subrequest.Value() != nil {
		t.Error("the reply of b is still kept")
	}
	runtime.KeepAlive(client)
}

func TestPopsThatAScatterHoldsGoBack(t *testing.T) {
	for name, c := range map[string]struct {
		pipeline string
		unsent   int
		from     []int
	}{
		"held behind a shard that is down": {"LPOP b, GET a, APPEND b 1, LPOP b, LPOP b", 0, []int{2}},
		"passed on, but not sent":          {"APPEND b 1, LPOP b, GET a", len("$2\r\n01\r\n"), []int{1}},
		"sent":                             {"LPOP b, GET a", 0, nil},
	} {
		w, client, a, b := inSlotOrder(t)
		client.router.TrackOutput()
		a.down = true
		client.transportAt(a).lose(relay.Died)
		client.send(c.pipeline)
		w.pass(time.Millisecond)
		client.router.Unsent(c.unsent)
		client.router.Abort()
		client.router.Undelivered()
		cancellations, _ := w.cluster.Shared.Cancellations.Next(&b.relay)
		var from []int
		for _, cancellation := range cancellations {
			from = append(from, cancellation.From)
		}
		if !slices.Equal(from, c.from) {
			t.Errorf("%s: the pops go back from the positions %v, want %v", name, from, c.from)
		}
	}
}
