package events

import (
	"cmp"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/resp/internal/features/pubsub"
)

// KeyspaceSetting is the setting that says which keyspace events are published. The standalone port sets it for the
// whole cluster, and that value then takes the place of each node's own (ADR 58).
const KeyspaceSetting = "notify-keyspace-events"

// eventLetters are the classes of keyspace events as KeyspaceSetting names them.
var eventLetters = map[rune]command.EventClass{
	'g': command.EventGeneric, '$': command.EventString, 'l': command.EventList, 's': command.EventSet,
	'h': command.EventHash, 'z': command.EventZset, 'x': command.EventExpired, 'e': command.EventEvicted,
	't': command.EventStream, 'm': command.EventMiss, 'n': command.EventNew, 'd': command.EventModule,
	'o': command.EventOverwritten, 'c': command.EventTypeChanged,
	'A': command.EventGeneric | command.EventString | command.EventList | command.EventSet | command.EventHash |
		command.EventZset | command.EventExpired | command.EventEvicted | command.EventStream | command.EventModule,
}

// selection is a value of KeyspaceSetting. It never changes.
type selection struct {
	letters            string
	classes            command.EventClass
	keyspace, keyevent bool // K and E
	// These channels name the fields of hashes too.
	subkeyspace, subkeyevent, subkeyspaceitem, subkeyspaceevent bool // S, T, I and V
}

func newSelection(letters string) *selection {
	has := func(letter string) bool { return strings.Contains(letters, letter) }
	s := &selection{
		letters: letters, keyspace: has("K"), keyevent: has("E"),
		subkeyspace: has("S"), subkeyevent: has("T"), subkeyspaceitem: has("I"), subkeyspaceevent: has("V"),
	}
	var named command.EventClass
	for _, letter := range letters {
		named |= eventLetters[letter]
	}
	if s.keyspace || s.keyevent {
		s.classes = named
	}
	if named&command.EventHash != 0 && strings.ContainsAny(letters, config.FieldEventLetters) {
		s.classes |= command.EventHash | command.EventFields
	}
	return s
}

// Keyspace holds the node's own value of KeyspaceSetting and the cluster's. The zero value has neither.
type Keyspace struct {
	own     atomic.Pointer[selection]
	cluster atomic.Pointer[selection] // nil while own is in effect
	// index is that of the entry that set the cluster's value. The state machine's lock guards it.
	index uint64
}

// FollowCluster is the listener for fsm.Machine.OnKeyspaceEvents.
func (k *Keyspace) FollowCluster(set command.KeyspaceEvents) command.EventClass {
	if set.Index != k.index { // Otherwise a snapshot repeats the value, and must not undo UseOwn.
		k.index = set.Index
		if set.Index == 0 || set.Letters == command.OwnKeyspaceEvents {
			k.UseOwn()
		} else {
			k.cluster.Store(newSelection(set.Letters))
		}
	}
	if s := k.cluster.Load(); s != nil {
		return s.classes
	}
	return 0
}

// UseOwn puts the node's own value into effect, until the node restarts or the cluster's is set again.
func (k *Keyspace) UseOwn() { k.cluster.Store(nil) }

// OfCluster returns the cluster's value, if that is in effect.
func (k *Keyspace) OfCluster() (letters string, ok bool) {
	if s := k.cluster.Load(); s != nil {
		return s.letters, true
	}
	return "", false
}

func (k *Keyspace) inEffect() *selection { return cmp.Or(k.cluster.Load(), k.own.Load()) }

// TellsOfMisses reports whether a read of a missing key causes an event.
func (k *Keyspace) TellsOfMisses() bool {
	s := k.inEffect()
	return s != nil && s.classes&command.EventMiss != 0
}

// publish publishes an event on the selected channels, if the event is among those selected.
func (s *selection) publish(batch pubsub.Batch, e *command.Event) {
	if e.Class&s.classes == 0 { // The state machine emits the classes of both values.
		return
	}
	db := "@" + strconv.Itoa(e.DB) + "__:"
	if s.keyspace {
		batch.Publish("__keyspace"+db+e.Key, e.Name, nil)
	}
	if s.keyevent {
		batch.Publish("__keyevent"+db+e.Name, e.Key, nil)
	}
	if e.Message != "" {
		s.publishFields(batch, db, e)
	}
}

// publishFields publishes an event of a hash with the names of its fields, as Redis 8.8 does.
func (s *selection) publishFields(batch pubsub.Batch, db string, e *command.Event) {
	if s.subkeyspace {
		batch.Publish("__subkeyspace"+db+e.Key, e.Name+"|"+e.Message, nil)
	}
	if s.subkeyevent {
		batch.Publish("__subkeyevent"+db+e.Name, strconv.Itoa(len(e.Key))+":"+e.Key+"|"+e.Message, nil)
	}
	if s.subkeyspaceitem && !strings.Contains(e.Key, "\n") { // The channel would not show where the key ends.
		for field := range command.FieldsIn(e.Message) {
			batch.Publish("__subkeyspaceitem"+db+e.Key+"\n"+field, e.Name, nil)
		}
	}
	if s.subkeyspaceevent {
		batch.Publish("__subkeyspaceevent"+db+e.Name+"|"+e.Key, e.Message, nil)
	}
}
