package fsm

import (
	"bytes"
	"io"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
)

func showCall(text string) *command.Call {
	args := bytes.Fields([]byte(text))
	return &command.Call{Spec: lookupLogged(args), Args: args}
}

// bulkSpy is a reply that reports each string that it is given.
type bulkSpy struct {
	command.Reply
	see func()
}

func (s bulkSpy) Bulk([]byte)       { s.see() }
func (s bulkSpy) BulkString(string) { s.see() }

// onlookers are the clients that see an entry before the entry ends. Each calls see when it gets something.
var onlookers = map[string]func(m *machine, see func()){
	"replica": func(m *machine, see func()) { m.core.Propagation.Listen = func(uint64, []byte) { see() } },
	"subscriber": func(m *machine, see func()) {
		m.OnEvents(command.EventMessage, func(uint64, []command.Event) { see() })
	},
	"reader": func(m *machine, see func()) {
		m.ViewBlocking(showCall("XREAD BLOCK 0 STREAMS s 0"), command.ReadOptions{}, bulkSpy{command.Discard, see})
	},
}

// applyShowingEntry applies an entry that has something for each of the onlookers, and then writes a second key.
func applyShowingEntry(t *testing.T, m *machine) {
	t.Helper()
	p := command.NewProposal(command.Discard)
	for _, text := range []string{"XADD s 1-1 f v", "PUBLISH c m", "SET last 1"} {
		p.AddCall(0, showCall(text).Args)
	}
	if err := m.Apply(1, append(AppendEntryHeader(nil, EntryHeader{Kind: EntryCalls}), p.Body...), nil); err != nil {
		t.Fatal(err)
	}
}

func TestBeforeShow(t *testing.T) {
	m := newMachine()
	m.SetBeforeShow(func() { t.Error("an entry that nobody looks at counts as shown") })
	applyShowingEntry(t, m)
	for name, look := range onlookers {
		m, announced, seen := newMachine(), false, false
		m.SetBeforeShow(func() { announced = true })
		look(m, func() {
			seen = true
			if !announced {
				t.Errorf("the %s sees the entry unannounced", name)
			}
		})
		applyShowingEntry(t, m)
		if !seen {
			t.Errorf("the %s sees nothing", name)
		}
	}
}

func TestConcealedEntryEndsUnseen(t *testing.T) {
	for name, look := range onlookers {
		m := newMachine()
		m.SetBeforeShow(func() { m.Conceal(io.ErrUnexpectedEOF) })
		look(m, func() { t.Errorf("the %s sees a concealed entry", name) })
		applyShowingEntry(t, m)
		m.View([]command.Call{*showCall("XRANGE s - +")}, command.ReadOptions{},
			bulkSpy{command.Discard, func() { t.Errorf("beside a %s, a read sees a concealed entry", name) }})
		if keys := m.Snapshot().Keys(); keys != 2 {
			t.Errorf("beside a %s, the entry has written %d of its 2 keys", name, keys)
		}
	}
}
