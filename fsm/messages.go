package fsm

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// OnPublish sets the listener for the messages that other shards must get. It sees what this shard's clients and
// scripts PUBLISH, provided that OnEvents has asked for messages. It runs under the machine's lock and must not block.
func (m *machine) OnPublish(listen func(channel, message string)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.core.Events.Forward = listen
}

// AppendMessage appends one message to the body of an EntryMessages.
func AppendMessage(body []byte, channel, message string) []byte {
	return store.AppendString(store.AppendString(body, channel), message)
}

// EachMessage decodes the body of an EntryMessages.
func EachMessage(body []byte, each func(channel, message []byte)) error {
	for d := (store.Decoder{Rest: body}); len(d.Rest) > 0; {
		channel, message := d.Bytes(), d.Bytes()
		if d.Bad {
			return ErrEntryCorrupt
		}
		each(channel, message)
	}
	return nil
}

func (m *machine) applyMessages(body []byte) error {
	return EachMessage(body, func(channel, message []byte) {
		if e := &m.core.Events; e.Wanted&command.EventMessage != 0 {
			e.Queue(command.Event{Class: command.EventMessage, Remote: true, Key: string(channel), Message: string(message)})
		}
	})
}
