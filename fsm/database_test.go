package fsm

import (
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
)

// A client can select a database before its node knows how many the cluster has. Neither a logged call nor a WATCH in a
// missing database may stop a node.
func TestMissingDatabase(t *testing.T) {
	m := newMachine()
	applyNext(t, m, rawEntry(EntryInit, 0, genesis(t, 4)))
	watches := m.Watch(10, words("k"), 0)
	if len(watches) != 1 || m.WatchesHold(watches) {
		t.Errorf("a watched key of no database: %+v holds", watches)
	}
	set := words("SET", "k", "v")
	p := command.NewProposal(nil)
	p.AddCall(10, set)
	p.AddTxn(nil, []command.Call{{DB: 10, Args: set}, {DB: 3, Args: set}})
	p.AddCall(3, words("GET", "k"))
	rec := &replytest.Recorder{Proto: 3}
	entry := rawEntry(EntryCalls, testTime, p.Body)
	if err := m.Apply(2, entry, []Target{{Units: p.Units, Reply: rec}}); err != nil {
		t.Fatalf("the node would stop: %v", err)
	}
	got, ok := rec.Take()
	if !ok || len(got) != 3 {
		t.Fatalf("replies %v, complete %v", got, ok)
	}
	want := "(error) " + command.ErrDBIndex
	for i, reply := range []string{want, "[" + want + ", OK]", `"v"`} {
		if got := replytest.Render(got[i]); got != reply {
			t.Errorf("reply %d: %s, want %s", i, got, reply)
		}
	}
}
