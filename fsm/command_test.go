package fsm

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
)

// unknownType is a value of a type that no command knows.
type unknownType struct{}

func (unknownType) Kind() store.Kind { return 200 }

func TestCommandsOfStringsRefuseOtherTypes(t *testing.T) {
	wrong := "(error) " + command.ErrWrongType
	for line, want := range map[string]string{
		"GET k": wrong, "GETSET k v": wrong, "GETDEL k": wrong, "GETEX k": wrong, "GETEX k EX 0": wrong,
		"SET k v GET": wrong, "SET k v NX GET": wrong, "SET k v NX": "(nil)", "SETNX k v": "(integer) 0",
		"MSETNX k v": "(integer) 0", "MGET k": "[(nil)]", "APPEND k x": wrong, "STRLEN k": wrong,
		"GETRANGE k 0 1": wrong, "GETRANGE k x 1": "(error) " + command.ErrNotInteger, "SUBSTR k 0 1": wrong,
		"SETRANGE k 0 x": wrong, "SETRANGE k -1 x": "(error) ERR offset is out of range",
		"INCR k": wrong, "DECR k": wrong, "INCRBY k 1": wrong, "INCRBY k x": "(error) " + command.ErrNotInteger,
		"DECRBY k 1": wrong, "INCRBYFLOAT k 1": wrong, "INCRBYFLOAT k x": wrong,
		"LCS k a":  "(error) ERR The specified keys must contain string values",
		"LCS a k":  "(error) ERR The specified keys must contain string values",
		"EXISTS k": "(integer) 1", "TYPE k": "unknown", "SET k v": "OK", "SET k v XX": "OK", "MSET k v": "OK",
	} {
		m := newMachine()
		tx := &m.writeTx
		tx.Begin(&m.core, 1)
		tx.SelectDB(0)
		tx.Set([]byte("k"), store.Value{Obj: unknownType{}}, 0)
		if got := execute(t, m, line); got != want {
			t.Errorf("%s: %s, want %s", line, got, want)
		}
		if p := m.TakePanic(); p != "" {
			t.Errorf("%s: %s", line, p)
		}
	}
}

// TestWatchSeesWhatCommandsDo runs a command between WATCH k and EXEC.
func TestWatchSeesWhatCommandsDo(t *testing.T) {
	const aborted, ran = "(nil array)", `["EXEC"]`
	for _, tc := range []struct{ before, between, want string }{
		{"SET k v", "SET other v", ran},
		{"SET k v", "GET k", ran},
		{"SET k v", "SET k v", aborted},
		{"SET k v", "SET k w NX", ran},
		{"SET k v", "APPEND k x", aborted},
		{"SET k v", "SETRANGE k 0 ", ran},
		{"SET k v", "EXPIRE k 100", aborted},
		{"SET k v", "EXPIRE k 100 XX", ran},
		{"SET k v", "PERSIST k", ran},
		{"SET k v", "GETEX k", ran},
		{"SET k v", "GETEX k EX 100", aborted},
		{"SET k v", "GETEX k EXAT 1", aborted},
		{"SET k v", "DEL k", aborted},
		{"SET k v", "RENAME k x", aborted},
		{"SET k v", "RENAME k k", ran},
		{"SET k v", "MOVE k 1", aborted},
		{"SET k v", "COPY k x", ran},
		{"SET k v", "FLUSHDB", aborted},
		{"SET k v", "FLUSHALL", aborted},
		{"SET k v", "SWAPDB 0 1", aborted},
		{"SET k v", "SWAPDB 1 2", ran},
		{"SET x v", "RENAME x k", aborted},
		{"SET x v", "COPY x k", aborted},
		{"SET x v", "SET k v PXAT 1", aborted},
		{"SET x v", "DEL k", ran},
		{"SET x v", "FLUSHDB", ran},
		{"SET x v", "SETNX k v", aborted},
	} {
		m := newMachine()
		execute(t, m, tc.before)
		w := m.Watch(0, words("k"), 0)
		call(t, m, strings.Split(tc.between, " ")...) // a trailing space makes an empty argument
		got := replytest.Render(applyUnit(t, m, command.AppendTxn(nil, w, []command.Call{callOf("GET", "exec")})))
		if (got == aborted) != (tc.want == aborted) {
			t.Errorf("%s, WATCH k, %s: EXEC replies %s", tc.before, tc.between, got)
		}
	}
}

// A key that has expired by the leader's clock but not in log time is watched as absent.
func TestWatchOfAStaleKey(t *testing.T) {
	deadline := int64(testTime + 1000)
	for _, tc := range []struct {
		clock int64
		holds bool
	}{{0, false}, {deadline - 1, false}, {deadline, true}} {
		m := newMachine()
		execute(t, m, "SET k v PXAT "+strconv.FormatInt(deadline, 10))
		w := m.Watch(0, words("k"), tc.clock)
		applyNext(t, m, rawEntry(EntryTick, deadline, ""))
		if got := m.WatchesHold(w); got != tc.holds {
			t.Errorf("watched at %d, with the deadline at %d: EXEC runs: %t", tc.clock, deadline, got)
		}
		execute(t, m, "SET k w")
		if m.WatchesHold(w) {
			t.Errorf("watched at %d: a new value is not noticed", tc.clock)
		}
	}
}

// Other keys are added and deleted between the pages.
func TestScanSeesEveryKeyThatStays(t *testing.T) {
	m := newMachine()
	m.core.Hash = store.HashKey{K0: 1, K1: 2}
	for i := range 500 {
		execute(t, m, fmt.Sprintf("SET stay:%d v", i))
		execute(t, m, fmt.Sprintf("SET go:%d v", i))
	}
	seen := map[string]int{}
	cursor := "0"
	for page := 0; ; page++ {
		got := viewCall(m, "SCAN", cursor, "COUNT", "7")
		for _, k := range got.Elems[1].Elems {
			seen[k.Str]++
		}
		if cursor = got.Elems[0].Str; cursor == "0" {
			break
		}
		execute(t, m, fmt.Sprintf("DEL go:%d", page))
		execute(t, m, fmt.Sprintf("SET new:%d v", page))
	}
	for i := range 500 {
		if n := seen["stay:"+strconv.Itoa(i)]; n != 1 {
			t.Errorf("stay:%d was seen %d times", i, n)
		}
	}
}

// Keys whose hashes begin alike must be returned in one page, because a cursor cannot point between them.
func TestScanKeepsAHashTogether(t *testing.T) {
	for level, droppedBits := range map[Level]int{release.Level010: 1, LevelNewest: 33} {
		m := machineOfLevel(t, level)
		for i := range 20 {
			hash := uint64(2+i%2*2)<<droppedBits + uint64(i/10)<<(droppedBits-1)
			m.core.DBs[0].Put(hash, store.NewItem(strconv.Itoa(10+i), store.RawValue("v"), 0, 0))
		}
		pages := []respclient.Value{viewCall(m, "SCAN", "0", "COUNT", "1"), viewCall(m, "SCAN", "4", "COUNT", "1")}
		for i, want := range []string{"4", "0"} {
			got := pages[i].Elems[1].Strings()
			if pages[i].Elems[0].Str != want || len(got) != 10 || !slices.IsSorted(got) {
				t.Errorf("level %d, page %d: %s", level, i, replytest.Render(pages[i]))
			}
		}
	}
}

// A read on the leader is abandoned if it meets a key that has expired by the clock but not in log time.
func TestLeaderReadNeedsTick(t *testing.T) {
	m := newMachine()
	execute(t, m, "SET k v PX 1000")
	execute(t, m, "SET stays v")
	for _, tc := range []struct {
		line       string
		late, held bool // whether the read succeeds at the deadline, and just before it
	}{
		{"GET k", false, true}, {"GET stays", true, true}, {"TTL k", false, true}, {"EXISTS stays k", false, true},
		{"DBSIZE", false, true}, {"KEYS *", false, true}, {"KEYS s*", true, true}, {"SCAN 0", false, true},
		{"SCAN 0 MATCH s*", true, true}, {"OBJECT ENCODING k", false, true}, {"MEMORY USAGE k", false, true},
		{"TOUCH k", false, true}, {"TYPE k", false, true}, {"STRLEN k", false, true}, {"LCS stays k", false, true},
	} {
		call := callOf(strings.Fields(tc.line)...)
		view := func(clock int64) bool {
			return m.View([]command.Call{call}, command.ReadOptions{Clock: clock, LeaderClock: true}, &replytest.Recorder{})
		}
		if got := view(testTime + 1000); got != tc.late {
			t.Errorf("%s behind the deadline: %t", tc.line, got)
		}
		if got := view(testTime + 999); got != tc.held {
			t.Errorf("%s before the deadline: %t", tc.line, got)
		}
	}
}

func TestContainersTakeSubcommandsOfOthers(t *testing.T) {
	for range 2 { // the first table must not affect the second
		tab := command.NewTable()
		Commands(tab, &command.Spec{Syntax: "memory|doctor", Arity: 2})
		doctor := tab.Lookup(words("MEMORY", "doctor"))
		if doctor == nil || doctor.Name != "memory|doctor" || doctor.Parent != tab.Get("memory") || doctor.InFSM() {
			t.Fatalf("memory|doctor: %+v", doctor)
		}
		usage := tab.Lookup(words("memory", "usage", "k"))
		if usage == nil || !usage.InFSM() || tab.Get("memory").InFSM() {
			t.Fatalf("memory|usage: %+v", usage)
		}
	}
}

// Cursors must fit an int64, or clients such as redigo would loop forever. A cursor beyond that range ends the scan.
func TestScanCursorsAreSigned(t *testing.T) {
	r := newReplicas(t)
	r.fewSnapshots = true
	for i := range 500 {
		r.run("SET", fmt.Sprint("k", i), "v")
	}
	seen, cursor := 0, "0"
	for {
		v := r.run("SCAN", cursor, "COUNT", "7")
		cursor, seen = v.Elems[0].Str, seen+len(v.Elems[1].Elems)
		if _, err := strconv.ParseInt(cursor, 10, 64); err != nil {
			t.Fatal(err)
		}
		if cursor == "0" {
			break
		}
	}
	if seen != 500 {
		t.Errorf("%d keys", seen)
	}
	for _, beyond := range []string{"9223372036854775807", "18446744073709551615"} {
		if v := r.run("SCAN", beyond); v.Elems[0].Str != "0" || len(v.Elems[1].Elems) > 1 {
			t.Errorf("from %s on: %v", beyond, v)
		}
	}
}

// The reply to a negative count is limited in size, for clients and scripts alike.
func TestRandomReplySizeLimit(t *testing.T) {
	r := newReplicas(t)
	long := strings.Repeat("x", 1<<20)
	r.run("SADD", "s", long)
	r.run("HSET", "h", "f", long)
	r.run("ZADD", "z", "1", long)
	for _, c := range []struct {
		args []string
		fits bool
	}{
		{[]string{"SRANDMEMBER", "s", "-3"}, true},
		{[]string{"SRANDMEMBER", "s", "-512"}, false},
		{[]string{"HRANDFIELD", "h", "-512"}, true},
		{[]string{"HRANDFIELD", "h", "-512", "WITHVALUES"}, false},
		{[]string{"ZRANDMEMBER", "z", "-512", "WITHSCORES"}, false},
		{[]string{"EVAL", `return redis.call("SRANDMEMBER", "s", "-3")`, "0"}, true},
		{[]string{"EVAL", `return redis.call("SRANDMEMBER", "s", "-512")`, "0"}, false},
	} {
		v := r.run(c.args...)
		if fits := v.Kind != respclient.Error; fits != c.fits || !fits && !strings.HasPrefix(v.Str, engine.ErrRandomReply) {
			t.Errorf("%q: %.200v", c.args, v.Str)
		}
	}
	r.agree()
}
