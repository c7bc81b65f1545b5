package route

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// underWay returns the names of the application's commands that each shard has yet to run.
func (a *app) underWay() string {
	var words []string
	for _, s := range a.world.shards {
		prefix := s.id + ":"
		for _, args := range a.transportAt(s).conn.input {
			if args[0] != "REDOUBT" {
				words = append(words, prefix+args[0])
				prefix = ""
			}
		}
	}
	return strings.Join(words, " ")
}

// The application was last at shard B. A shard would refuse what is not its own, so only the first attempt shows a
// wrong choice.
func TestWhatLeavesFirstAndForWhichShard(t *testing.T) {
	// A pop of GLIDE has a deadline, which the Session can keep only if it sends the pop itself.
	const asGlide = "CLIENT SETINFO LIB-NAME GlidePy, GET a, GET b"
	scanOfB := fmt.Sprint("SCAN ", link.Cursor{BySlot: true, Order: 1, Slot: slots.Of([]byte("b"))}.Number())
	for _, c := range []struct {
		order                  relay.Order
		before, pipeline, want string
	}{
		{pipeline: "PING, GET a, PING, GET a, GET b", want: "A:PING GET PING GET"},
		{pipeline: "GET a, PUBLISH ch 1, GET b", want: "A:GET PUBLISH"},
		{pipeline: "GET a, FT.DROPINDEX i", want: "A:GET"},
		{pipeline: "GET a, WIPE", want: "A:GET"},
		{pipeline: "GET a, INFO", want: "A:GET"},
		{pipeline: "GET a, DBSIZE", want: "A:GET"},
		{pipeline: "GET", want: "B:GET"},
		{pipeline: "KEYS", want: "A:KEYS"},
		{pipeline: "RENAME b", want: "A:RENAME"},
		{pipeline: "BLPOP $ 1", want: "A:BLPOP"},
		{pipeline: "XREAD STREAMS b $", want: "B:XREAD"},

		{pipeline: "MULTI, APPEND b 1, PUBLISH ch 1, EXEC", want: "B:MULTI APPEND PUBLISH EXEC"},
		{pipeline: "GET a, MULTI, APPEND b 1, EXEC", want: "A:GET"},
		{pipeline: "MULTI, PING, GET a, EXEC", want: "A:MULTI PING GET EXEC"},
		{pipeline: "MULTI, DISCARD, GET a", want: "B:MULTI"},
		{before: "MULTI, APPEND b 1, PING", pipeline: "EXEC, MULTI, GET a, EXEC", want: "B:EXEC"},
		{before: "WATCH b, GET a", pipeline: "MULTI, PING, EXEC", want: "B:MULTI PING EXEC"},

		{pipeline: "XLEN __feed__:{a}:B", want: "B:XLEN"},
		{pipeline: "XLEN __feed__:{a}:Z", want: "A:XLEN"},
		{pipeline: "APPEND __feed__:{a}:B 1", want: "A:APPEND"},
		{pipeline: "XREAD STREAMS {a}:B __feed__:{a} 0 0", want: "A:XREAD"},
		{pipeline: "XREAD COUNT __feed__:f COUNT 1", want: "A:XREAD"},

		{order: relay.BySlot, pipeline: "GET a, GET b, GET a", want: "A:GET GET B:GET"},
		{order: relay.BySlot, pipeline: "GET a, WATCH b", want: "A:GET"},
		{order: relay.BySlot, pipeline: "APPEND a 1, " + scanOfB, want: "A:APPEND"},
		{order: relay.BySlot, pipeline: "GET b, XLEN __feed__:{a}:B", want: "B:GET XLEN"},
		{order: relay.BySlot, pipeline: "PING, GET b, GET a, TIME, ECHO x, GET a", want: "A:GET GET B:PING GET TIME ECHO"},
		{order: relay.BySlot, pipeline: "GET b, MULTI, PING, EXEC, GET a", want: "B:GET"},
		{order: relay.BySlot, pipeline: "GET a, SELECT 1, GET b", want: "A:GET"},
		{order: relay.BySlot, pipeline: "GET a, MULTI, PING, GET b, EXEC", want: "A:GET B:MULTI PING GET EXEC"},
		{order: relay.BySlot, pipeline: "GET a, MULTI, GET b", want: "A:GET"},
		{order: relay.BySlot, pipeline: "GET a, MULTI x, GET b, EXEC", want: "A:GET"},
		{order: relay.BySlot, pipeline: "GET a, MULTI, GET b, DISCARD, EXEC", want: "A:GET"},
		{order: relay.BySlot, pipeline: "GET a, MULTI, GET b, GET a, EXEC", want: "A:GET"},
		{order: relay.BySlot, pipeline: "GET a, MULTI, GET b, SELECT 0, EXEC", want: "A:GET"},
		{order: relay.BySlot, pipeline: "GET a, MULTI, GET b, PUBLISH ch 1, EXEC", want: "A:GET"},
		{order: relay.BySlot, pipeline: "SET b 1, PUBLISH ch 1, SET a 1, GET b", want: "A:SET B:SET"},
		{order: relay.BySlot, pipeline: "SET b 1, PUBLISH ch 1, SET a 1 GET", want: "B:SET"},
		{order: relay.BySlot, pipeline: "SET b 1, PUBLISH ch 1, EVAL s 1 a", want: "B:SET"},
		{order: relay.BySlot, pipeline: "SET b 1, PUBLISH ch 1, PING, SET a 1", want: "A:SET B:SET PING"},
		{order: relay.BySlot, before: "HELLO 3, SUBSCRIBE ch", pipeline: "SET b 1, PUBLISH ch 1, SET a 1", want: "B:SET"},
		{order: relay.BySlot, pipeline: "XREAD STREAMS a 0, GET b", want: "A:XREAD B:GET"},
		{order: relay.BySlot, before: asGlide, pipeline: "GET a, GET b", want: "A:GET B:GET"},
		{order: relay.BySlot, before: asGlide, pipeline: "GET a, LPOP b", want: "A:GET"},
		{order: relay.Split, pipeline: "SCAN 0, MGET a b", want: "A:SCAN"},
		{order: relay.Split, pipeline: "MSET a 1 b 1 {a}2 1", want: "A:MSET B:MSET"},
	} {
		w, client, _, _ := twoShards(t)
		w.cluster.Shared.Order = c.order
		client.do("APPEND a 1, APPEND b 1", "1 1")
		client.do("GET b", "1")
		if c.before != "" {
			client.do(c.before, "*")
		}
		client.send(c.pipeline)
		if got := client.underWay(); got != c.want {
			t.Errorf("of %q, %q leaves first, want %q", c.pipeline, got, c.want)
		}
	}
}

func TestSelectOfThePresentDatabaseDoesNotEndARun(t *testing.T) {
	_, client, _, _ := twoShards(t)
	client.send("GET a, SELECT 0, GET a, SELECT 1, GET a")
	if calls := client.router.nextRun().calls; calls != 3 {
		t.Errorf("the run has %d commands", calls)
	}
}

func TestKeyThatIsNamedLikeAFeedReachesItsOwner(t *testing.T) {
	w, client, a, _ := twoShards(t)
	client.do("XLEN __feed__:{a}:B", "+OK")
	w.expectRan(a, "XLEN __feed__:{a}:B")
}

// The read may have to be sent to another node, where "$" would skip the entries that were added meanwhile.
func TestLastIDIsResolvedWithoutShardsToo(t *testing.T) {
	w := newWorld(t, 1)
	w.shards[0].replies["XREVRANGE"] = list(list(bulk("5-1"), list()))
	w.connect().do("XREAD BLOCK 0 STREAMS s $", "+OK")
	w.expectRan(w.shards[0], "XREAD BLOCK 0 STREAMS s 5-1")
}

func TestRefusedCommandFailsItsTransaction(t *testing.T) {
	for _, refused := range []string{"WIPE", "SUBSCRIBE", "FLUSHALL"} {
		w, client, a, _ := twoShards(t)
		client.do("MULTI, APPEND a 1, "+refused+", EXEC", "+OK +QUEUED -ERR* -EXECABORT*")
		w.expectRan(a, "")
	}
}

func TestTablesAreEqualOnlyIfTheyRouteAlike(t *testing.T) {
	a, b := new(modelShard), new(modelShard)
	split := func(home Shard, last int) *Table {
		return NewTable(home, []*Owner{{Shard: a, Slots: slots.Range(0, last)}, {Shard: b}})
	}
	tables := func() []*Table {
		rehearsed := PlainTable(a)
		rehearsed.Routed = true
		return []*Table{PlainTable(a), PlainTable(b), rehearsed, split(a, 1), split(b, 1), split(a, 2)}
	}
	for i, one := range tables() {
		for k, other := range tables() {
			if one.Equal(other) != (i == k) {
				t.Errorf("the Tables %d and %d are equal: %t", i, k, i != k)
			}
		}
	}
}

// The shard refuses a link before the login. By then the write that wanted it has followed its slot to another shard.
func TestRefusalOfALinkDoesNotOutlastItsWrite(t *testing.T) {
	for _, answersLate := range []bool{false, true} {
		w, client, a, b := twoShards(t)
		client.do("GET a", "")
		a.replies["OPEN"] = "-NOAUTH Authentication required.\r\n"
		a.down = answersLate
		client.send("APPEND a 1")
		w.move("a", b)
		w.publish()
		client.expect("1")
		client.do("AUTH secret", "+OK")
		client.send("APPEND c 1")
		a.down = false
		if answersLate {
			client.transportAt(a).step()
		}
		delete(a.replies, "OPEN")
		client.expect("1")
	}
}

// The shard is busy for longer than the pop's timeout, and then says that the slot has moved.
func TestLatePopStillFollowsItsSlot(t *testing.T) {
	w, client, a, b := twoShards(t)
	client.do("APPEND a 1", "1")
	client.send("BLPOP a 0.3")
	a.down = true
	w.move("a", b)
	w.pass(time.Second)
	a.down = false
	client.expect("*1")
}
