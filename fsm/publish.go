package fsm

import (
	"bytes"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
)

// reservedChannels begins the names of the channels that servers listen to themselves, such as Sentinel's.
var reservedChannels = []byte("__")

// OnlyPublishes reports whether all units of a proposal are plain PUBLISH commands to channels of applications.
func OnlyPublishes(p *command.Proposal) bool {
	if len(p.Reads.Calls) > 0 || !mayBeginWithPublish(p.Body) {
		return false
	}
	var units command.UnitReader
	units.Reset(p.Body)
	for u := units.Next(); u != nil; u = units.Next() {
		if u.Txn {
			return false
		}
		args := u.Calls[0].Args
		if len(args) != 3 || !engine.IsOption(args[0], "publish") || bytes.HasPrefix(args[1], reservedChannels) {
			return false
		}
	}
	return units.Err() == nil
}

// mayBeginWithPublish spares other writes the decoding. It looks at the first call's number of arguments and the
// length of its name, which follow the kind of the unit and a database below 128.
func mayBeginWithPublish(body []byte) bool {
	return len(body) > 4 && body[2] == 3 && int(body[3]) == len("publish")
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
	var units command.UnitReader
	for _, p := range claim() {
		units.Reset(p.Body)
		for u := units.Next(); u != nil; u = units.Next() {
			c := &u.Calls[0]
			p.Reply.BeginCall()
			events.Queue(command.Event{
				Class: command.EventMessage, DB: c.DB, Key: string(c.Args[1]), Message: string(c.Args[2]),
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
