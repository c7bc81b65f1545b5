package engine

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// events buffers the current entry's events until they are delivered. Listeners are local to a node, so events must not
// influence replicated state.
type events struct {
	Wanted command.EventClass // the classes that the listener subscribed to
	Listen func(index uint64, events []command.Event)
	// Forward gets the messages for other shards. So does ForwardMail, with their serial numbers.
	Forward     func(channel, message string)
	ForwardMail func(serial uint64, channel, message string)
	// BeforeShow, if set, is called before events or the stream of replicas leave the state machine.
	BeforeShow func()
	// Concealed is set once nothing may leave the state machine any more. BeforeShow may set it.
	Concealed bool
	pending   []command.Event
}

// Event queues a keyspace event, like Redis's notifyKeyspaceEvent.
func (tx *Tx) Event(class command.EventClass, name string, key []byte) {
	if tx.Write && tx.State.Events.Wanted&class != 0 {
		tx.State.Events.Queue(command.Event{Class: class, Name: name, DB: tx.DB, Key: string(key)})
	}
}

// FieldList collects the fields of a hash that a command has changed, if a listener wants their names.
type FieldList struct {
	wanted bool
	text   []byte
}

// NewFieldList returns an empty list.
func (tx *Tx) NewFieldList() FieldList {
	return FieldList{wanted: tx.Write && tx.State.Events.Wanted&command.EventFields != 0}
}

// FieldsOf returns a list of every step-th argument.
func (tx *Tx) FieldsOf(args [][]byte, step int) FieldList {
	l := tx.NewFieldList()
	for i := 0; l.wanted && i < len(args); i += step {
		l.Add(store.UnsafeString(args[i]))
	}
	return l
}

// Add copies a field to the list.
func (l *FieldList) Add(field string) {
	if l.wanted {
		l.text = command.AppendField(l.text, field)
	}
}

// HashEvent is Event for a change of a hash's fields. If exists is false, the key is gone, and "del" follows.
func (tx *Tx) HashEvent(name string, key []byte, fields FieldList, exists bool) {
	if tx.Write && tx.State.Events.Wanted&command.EventHash != 0 {
		tx.State.Events.Queue(command.Event{
			Class: command.EventHash, Name: name, DB: tx.DB, Key: string(key), Message: store.UnsafeString(fields.text),
		})
	}
	if !exists {
		tx.Event(command.EventGeneric, "del", key)
	}
}

// Overwrite says which of the events "overwritten" and "type_changed" a write causes.
type Overwrite struct{ exists, changesType bool }

// Overwriting is called before a value of the given kind replaces whatever a key holds. It has no side effects.
func (tx *Tx) Overwriting(key []byte, kind store.Kind) Overwrite {
	if tx.State.Events.Wanted&(command.EventOverwritten|command.EventTypeChanged) == 0 {
		return Overwrite{}
	}
	it := tx.Keyspace.Get(tx.State.Hash.Sum(key), key)
	if it == nil || it.Expired(tx.Now) {
		return Overwrite{}
	}
	return Overwrite{exists: true, changesType: it.Kind() != kind}
}

// Notify queues the events.
func (o Overwrite) Notify(tx *Tx, key []byte) {
	if o.exists {
		tx.Event(command.EventOverwritten, "overwritten", key)
	}
	if o.changesType {
		tx.Event(command.EventTypeChanged, "type_changed", key)
	}
}

func (e *events) Queue(ev command.Event) { e.pending = append(e.pending, ev) }

// MayShow calls BeforeShow, and reports whether a client may then see something of the current entry.
func (e *events) MayShow() bool {
	if e.BeforeShow != nil {
		e.BeforeShow()
	}
	return !e.Concealed
}

// QueueFlush queues an event that invalidates all keys.
func (e *events) QueueFlush(by command.Reply) {
	if e.Wanted&command.EventFlush != 0 {
		e.Queue(command.Event{Class: command.EventFlush, By: by})
	}
}

// QueueNotice queues an event that has nothing but its class.
func (e *events) QueueNotice(class command.EventClass) {
	if e.Wanted&class != 0 {
		e.Queue(command.Event{Class: class})
	}
}

// trackCall reports the keys that a call is about to read, for client tracking. A script's declared keys are reported
// when it first calls a read command.
func (tx *Tx) trackCall(c *command.Call) {
	switch {
	case c.Spec.RunsScript():
		tx.Script = c
	case c.Spec.Is(command.ReadOnly):
		tx.TrackRead(c)
	}
}

// TrackRead reports the keys of a read to client tracking, if that is active.
func (tx *Tx) TrackRead(c *command.Call) {
	switch {
	case !tx.Write:
		if tx.OnRead != nil {
			tx.OnRead(c)
		}
	case tx.HasClient && tx.State.Events.Wanted&command.EventRead != 0:
		refs, err := c.Spec.FindKeys(c.Args)
		if err != nil {
			return // the call has no keys, or its executor will reject it
		}
		for _, ref := range refs {
			tx.State.Events.Queue(command.Event{Class: command.EventRead, DB: tx.DB, Key: string(c.Args[ref.Pos]), By: tx.ReplyTo})
		}
	}
}

// NotifyScriptCall queues an EventCall for a command that a script called. Only the replying node does so.
func (tx *Tx) NotifyScriptCall(c *command.Call) {
	if tx.HasClient && tx.State.Events.Wanted&command.EventCall != 0 {
		call := &command.Call{Spec: c.Spec, Args: slices.Clone(c.Args), DB: tx.DB} // The script reuses the slice.
		tx.queueEvent(command.Event{Class: command.EventCall, Call: call})
	}
}

// notifyMiss queues a keymiss event. Only the replying node does so.
func (tx *Tx) notifyMiss(key []byte) {
	if !tx.HasClient || tx.NoEvents || tx.State.Events.Wanted&command.EventMiss == 0 {
		return
	}
	tx.queueEvent(command.Event{Class: command.EventMiss, Name: "keymiss", DB: tx.DB, Key: string(key)})
}

// queueEvent queues an event in an entry or a read. Reads run concurrently, so each has its own buffer.
func (tx *Tx) queueEvent(ev command.Event) {
	if tx.Write {
		tx.State.Events.Queue(ev)
		return
	}
	tx.readEvents = append(tx.readEvents, ev)
}

// DeliverReadEvents delivers the events that a read has queued.
func (tx *Tx) DeliverReadEvents() {
	if len(tx.readEvents) > 0 {
		tx.State.Events.Listen(tx.State.Index, tx.readEvents)
	}
}

// eventsRetainMax is enough for a transaction of a few thousand writes. A larger buffer is released after use.
const eventsRetainMax = 8192

// forwardMessages passes on what was published in this shard.
func (e *events) forwardMessages() {
	for i := range e.pending {
		ev := &e.pending[i]
		if ev.Class != command.EventMessage || ev.Remote {
			continue
		}
		if e.Forward != nil {
			e.Forward(ev.Key, ev.Message)
		}
		if e.ForwardMail != nil {
			e.ForwardMail(ev.Serial, ev.Key, ev.Message)
		}
	}
}

// DeliverEvents delivers the events that the current entry has queued so far.
func (m *State) DeliverEvents() {
	e := &m.Events
	if len(e.pending) == 0 {
		return
	}
	if e.MayShow() {
		e.Listen(m.Index, e.pending)
		if m.Slots != nil {
			e.forwardMessages()
		}
	}
	clear(e.pending)
	if e.pending = e.pending[:0]; cap(e.pending) > eventsRetainMax {
		e.pending = nil
	}
}
