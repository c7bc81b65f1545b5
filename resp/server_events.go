package resp

import (
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/resp/output"
	"github.com/redoubtdb/redoubt/resp/pubsub"
	"github.com/redoubtdb/redoubt/resp/sentinel"
)

// eventRouter passes the state machine's events to subscribers, tracking clients and monitors. Each node sees every
// message as it applies the log.
type eventRouter struct {
	srv     *Server
	mu      sync.Mutex         // orders the calls of OnEvents, and guards classes
	classes command.EventClass // the classes currently subscribed to
	// keyspace and keyevent are K and E of notify-keyspace-events.
	keyspace, keyevent atomic.Bool
	// receivers is how many clients the last message went to. It belongs to the goroutine that applies the log.
	receivers int
}

const eventsSetting = "notify-keyspace-events"

// eventLetters are the classes of keyspace events as notify-keyspace-events names them.
var eventLetters = map[rune]command.EventClass{
	'g': command.EventGeneric, '$': command.EventString, 'l': command.EventList, 's': command.EventSet, 'h': command.EventHash,
	'z': command.EventZset, 'x': command.EventExpired, 'e': command.EventEvicted, 't': command.EventStream,
	'm': command.EventMiss, 'n': command.EventNew,
	'A': command.EventGeneric | command.EventString | command.EventList | command.EventSet | command.EventHash |
		command.EventZset | command.EventExpired | command.EventEvicted | command.EventStream,
}

// subscribe subscribes to the events that are needed now: messages, the classes in notify-keyspace-events, key changes
// while a client is tracking, and script calls while there is a monitor.
func (r *eventRouter) subscribe() {
	r.mu.Lock()
	defer r.mu.Unlock()
	setting := r.srv.cfg.EventLetters()
	var classes command.EventClass
	for _, letter := range setting {
		classes |= eventLetters[letter]
	}
	r.keyspace.Store(strings.ContainsRune(setting, 'K'))
	r.keyevent.Store(strings.ContainsRune(setting, 'E'))
	if !strings.ContainsAny(setting, "KE") {
		classes = 0
	}
	classes |= command.EventMessages
	if r.srv.tracker.Active() {
		classes |= command.EventTracking
	}
	if r.srv.monitors.active.Load() {
		classes |= command.EventCall
	}
	if classes != r.classes {
		r.classes = classes
		r.srv.backend.OnEvents(classes, r.route)
	}
}

// route is the listener for fsm.Machine.OnEvents. A node that is still catching up drops messages and keyspace events,
// because they predate its clients.
func (r *eventRouter) route(_ uint64, happened []command.Event) {
	loading := r.srv.backend.Loading()
	d := r.srv.delivery()
	tracked := false
	batch := r.srv.hub.Begin(&d)
	defer batch.End()
	for i := range happened {
		switch e := &happened[i]; {
		case e.Class&command.EventTracking != 0:
			tracked = true
			r.srv.tracker.HandleEvent(&d, e)
		case e.Class == command.EventCall:
			r.srv.monitors.feed(r.srv.cfg, e.Call.DB, "lua", e.Call.Args)
		case loading:
			if e.Class&command.EventMessages != 0 {
				r.receivers = 0
			}
		case e.Class == command.EventMessage:
			if e.Key == sentinel.HelloChannel {
				r.srv.sentinelPeers.HandleHello(e.Message)
			}
			r.receivers = batch.Publish(e.Key, e.Message, nil)
		case e.Class == command.EventShardMessage:
			r.receivers = batch.PublishShard(e.Key, e.Message)
		case batch.HasSubscribers():
			r.notifyKeyspaceEvent(batch, e)
		}
	}
	if tracked {
		r.srv.tracker.Broadcast(&d)
	}
}

// notifyKeyspaceEvent publishes an event on its keyspace and keyevent channels.
func (r *eventRouter) notifyKeyspaceEvent(batch pubsub.Batch, e *command.Event) {
	db := "@" + strconv.Itoa(e.DB) + "__:"
	if r.keyspace.Load() {
		batch.Publish("__keyspace"+db+e.Key, e.Name, nil)
	}
	if r.keyevent.Load() {
		batch.Publish("__keyevent"+db+e.Name, e.Key, nil)
	}
}

func (s *Server) delivery() output.Delivery {
	return output.Delivery{Limit: s.cfg.OutputLimit(config.PubSubClient)}
}
