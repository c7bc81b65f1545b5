package pubsub

import (
	"maps"
	"slices"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/resp/internal/clients/output"
)

// Subscriptions are what one connection has subscribed to. They belong to its owner.
type Subscriptions struct {
	Hub    *Hub
	Client output.Receiver

	counts [Kinds]atomic.Int64 // of names, for other goroutines
	names  [Kinds]map[string]struct{}
	bytes  int64 // of all names
}

// subscribedBytesMax limits the memory of one connection's subscriptions.
const subscribedBytesMax = 64 << 20

// ErrTooManyNames is the error reply for a subscription that Add has refused.
const ErrTooManyNames = "ERR this connection's subscriptions would exceed their size limit"

// nameBytes estimates the memory of a subscription: its name, and its map entries here and in the Hub.
func nameBytes(name string) int64 { return int64(len(name)) + 128 }

// Total is the number of subscriptions.
func (s *Subscriptions) Total() int { return s.Listed(Channel) + len(s.names[ShardChannel]) }

// Listed returns the count for a confirmation. Channels and patterns count together, shard channels separately.
func (s *Subscriptions) Listed(k Kind) int {
	if k == ShardChannel {
		return len(s.names[ShardChannel])
	}
	return len(s.names[Channel]) + len(s.names[Pattern])
}

// Count returns the number of subscriptions of a kind. Any goroutine may call it.
func (s *Subscriptions) Count(k Kind) int64 { return s.counts[k].Load() }

// Any reports whether there is a subscription. Any goroutine may call it.
func (s *Subscriptions) Any() bool {
	return s.Count(Channel)+s.Count(Pattern)+s.Count(ShardChannel) > 0
}

// Names lists the subscriptions of a kind, sorted.
func (s *Subscriptions) Names(k Kind) []string { return slices.Sorted(maps.Keys(s.names[k])) }

// Add subscribes to a name. It returns false if the connection has too many subscriptions.
func (s *Subscriptions) Add(k Kind, name string) bool {
	if _, found := s.names[k][name]; found {
		return true
	}
	if s.bytes+nameBytes(name) > subscribedBytesMax {
		return false
	}
	if s.names[k] == nil {
		s.names[k] = make(map[string]struct{}, 1)
	}
	s.names[k][name] = struct{}{}
	s.bytes += nameBytes(name)
	s.counts[k].Add(1)
	s.Hub.add(s.Client, k, name)
	return true
}

// Remove ends a subscription, and reports whether it existed. Earlier messages stay in the client's push queue.
func (s *Subscriptions) Remove(k Kind, name string) bool {
	if _, found := s.names[k][name]; !found {
		return false
	}
	s.Hub.remove(s.Client, k, name)
	delete(s.names[k], name)
	s.bytes -= nameBytes(name)
	s.counts[k].Add(-1)
	return true
}

// Clear ends all subscriptions.
func (s *Subscriptions) Clear() {
	for k := range Kinds {
		for name := range s.names[k] {
			s.Remove(k, name)
		}
	}
}
