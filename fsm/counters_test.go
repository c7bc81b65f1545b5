package fsm

import (
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// localReply discards everything but differs from command.Discard, so the machine treats it as a local client.
type localReply struct{ command.Reply }

func TestCounters(t *testing.T) {
	m := newMachine()
	txn := func(reply command.Reply, lines ...string) {
		var calls []command.Call
		for _, line := range lines {
			calls = append(calls, command.Call{Args: splitWords(line)})
		}
		data := rawEntry(EntryCalls, 1000, command.AppendTxn(nil, nil, calls))
		testenv.Must(t, m.Apply(m.Index()+1, data, []Target{{Units: 1, Reply: reply}}))
	}
	expect := func(what string, want engine.Counters) {
		t.Helper()
		if got := m.Counters(); got != want {
			t.Errorf("%s: %+v, want %+v", what, got, want)
		}
	}
	own := localReply{command.Discard}
	txn(own, "set a 1", "set b 2 px 500", "incr n")
	expect("writes are not counted", engine.Counters{})
	viewCall(m, "exists", "a", "b", "c")
	viewCall(m, "get", "a")
	viewCall(m, "type", "c")
	expect("reads count every key", engine.Counters{Hits: 3, Misses: 2})
	txn(own, "set x 1", "get x", "get y")
	expect("reads in a transaction that was proposed here", engine.Counters{Hits: 4, Misses: 3})
	txn(command.Discard, "set x 1", "get x", "get y")
	expect("reads proposed by another node", engine.Counters{Hits: 4, Misses: 3})
	m.View([]command.Call{callOf("get", "b")}, command.ReadOptions{LeaderClock: true, Clock: 1600}, command.Discard)
	expect("a read that must be retried", engine.Counters{Hits: 4, Misses: 3})
	applyNext(t, m, rawEntry(EntryExpire, 1600, []byte{10, 0, 0, 0}))
	viewCall(m, "get", "b")
	expect("a key that expired", engine.Counters{Hits: 4, Misses: 4, Expired: 1})
}
