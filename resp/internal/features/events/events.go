// Package events passes what happens in the state machine to the clients of one node: messages and keyspace events to
// subscribers, invalidations to clients that track keys, and commands to monitors. Each node sees every message as it
// applies the log. It also keeps the recent ones (history.go), so that a proxy's subscriber that knows its position in
// the log (positions.go) can come from another node and miss nothing (resume.go).
//
// Any goroutine may use a Router, except where noted. Delivery never waits for a client.
package events

import (
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/resp/internal/clients/output"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/features/pubsub"
	"github.com/redoubtdb/redoubt/resp/internal/features/tracking"
	"github.com/redoubtdb/redoubt/resp/sentinel"
)

// Backend is the state machine. resp.Backend describes the methods.
type Backend interface {
	OnEvents(classes command.EventClass, listen func(index uint64, happened []command.Event))
	EventTime() int64
	BetweenEntries(f func(index uint64, logTime int64, failed bool))
	Level() uint32
	Loading() bool
	Slots() *slots.State
	OnKeyspaceEvents(listen func(command.KeyspaceEvents) command.EventClass)
	Lagging() string
}

// Router holds a node's listeners, and subscribes to the events that they need.
type Router struct {
	// SentinelHub has the subscriptions of the Sentinel port, and Hub all others.
	Hub, SentinelHub *pubsub.Hub
	Tracker          *tracking.Table
	Monitors         Monitors
	Keyspace         Keyspace
	// Receivers is how many clients the last message went to. It belongs to the goroutine that applies the log.
	Receivers int
	// Channel and ChannelKind say where that message was published.
	Channel     string
	ChannelKind pubsub.Kind

	backend Backend
	cfg     *config.Config
	onHello func(message string)
	log     *slog.Logger
	// lastWarning is the cause that was logged when listeners were last dismissed.
	lastWarning atomic.Value
	dismissals  atomic.Uint64
	// history is nil on a node that no proxy can use.
	history *history
	marked  markedSubscribers

	mu      sync.Mutex         // orders the calls of OnEvents, and guards classes
	classes command.EventClass // the classes currently subscribed to
}

const trackedKeysSetting = "tracking-table-max-keys"

// NewRouter returns a Router that gets no events before Start. onHello gets the hello messages of Sentinels.
func NewRouter(b Backend, cfg *config.Config, log *slog.Logger, onHello func(message string)) *Router {
	r := &Router{
		Hub: new(pubsub.Hub), SentinelHub: new(pubsub.Hub),
		backend: b, cfg: cfg, log: log, onHello: onHello,
	}
	r.Tracker, r.Monitors.cfg = tracking.NewTable(cfg.Live(trackedKeysSetting), r.Delivery), cfg
	return r
}

// Start subscribes to the backend, and follows the settings from then on.
func (r *Router) Start() {
	r.subscribeToKeyspace()
	if r.history != nil {
		r.backend.BetweenEntries(func(index uint64, logTime int64, _ bool) { r.history.restart(point{index, logTime}) })
	}
	r.cfg.OnChange(KeyspaceSetting, func(_, _ string) error { r.subscribeToKeyspace(); return nil })
	r.cfg.OnChange(trackedKeysSetting, func(_, _ string) error { r.Tracker.Shrink(); return nil })
}

// subscribeToKeyspace reads the setting anew. A log can change the setting too (ADR 93), so it is read under the
// state machine's lock, and takes effect with the very next command.
func (r *Router) subscribeToKeyspace() {
	r.backend.OnKeyspaceEvents(func(set command.KeyspaceEvents) command.EventClass {
		return r.readKeyspaceSetting() | r.Keyspace.FollowCluster(set)
	})
	r.Subscribe()
}

func (r *Router) readKeyspaceSetting() command.EventClass {
	own := newSelection(r.cfg.EventLetters())
	r.Keyspace.own.Store(own)
	return own.classes
}

// Delivery begins a batch of pushes.
func (r *Router) Delivery() output.Delivery {
	return output.Delivery{Limit: r.cfg.OutputLimit(config.PubSubClient)}
}

// Subscribe subscribes to the events that are needed now: messages, key changes while a client is tracking, and script
// calls while there is a monitor.
func (r *Router) Subscribe() {
	r.mu.Lock()
	defer r.mu.Unlock()
	classes := command.EventMessages | command.EventGap
	if r.history != nil {
		classes |= command.EventTerm | command.EventReplaced
	}
	if r.Tracker.Active() {
		classes |= command.EventTracking
	}
	if r.Monitors.active.Load() {
		classes |= command.EventCall
	}
	if classes != r.classes {
		r.classes = classes
		r.backend.OnEvents(classes, r.Route)
	}
}

// Route is the listener for fsm.Machine.OnEvents.
func (r *Router) Route(index uint64, happened []command.Event) {
	mark := r.remember(index, happened)
	if happened[0].Class == command.EventGap {
		r.dismiss(r.subscribers(pubsub.Channel, pubsub.Pattern), "messages of another shard are lost")
		return
	}
	d := r.Delivery()
	tracked := false
	batch := r.Hub.Begin(&d)
	defer batch.End()
	for i := range happened {
		e := &happened[i]
		d.After = nil
		if atEveryNode(e) {
			d.After = mark
		}
		switch {
		case e.Class&command.EventTracking != 0:
			tracked = true
			r.Tracker.HandleEvent(&d, e)
		case e.Class == command.EventCall:
			r.Monitors.feed(e.Call.DB, "lua", e.Call.Args)
		case e.Class == command.EventMessage:
			d.Except = eventGatherers{}
			r.Receivers, r.Channel, r.ChannelKind = r.publish(batch, e), e.Key, pubsub.Channel
			d.Except = nil
		case e.Class == command.EventShardMessage:
			r.Receivers, r.Channel, r.ChannelKind = batch.PublishShard(e.Key, e.Message), e.Key, pubsub.ShardChannel
		case batch.HasSubscribers():
			r.Keyspace.inEffect().publish(batch, e)
		}
	}
	if tracked {
		r.Tracker.Broadcast(&d)
	}
}

// Proxied is a connection that may be one of a routing proxy. session.Session describes the methods.
type Proxied interface {
	Listener
	Routes() bool
	TakesMarks() bool
	WantsOnlyEvents() bool
}

// eventGatherers selects the subscribers that get published messages from another shard.
type eventGatherers struct{}

func (eventGatherers) Matches(c output.Receiver) bool {
	client, ok := c.(Proxied)
	return ok && client.WantsOnlyEvents()
}

// publish delivers a message, and counts its receivers.
func (r *Router) publish(batch pubsub.Batch, e *command.Event) (receivers int) {
	if e.Key == sentinel.SwitchMaster { // Libraries move to the address in such a message, so only a node may send it.
		return 0
	}
	if e.Key == sentinel.HelloChannel {
		if r.backend.Loading() { // It is old, and Sentinels may subscribe to it while the node catches up.
			return 0
		}
		r.onHello(e.Message)
	}
	return batch.Publish(e.Key, e.Message, nil)
}

// EndShardSubscriptions sends sunsubscribe for the channels of slots that have left, so that clients subscribe again at
// the new owner. A client behind a proxy knows of no other owner, so it is closed instead.
func (r *Router) EndShardSubscriptions() {
	d := r.Delivery()
	r.Hub.Each(func(c output.Receiver, k pubsub.Kind, name string) {
		if k != pubsub.ShardChannel || r.backend.Slots().Owns(slots.Of([]byte(name))) {
			return
		}
		if client, ok := c.(Proxied); ok && (client.Routes() || client.TakesMarks()) {
			r.dismissals.Add(1)
			client.Dismiss()
		} else {
			d.Send(c, output.Push{Kind: output.UnsubscribeKind, Channel: name})
		}
	})
}

// EndTracking is CLIENT TRACKING OFF, for the owner of s.
func (r *Router) EndTracking(s *session.Session) {
	s.Caching = false
	if s.Tracking != nil && r.Tracker.Disable(s.Tracking) {
		r.Subscribe()
	}
	s.Tracking = nil
}
