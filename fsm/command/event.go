package command

import (
	"iter"
	"strconv"
	"strings"
)

// EventClass is a bit set of event classes.
type EventClass uint32

// The classes are Redis 7.0's keyspace events (with their letters in notify-keyspace-events), the messages of PUBLISH
// and SPUBLISH, and the events that CLIENT TRACKING and MONITOR need.
const (
	EventGeneric EventClass = 1 << iota // g
	EventString                         // $
	EventList                           // l
	EventSet                            // s
	EventHash                           // h
	EventZset                           // z
	EventExpired                        // x
	EventEvicted                        // e
	EventStream                         // t
	EventMiss                           // m
	EventNew                            // n
	EventMessage
	EventShardMessage
	// EventChange means that a key was modified or removed. EventFlush means that any key in any database may have
	// been.
	EventChange
	EventFlush
	// EventRead means that a read command in an entry is about to read a key. Only the replying node emits it.
	EventRead
	// EventCall means that a script has called a command; Call.DB is the database selected after the call. Only the
	// replying node emits it.
	EventCall
	// EventModule (d) is the keyspace event of a type that Redis has in a module.
	EventModule
	// EventOverwritten (o) and EventTypeChanged (c) are the keyspace events of Redis 8.2.
	EventOverwritten
	EventTypeChanged
	// EventGap means that messages of another shard are lost. The listener gets it in a call of its own.
	EventGap
	// EventTerm means that a leader's term begins with this entry. EventReplaced means that a snapshot has replaced the
	// state, so that the events of the entries in it were skipped.
	EventTerm
	EventReplaced
	// EventFields is the class of no event. It asks for the names of the fields in events of the class EventHash.
	EventFields
)

// EventMessages, EventGap, EventTerm, EventReplaced, EventTracking and EventCall are the classes that are not keyspace
// events.
const (
	EventMessages = EventMessage | EventShardMessage
	EventTracking = EventChange | EventFlush | EventRead
)

// Event is a keyspace notification, a published message or a tracking event.
type Event struct {
	Class EventClass
	// Remote is set for a message that was published in another shard.
	Remote bool
	// Unlogged is set for a message that has bypassed the log, so that only this node delivers it.
	Unlogged bool
	Name     string // "hset"; empty for messages and EventTracking
	DB       int
	Key      string // the key, or the channel of a message
	// Message is what was published. For an event of a hash it is the list of fields, as AppendField makes it.
	Message string
	// Serial numbers a message for the other shards. It is 0 without shards, and below release.LevelMail.
	Serial uint64
	Call   *Call // only set for EventCall
	// By is the Reply of the call that caused a tracking event, which lets a node recognize its own clients. It is nil
	// if there was no call, as for an expired key.
	By Reply
}

// AppendField adds a field to a list in the form that Redis 8.8 publishes, such as "4:name,3:age".
func AppendField(list []byte, field string) []byte {
	if len(list) > 0 {
		list = append(list, ',')
	}
	list = strconv.AppendInt(list, int64(len(field)), 10)
	return append(append(list, ':'), field...)
}

// FieldsIn returns the fields of a list that AppendField has made.
func FieldsIn(list string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for rest := list; rest != ""; {
			length, tail, _ := strings.Cut(rest, ":")
			n, _ := strconv.Atoi(length)
			if !yield(tail[:n]) {
				return
			}
			rest = strings.TrimPrefix(tail[n:], ",")
		}
	}
}

// Publisher is a Reply that knows how many of its node's subscribers received a message.
type Publisher interface {
	Reply
	// Published writes the number of receivers of the last message. It is called on the applying goroutine, right after
	// the event listener has received that message.
	Published()
}
