package fsm

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/entries/trace"
)

// Effect is a call that an entry has run, with the keys that it changed.
type Effect = trace.Effect

// ChangedKey is a key that was modified or removed.
type ChangedKey = trace.ChangedKey

// Trace applies an entry as Apply does, and passes its effects to show, in order. units are the entry's encoded units,
// if it has any. An effect is valid until show returns. Trace is for offline tools: it replaces the listener of
// OnEvents, and show runs under the machine's lock.
func (m *machine) Trace(index uint64, data, units []byte, show func(*Effect)) error {
	b := m.Begin()
	defer b.End()
	t := trace.Tracer{Show: show}
	var targets []Target
	for _, r := range trace.Replies(&m.core, m.staging, units) {
		targets = append(targets, Target{Units: 1, Reply: r})
	}
	m.core.Events.Wanted, m.core.Events.Listen = command.EventChange|command.EventFlush|command.EventCall, t.Take
	err := b.Apply(index, data, func(EntryHeader) []Target { return targets })
	m.core.Events.Wanted, m.core.Events.Listen = 0, nil
	t.ShowOthers()
	return err
}
