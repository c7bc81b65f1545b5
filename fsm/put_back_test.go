package fsm

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/memory/evict"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const popDeadline = "1700000600000"

// popped returns a machine on which BLPOP has just emptied the list q, which had a deadline, and the pop's reversal.
func popped(t *testing.T, prepare func(*machine)) (m *machine, p PutBack, ok bool) {
	t.Helper()
	m = newMachine()
	applyNext(t, m, rawEntry(EntryInit, testTime, genesis(t, 2)))
	execute(t, m, "SET other v")
	execute(t, m, "RPUSH q x")
	execute(t, m, "PEXPIREAT q "+popDeadline)
	if prepare != nil {
		prepare(m)
	}
	worker := &replytest.Recorder{}
	entry := entryOf(testTime, 0, []string{"BLPOP", "q", "0"})
	testenv.Must(t, m.Apply(m.Index()+1, entry, []Target{{Units: 1, Reply: worker}}))
	if _, ok := m.NewPutBack(&replytest.Recorder{}, 0, splitWords("LPUSH q x")); ok {
		t.Error("another client's pop can be put back")
	}
	p, ok = m.NewPutBack(worker, 0, splitWords("LPUSH q x"))
	return m, p, ok
}

func TestWhatSeesAPop(t *testing.T) {
	read := func(line string) func(*machine) { return func(m *machine) { viewCall(m, strings.Fields(line)...) } }
	logged := func(lines ...string) func(*machine) {
		body, _ := encodeCalls(lines...)
		return func(m *machine) { applyNext(t, m, rawEntry(EntryCalls, testTime, body)) }
	}
	evicts := func(key string) func(*machine) {
		return func(m *machine) { applyNext(t, m, rawEntry(EntryEvict, testTime, evict.Append(nil, 0, 1, key))) }
	}
	waitsAnd := func(then func(*machine)) func(*machine) {
		return func(m *machine) { logged("BLPOP q second 0")(m); then(m) }
	}
	unblocked := func(how command.UnblockReason) func(*machine) {
		return func(m *machine) { applyNext(t, m, rawEntry(EntryUnblock, testTime, AppendUnblock(nil, 1, how))) }
	}
	for name, tc := range map[string]struct {
		then func(*machine)
		seen bool
	}{
		"a read of another key":       {read("GET other"), false},
		"a write of another key":      {logged("RPUSH r x"), false},
		"a worker that waits":         {logged("BLPOP q 0"), false},
		"a worker that waits, leaves": {waitsAnd(unblocked(command.UnblockGone)), false},
		"a worker that times out":     {waitsAnd(unblocked(command.UnblockTimeout)), true},
		"a worker served elsewhere":   {waitsAnd(logged("RPUSH second y")), true},
		"a wait for another type":     {logged("BZPOPMIN q 0"), true},
		"LLEN":                        {read("LLEN q"), true},
		"EXISTS":                      {read("EXISTS other q"), true},
		"DBSIZE":                      {read("DBSIZE"), true},
		"SCAN":                        {read("SCAN 0"), true},
		"KEYS":                        {read("KEYS *"), true},
		"RANDOMKEY":                   {read("RANDOMKEY"), true},
		"DEL of the absent key":       {logged("DEL q"), true},
		"EXPIRE of the absent key":    {logged("EXPIRE q 1"), true},
		"RPUSH":                       {logged("RPUSH q y"), true},
		"RENAME onto it":              {logged("RENAME other q"), true},
		"FLUSHDB":                     {logged("FLUSHDB"), true},
		"SWAPDB":                      {logged("SWAPDB 0 1"), true},
		"a script's undeclared key":   {logged("EVAL return(redis.call('llen','q')) 0"), true},
		"WATCH":                       {func(m *machine) { m.Watch(0, words("q"), 0) }, true},
		"a snapshot":                  {func(m *machine) { m.Snapshot() }, true},
		"its eviction":                {evicts("q"), true},
		"eviction of another key":     {evicts("other"), false},
		"a new term": {func(m *machine) {
			applyNext(t, m, rawEntry(EntryTermStart, testTime, toJSON(t, TermStart{Term: 2, NodeID: "n"})))
		}, true},
		"a change of members": {func(m *machine) { b := m.Begin(); b.Skip(m.core.Index + 1); b.End() }, true},
		"a long time":         {func(m *machine) { applyNext(t, m, rawEntry(EntryTick, testTime+60_000, "")) }, true},
	} {
		m, p, _ := popped(t, nil)
		tc.then(m)
		if m.PopUnseen(p.Key, p.Index, 0) == tc.seen {
			t.Errorf("after %s the pop counts as seen: %v", name, !tc.seen)
		}
	}
}

func TestAnnouncedPopIsSeen(t *testing.T) {
	for name, listen := range map[string]func(*machine){
		"keyspace events": func(m *machine) { m.OnEvents(command.EventList, func(uint64, []command.Event) {}) },
		"a Redis replica": func(m *machine) { m.OnPropagate(func(uint64, []byte) {}) },
	} {
		if _, _, ok := popped(t, listen); ok {
			t.Errorf("a pop can be put back in spite of %s", name)
		}
		m, p, _ := popped(t, nil)
		listen(m)
		if m.PopUnseen(p.Key, p.Index, 0) {
			t.Errorf("a put-back can be announced to %s", name)
		}
	}
}

// Between a member's consent and the next entry, nothing that would show the pop can be read.
func TestPutBackFencesReads(t *testing.T) {
	m, p, _ := popped(t, nil)
	after := m.Index()
	if m.PopUnseen(p.Key, p.Index, after+1) || !m.PopUnseen(p.Key, p.Index, after) {
		t.Fatal("consent must be given at the applied index, and only there")
	}
	for line, want := range map[string]bool{"GET other": true, "LLEN q": false, "DBSIZE": false} {
		calls := []command.Call{callOf(strings.Fields(line)...)}
		if served := m.View(calls, command.ReadOptions{}, &replytest.Recorder{}); served != want {
			t.Errorf("%s was served: %v", line, served)
		}
	}
	applyNext(t, m, rawEntry(EntryPutBack, testTime, AppendPutBack(nil, after, p.Units)))
	got := viewCall(m, "LINDEX", "q", "0").Text() + " " + viewCall(m, "PEXPIRETIME", "q").Text()
	if got != "x "+popDeadline {
		t.Errorf("the element and its deadline are %s", got)
	}
}

// A long read goes on to further keys on its copy of the state.
func TestReadOnCopySeesPop(t *testing.T) {
	for _, fenced := range []bool{false, true} {
		m, p, _ := popped(t, func(m *machine) { execute(t, m, "SETRANGE blob 20000000 x") })
		if fenced {
			m.PopUnseen(p.Key, p.Index, m.Index())
		}
		var l limiter
		_, served := viewAll(m, callsOf("BITCOUNT blob", "LLEN q"), supervised(&l))
		if unseen := m.PopUnseen(p.Key, p.Index, 0); len(l.asked) == 0 || served == fenced || unseen {
			t.Errorf("fenced %v: %d copies, served %v, unseen %v", fenced, len(l.asked), served, unseen)
		}
	}
}

func TestPutBackIsExemptFromTheBudget(t *testing.T) {
	m, p, _ := popped(t, nil)
	applyNext(t, m, budgetEntry(t, 1))
	applyNext(t, m, rawEntry(EntryPutBack, testTime, AppendPutBack(nil, m.Index(), p.Units)))
	if itemOf(m, "q") == nil {
		t.Error("the element was not put back")
	}
}

func TestLatePutBackDoesNothing(t *testing.T) {
	m, p, _ := popped(t, nil)
	after := m.Index()
	execute(t, m, "DEL q")
	applyNext(t, m, rawEntry(EntryPutBack, testTime, AppendPutBack(nil, after, p.Units)))
	if itemOf(m, "q") != nil {
		t.Error("the list exists after DEL")
	}
}
