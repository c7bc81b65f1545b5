package fsm

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestDeprecatedExecutes(t *testing.T) {
	for name, want := range map[string]bool{"get": true, "object|encoding": true, "object": false, "config|get": false} {
		if got := Executes(&command.Spec{Name: name}); got != want {
			t.Errorf("%s: got %t, want %t", name, got, want)
		}
	}
}

func TestDeprecatedOnWaiting(t *testing.T) {
	m, client := New(), &replytest.Recorder{}
	m.OnWaiting(oneClient{client})
	testenv.Must(t, m.Apply(1, rawEntry(EntryInit, testTime, genesis(t, 1)), nil))
	testenv.Must(t, m.Apply(2, entryOf(testTime, 0, []string{"BLPOP", "k", "0"}), nil))
	testenv.Must(t, m.Apply(3, entryOf(testTime, 0, []string{"RPUSH", "k", "job"}), nil))
	if got, _ := client.Take(); len(got) != 1 || !strings.Contains(replytest.Render(got[0]), "job") {
		t.Errorf("the blocked client got %q, want the job", rendered(got))
	}
}

func TestDeprecatedVoid(t *testing.T) {
	m := New()
	testenv.Must(t, m.Apply(1, rawEntry(EntryInit, testTime, genesis(t, 1)), nil))
	testenv.Must(t, m.Apply(2, rawEntry(EntryLead, testTime, toJSON(t, Lead{Term: 5, NodeID: "n1"})), nil))
	b := m.Begin()
	defer b.End()
	for term, want := range map[uint64]bool{4: true, 5: false} {
		if got := b.Void(EntryHeader{Kind: EntryForwarded}, AppendForwarded(nil, term, false)); got != want {
			t.Errorf("forwarded in term %d: got %t, want %t", term, got, want)
		}
	}
}
