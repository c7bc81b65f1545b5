package fsm

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/shardmail"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// OnPublish sets the listener for the messages that other shards must get. It sees what this shard's clients and
// scripts PUBLISH, provided that OnEvents has asked for messages. It runs under the machine's lock and must not block.
func (m *machine) OnPublish(listen func(channel, message string)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.core.Events.Forward = listen
}

// OnMail is like OnPublish, and also passes each message's serial number, which is 0 below release.LevelMail.
func (m *machine) OnMail(listen func(serial uint64, channel, message string)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.core.Events.ForwardMail = listen
}

// ViewMailSent calls f, under the machine's lock, with the serial number of the last message that was published in this
// shard.
func (m *machine) ViewMailSent(f func(serial uint64)) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	f(m.core.Mail.Sent)
}

// MailReceived returns the last message of another shard that this one has delivered.
func (m *machine) MailReceived(shard string) MailPosition {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.core.Mail.Received[shard]
}

// MailPosition names a message of a shard, and MailHeader describes the messages of an EntryMail.
type (
	MailPosition = shardmail.Position
	MailHeader   = shardmail.Header
)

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

// EachMail decodes the body of an EntryMail.
func EachMail(body []byte, each func(channel, message []byte)) (MailHeader, error) {
	h, messages, ok := shardmail.Cut(body)
	var count uint64
	err := EachMessage(messages, func(channel, message []byte) {
		count++
		each(channel, message)
	})
	if !ok || err != nil || count != h.Count {
		return h, ErrEntryCorrupt
	}
	return h, nil
}

func (m *machine) applyMessages(body []byte) error { return EachMessage(body, m.queueRemote) }

// applyMail delivers the messages that this shard has not had yet, after the news of a gap before them.
func (m *machine) applyMail(body []byte) error {
	h, err := EachMail(body, func(_, _ []byte) {})
	if err != nil || m.core.Slots == nil || m.cluster.Level < release.LevelMail {
		return err
	}
	known, gap := m.core.Mail.Accept(h)
	if e := &m.core.Events; gap && e.Wanted&command.EventGap != 0 {
		e.Queue(command.Event{Class: command.EventGap})
		m.core.DeliverEvents()
	}
	_, err = EachMail(body, func(channel, message []byte) {
		if known > 0 {
			known--
			return
		}
		m.queueRemote(channel, message)
	})
	return err
}

func (m *machine) queueRemote(channel, message []byte) {
	if e := &m.core.Events; e.Wanted&command.EventMessage != 0 {
		e.Queue(command.Event{Class: command.EventMessage, Remote: true, Key: string(channel), Message: string(message)})
	}
}
