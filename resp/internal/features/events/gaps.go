package events

import (
	"context"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/resp/internal/clients/output"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/features/pubsub"
	"github.com/redoubtdb/redoubt/resp/internal/features/tracking"
	"github.com/redoubtdb/redoubt/resp/sentinel"
)

// An open connection has no gap in its messages and invalidations (docs/adr/0018). Libraries rely on that: they
// subscribe again, ask for missed results and empty their caches only when a connection ends. So a node that cannot
// deliver closes its listeners, and confirms no new subscription. Sentinel's channels are exempt, because each node
// publishes there what it sees itself, and clients need that most when the cluster is in trouble.

// Listener is the connection of a subscriber or of a client that tracks keys.
type Listener interface {
	// Dismiss closes the connection once its commands are answered and the pushes that it has are sent. It gets no
	// further push. Dismiss must not block.
	Dismiss()
	// AbortAfter closes the connection if it is still open after the timeout, even if a command has no reply yet.
	// AbortAfter must not block.
	AbortAfter(timeout time.Duration)
}

const (
	watchPeriod = 500 * time.Millisecond
	// subscribeTimeout is how long a subscription waits for its node, which looks again after each subscribeRetry. It
	// outlasts an election and the usual start. After it the client is better off at another node.
	subscribeTimeout = 5 * time.Second
	subscribeRetry   = 10 * time.Millisecond
	// cacheDismissTimeout is how long a dismissed client with a cache may wait for its replies. A node that applies
	// nothing cannot answer a command in flight, and the client would go on using its cache for as long as it waited.
	// The timeout is part of the eight seconds that docs/start/GUARANTEES.md allows a cache to be out of date.
	cacheDismissTimeout = time.Second
)

// obstacle returns why this node cannot serve listeners now, or "".
func (r *Router) obstacle() string {
	if st := r.backend.Slots(); st != nil && st.Removed {
		return "its shard was removed"
	}
	return r.backend.Lagging()
}

// Watch dismisses the listeners whenever this node cannot serve them, until ctx ends.
func (r *Router) Watch(ctx context.Context) {
	for tick.Wait(ctx, watchPeriod) {
		if why := r.obstacle(); why != "" {
			r.DismissListeners(why)
		}
	}
}

// DismissListeners closes the subscribers, the clients that may have cached something, and the connections that get
// their invalidations. Once it has returned, none of them gets another push.
//
// A client takes a reply as proof that all earlier invalidations have arrived. A dismissed client still gets replies,
// but no invalidations. So the last push before the gap tells the client to empty its cache.
func (r *Router) DismissListeners(why string) {
	listeners := r.subscribers(pubsub.Channel, pubsub.Pattern, pubsub.ShardChannel)
	r.Tracker.InvalidateDependents()
	r.Tracker.EachDependent(func(c tracking.Conn) {
		listener := c.(Listener)
		listener.AbortAfter(cacheDismissTimeout)
		listeners[c.ID()] = listener
	})
	r.dismiss(listeners, why)
}

// subscribers returns, by their ids, the clients with a subscription of one of the kinds that is not Sentinel's.
func (r *Router) subscribers(kinds ...pubsub.Kind) map[int64]Listener {
	var wanted [pubsub.Kinds]bool
	for _, k := range kinds {
		wanted[k] = true
	}
	found := map[int64]Listener{}
	r.Hub.Each(func(c output.Receiver, k pubsub.Kind, name string) {
		if wanted[k] && !forSentinel(k, name) {
			found[c.(tracking.Conn).ID()] = c.(Listener)
		}
	})
	return found
}

// Dismissals counts the times that listeners were closed because they would miss messages.
func (r *Router) Dismissals() uint64 { return r.dismissals.Load() }

func (r *Router) dismiss(listeners map[int64]Listener, why string) {
	if len(listeners) > 0 {
		r.dismissals.Add(1)
	}
	for _, c := range listeners {
		c.Dismiss()
	}
	// Clients that come back at once would fill the log.
	if len(listeners) > 0 && r.lastWarning.Swap(why) != why {
		r.log.Warn("closing subscribers and clients with caches, because this node cannot keep them up to date", "cause", why)
	}
}

func forSentinel(k pubsub.Kind, name string) bool {
	switch k {
	case pubsub.Channel:
		return sentinel.IsChannel(name)
	case pubsub.Pattern:
		return sentinel.IsPattern(name)
	}
	return false
}

// Admits reports whether the owner of s may confirm subscriptions now, because every later message will arrive.
func (r *Router) Admits(s *session.Session, k pubsub.Kind, names [][]byte) bool {
	if s.Sentinel() || r.obstacle() == "" {
		return true
	}
	for _, name := range names {
		if !forSentinel(k, string(name)) {
			return false
		}
	}
	return true
}

// AwaitAdmission waits until the owner of s may confirm any subscription. It returns false if that takes too long, or
// if the connection is being closed.
func (r *Router) AwaitAdmission(s *session.Session) bool {
	ctx, cancel := context.WithTimeout(s.Ctx, subscribeTimeout)
	defer cancel()
	for r.obstacle() != "" {
		if s.Shared.Closing.Load() || !tick.Sleep(ctx, subscribeRetry) {
			return false
		}
	}
	return true
}
