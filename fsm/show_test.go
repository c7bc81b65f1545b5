package fsm

import (
	"bytes"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
)

func TestBeforeShow(t *testing.T) {
	call := func(text string) *command.Call {
		args := bytes.Fields([]byte(text))
		return &command.Call{Spec: lookupLogged(args), Args: args}
	}
	for name, tc := range map[string]struct {
		watch func(m *machine)
		shows bool
	}{
		"nobody":  {func(*machine) {}, false},
		"replica": {func(m *machine) { m.core.Propagation.Listen = func(uint64, []byte) {} }, true},
		"subscriber": {func(m *machine) {
			m.core.Events.Wanted, m.core.Events.Listen = command.EventMessage, func(uint64, []command.Event) {}
		}, true},
		"reader": {func(m *machine) {
			m.ViewBlocking(call("XREAD BLOCK 0 STREAMS s 0"), command.ReadOptions{}, command.Discard)
		}, true},
	} {
		m, shown := newMachine(), false
		m.SetBeforeShow(func() { shown = true })
		tc.watch(m)
		p := command.NewProposal(command.Discard)
		p.AddCall(0, call("XADD s 1-1 f v").Args)
		p.AddCall(0, call("PUBLISH c m").Args)
		err := m.Apply(1, append(AppendEntryHeader(nil, EntryHeader{Kind: EntryCalls}), p.Body...), nil)
		if err != nil || shown != tc.shows {
			t.Errorf("%s: shown: %v, %v", name, shown, err)
		}
	}
}
