package content

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

func TestEveryTypeHasAReader(t *testing.T) {
	for _, v := range fsm.ValueTypes() {
		if types[v.Name].read == nil {
			t.Errorf("the table of types lacks %s", v.Name)
		}
	}
}

// many repeats a text with a number, often enough for several pages.
func many(format string) (text string) {
	for i := 1; i <= 2*pageElements+1; i++ {
		text += fmt.Sprintf(format, i)
	}
	return text
}

func TestOnlyContentCounts(t *testing.T) {
	const group = "XADD K 1-1 f v; XGROUP CREATE K g 0; XREADGROUP GROUP g c STREAMS K >"
	c := resptest.Start(t).Dial(t)
	for i, s := range []struct{ create, recode, change, shown string }{
		{"SET K 12", "SET K 1; APPEND K 2", "INCR K", `string "13"`},
		{"SET K v", "", "PEXPIREAT K 4102444800001", "expires 2100-01-01T00:00:00.001Z"},
		{"SET K v", "", "DEL K", "absent"},
		{"SET K b", "", "DEL K; SADD K b", "set"},
		{"SET K v", "", "SET K \x1b[2J", `"\x1b[2J"`},
		{"SETRANGE K 131072 a", "", "SETRANGE K 131072 b", "@131072=b"},
		{"PFADD K" + many(" %d"), "PFDEBUG TODENSE K; PFCOUNT K", "PFADD K new", "HyperLogLog"},
		{"RPUSH K a b", "", "LMOVE K K LEFT RIGHT", "0=b, 1=a"},
		{"RPUSH K" + many(" %d"), "", "LSET K -1 x", "257 elements, checksum"},
		{"SADD K" + many(" %d"), "SADD K x; SREM K x", "SREM K 7", "256 members"},
		{"ZADD K" + many(" 1 m%d"), "", "ZADD K 1.0000000000000002 m99", "257 members"},
		{"HSET K a 1 b 2", "HDEL K a; HSET K a 1", "HSET K b 3", "{b=3, …}"},
		{"HSET K a 1", "", "HPEXPIREAT K 4102444800000 FIELDS 1 a", "expiry(a)=2100"},
		{"HSET K" + many(" f%d "+strings.Repeat("v", 70)), "", "HSET K f9 w", "257 fields"},
		{many("XADD K %d-1 f v;"), "", "XDEL K 257-1", "256 messages"},
		{group, "", "XCLAIM K g d 0 1-1 JUSTID", `pending(g)1-1="d, delivery 1"`},
		{group, "", "XGROUP SETID K g 0", "group(g)=0-0"},
		{group, "", "XSETID K 5-5", "last-id=5-5"},
		{`JSON.SET K $ {"a":[1],"b":1e2}`, `JSON.SET K $ {"b":100.0,"a":[1]}`, `JSON.SET K $.a[0] "1"`, "$.a[0]='1'"},
		{many("TS.ADD K %d 1;"), "TS.ALTER K CHUNK_SIZE 128", "TS.ADD K 257 2 ON_DUPLICATE LAST", "257 samples"},
		{"TS.CREATE K", "", "TS.ALTER K LABELS a b", "labels(a)"},
		{"TS.CREATE K", "", "TS.CREATE sums; TS.CREATERULE K sums AGGREGATION sum 10", "rules(sums)"},
		{"BF.ADD K a", "", "DEL K; BF.ADD K b", "table0"},
		{"CF.ADD K a", "", "DEL K; CF.ADD K b", "table0"},
		{"CMS.INITBYDIM K 10 2", "", "CMS.INCRBY K a 4", "items=4"},
		{"TOPK.RESERVE K 3; TOPK.ADD K a", "", "TOPK.ADD K a", "a=2"},
		{"TDIGEST.CREATE K; TDIGEST.ADD K 1 2 9", "", "TDIGEST.RESET K; TDIGEST.ADD K 1 3 9", "centroids"},
		{"FT.SUGADD K word 1", "", "FT.SUGADD K word 1 PAYLOAD p", `word="1 p"`},
	} {
		key := fmt.Sprint("key", i)
		after := func(script string) Value {
			for line := range strings.SplitSeq(script, ";") {
				if words := strings.Fields(strings.ReplaceAll(line, " K", " "+key)); len(words) > 0 {
					_, err := respclient.Check(c.Do(words...))
					testenv.Must(t, err)
				}
			}
			values, err := Read(OnConn(c), 0, []string{key})
			testenv.Must(t, err)
			testenv.Must(t, values[0].Err)
			testenv.Must(t, Visit(OnConn(c), 0, []string{key}, func(int) bool { return true }, func(guessed []Value) error {
				if guessed[0].Pack() != values[0].Pack() {
					t.Errorf("after %q, the guess of a string gives %v for %v", script, guessed[0], values[0])
				}
				return nil
			}))
			return values[0]
		}
		first := after(s.create)
		if same := after(s.recode); !first.Equal(same) {
			t.Errorf("%q has changed %v to %v", s.recode, first, same)
		}
		changed := after(s.change)
		if _, shown := Contrast(first, changed); first.Equal(changed) || !strings.Contains(shown, s.shown) {
			t.Errorf("%q has changed %v to %s, want %s", s.change, first, shown, s.shown)
		}
	}
}

// A state machine is not asked for the deadlines of a kind that its database lacks. That must not hide the other kind,
// or those of another database.
func TestMachineShowsEachKindOfDeadline(t *testing.T) {
	server := resptest.Start(t)
	c := server.Dial(t)
	for db, deadline := range []string{"PERSIST k", "PEXPIREAT k 4102444800000", "HPEXPIREAT k 4102444800000 FIELDS 1 a"} {
		for _, line := range []string{fmt.Sprint("SELECT ", db), "HSET k a 1 b 2", deadline} {
			_, err := respclient.Check(c.Do(strings.Fields(line)...))
			testenv.Must(t, err)
		}
		want, err := Read(OnConn(c), db, []string{"k"})
		testenv.Must(t, err)
		var backup bytes.Buffer
		testenv.Must(t, server.Backend.WriteBackup(&backup))
		machine := fsm.New()
		testenv.Must(t, machine.Restore(&backup))
		got, err := Read(OnMachine(machine), db, []string{"k"})
		testenv.Must(t, err)
		if !got[0].Equal(want[0]) {
			t.Errorf("after %s the machine has %v, and the connection %v", deadline, got[0], want[0])
		}
	}
}
