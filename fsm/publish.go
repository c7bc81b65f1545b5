package fsm

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/entries/units"
	"github.com/redoubtdb/redoubt/internal/base/process/piecewise"
)

// OnlyPublishes reports whether all units of a proposal are plain PUBLISH commands to channels of applications.
func OnlyPublishes(p *command.Proposal) bool {
	return len(p.Reads.Calls) == 0 && units.OnlyPublish(p.Body)
}

// Publish delivers messages to this node's listener without a log entry, between two entries (docs/adr/0018). It
// changes no state. claim returns the proposals, for all of which OnlyPublishes holds; their replies are written.
//
// It returns the applied index. If other shards or Redis replicas must get the messages too, it does nothing and
// returns false.
func (m *machine) Publish(claim func() []*command.Proposal) (index uint64, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	events := &m.core.Events
	if m.failed || m.core.Slots != nil || m.Propagates() || events.Wanted&command.EventMessage == 0 {
		return 0, false
	}
	var reader command.UnitReader
	for _, p := range claim() {
		to := newReceiver(Target{Reply: p.Reply})
		reader.Reset(p.Body)
		for u := reader.Next(); u != nil; u = reader.Next() {
			c := &u.Calls[0]
			to.nextItem(noEntry{})
			p.Reply.BeginCall()
			events.Queue(command.Event{
				Class: command.EventMessage, Unlogged: true, DB: c.DB,
				Key: string(c.Args[1]), Message: piecewise.String(c.Args[2]),
			})
			m.core.DeliverEvents()
			if publisher, ok := p.Reply.(command.Publisher); ok {
				publisher.Published()
			} else {
				p.Reply.Int(0)
			}
			p.Reply.EndCall()
		}
	}
	return m.core.Index, true
}
