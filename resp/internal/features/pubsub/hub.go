package pubsub

import (
	"slices"
	"sync"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/text/glob"
	"github.com/redoubtdb/redoubt/resp/internal/clients/output"
)

// Kind is the type of a subscription.
type Kind uint8

const (
	Channel Kind = iota
	Pattern
	ShardChannel
	Kinds
)

// Hub maps channels and patterns to their subscribers. The zero value is empty.
type Hub struct {
	mu       sync.RWMutex
	topics   [Kinds]map[string]map[output.Receiver]struct{} // subscribers by name; no set is empty
	patterns patternIndex                                   // of the names in topics[Pattern]
	changed  func(k Kind, name string)                      // see Watch
}

// Batch publishes messages while subscriptions are locked, so that a client gets all of a transaction's or none.
type Batch struct {
	hub      *Hub
	delivery *output.Delivery
}

// Begin starts a Batch. The caller must not call the Hub again before End.
func (h *Hub) Begin(d *output.Delivery) Batch {
	h.mu.RLock()
	return Batch{h, d}
}

// Idle reports, without waiting, that Publish could reach no client. It is false while subscriptions change.
func (h *Hub) Idle() bool {
	if !h.mu.TryRLock() {
		return false
	}
	defer h.mu.RUnlock()
	return !Batch{hub: h}.HasSubscribers()
}

// End lets subscriptions change again.
func (b Batch) End() { b.hub.mu.RUnlock() }

// HasSubscribers reports whether Publish could reach a client.
func (b Batch) HasSubscribers() bool {
	return len(b.hub.topics[Channel])+len(b.hub.topics[Pattern]) > 0
}

// Publish sends a message to the subscribers of a channel and of the patterns that match it, and counts them. Patterns
// for which skip, if it is not nil, returns true are left out. The patterns take their turns in sorted order, so that a
// client with several of them gets the same sequence from every node.
func (b Batch) Publish(channel, text string, skip func(pattern string) bool) (receivers int) {
	p := output.Push{Kind: "message", Channel: channel, Text: text}
	receivers = sendAll(b.delivery, b.hub.topics[Channel][channel], p)
	patterns := make([]string, 0, 8)
	for pattern := range b.hub.patterns.matching(channel) {
		patterns = append(patterns, pattern)
	}
	slices.Sort(patterns)
	for _, pattern := range patterns {
		if skip == nil || !skip(pattern) {
			p.Kind, p.Pattern = "pmessage", pattern
			receivers += sendAll(b.delivery, b.hub.topics[Pattern][pattern], p)
		}
	}
	return receivers
}

// PublishShard sends a message to the subscribers of a shard channel, and counts them.
func (b Batch) PublishShard(channel, text string) (receivers int) {
	return sendAll(b.delivery, b.hub.topics[ShardChannel][channel], output.Push{Kind: "smessage", Channel: channel, Text: text})
}

// Each calls f for every subscription. f must not call the Hub.
func (h *Hub) Each(f func(c output.Receiver, k Kind, name string)) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	for k := range Kinds {
		for name, subscribers := range h.topics[k] {
			for c := range subscribers {
				f(c, k, name)
			}
		}
	}
}

func sendAll(d *output.Delivery, to map[output.Receiver]struct{}, p output.Push) (receivers int) {
	for c := range to {
		d.Send(c, p)
	}
	return len(to)
}

// Count returns how many clients a message would reach now.
func (h *Hub) Count(spec *command.Spec, channel string) (receivers int) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if spec.Name == "spublish" {
		return len(h.topics[ShardChannel][channel])
	}
	return len(h.topics[Channel][channel]) + h.matching(channel)
}

// Matching returns the number of subscribers of the patterns that match a channel.
func (h *Hub) Matching(channel string) int {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.matching(channel)
}

func (h *Hub) matching(channel string) (receivers int) {
	for pattern := range h.patterns.matching(channel) {
		receivers += len(h.topics[Pattern][pattern])
	}
	return receivers
}

// Subscribers returns the number of subscribers of a name.
func (h *Hub) Subscribers(k Kind, name string) int {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return len(h.topics[k][name])
}

// Census calls f with the number of subscribers of every name, unless there are more than namesMax names. f must not
// call the Hub.
func (h *Hub) Census(namesMax int, f func(k Kind, name string, subscribers int)) bool {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if len(h.topics[Channel])+len(h.topics[Pattern])+len(h.topics[ShardChannel]) > namesMax {
		return false
	}
	for k := range Kinds {
		for name, subscribers := range h.topics[k] {
			f(k, name, len(subscribers))
		}
	}
	return true
}

// Names lists the subscribed names that match pattern, or all if it is nil.
func (h *Hub) Names(k Kind, pattern []byte) (names []string) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	for name := range h.topics[k] {
		if pattern == nil || glob.Match(string(pattern), name, false) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// Len returns the number of names that have subscribers.
func (h *Hub) Len(k Kind) int {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return len(h.topics[k])
}

func (h *Hub) add(c output.Receiver, k Kind, name string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.topics[k] == nil {
		h.topics[k] = make(map[string]map[output.Receiver]struct{})
	}
	subscribers := h.topics[k][name]
	if subscribers == nil {
		subscribers = make(map[output.Receiver]struct{}, 1)
		h.topics[k][name] = subscribers
		if k == Pattern {
			h.patterns.add(name)
		}
	}
	subscribers[c] = struct{}{}
	h.noteChange(k, name)
}

// remove ends a subscription. Once it returns, nothing more is queued for it.
func (h *Hub) remove(c output.Receiver, k Kind, name string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	subscribers, known := h.topics[k][name]
	delete(subscribers, c)
	h.noteChange(k, name)
	if !known || len(subscribers) > 0 {
		return
	}
	delete(h.topics[k], name)
	if k == Pattern {
		h.patterns.remove(name)
	}
}
