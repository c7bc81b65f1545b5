// Package shardmail numbers the messages that shards pass to each other (docs/adr/0018).
//
// A shard counts its PUBLISH commands in its replicated state, and so does every other shard for what it has delivered
// of them. Any leader may therefore send a message again, and the receiver knows for certain when it has missed one.
//
// The package is deterministic, and has no lock.
package shardmail

import (
	"encoding/binary"
	"maps"
)

// State is a shard's replicated state. Its JSON is part of snapshots.
type State struct {
	// Sent is the serial number of the last message that was published in this shard. The first one has 1.
	Sent uint64 `json:"sent,omitempty"`
	// Received has, for each other shard, the last of its messages that this one has delivered.
	Received map[string]Position `json:"received,omitempty"`
}

// Position names a message of a shard.
type Position struct {
	// Incarnation is that of slots.Revision. A shard that has lost the end of its log uses serial numbers again.
	Incarnation uint64 `json:"age"`
	Serial      uint64 `json:"serial"`
}

// Clone returns a copy that later changes do not affect.
func (s *State) Clone() State { return State{Sent: s.Sent, Received: maps.Clone(s.Received)} }

// Header describes a batch of consecutive messages. A batch without messages says that its sender has none that follow
// After, and can no longer send earlier ones.
type Header struct {
	Shard string
	// After is the message before the first of the batch.
	After Position
	Count uint64
}

// Append appends { shard  incarnation  serial  count }: a uvarint length and bytes, and three uvarints.
func (h Header) Append(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(h.Shard)))
	dst = append(dst, h.Shard...)
	for _, n := range []uint64{h.After.Incarnation, h.After.Serial, h.Count} {
		dst = binary.AppendUvarint(dst, n)
	}
	return dst
}

// Cut splits a batch into its header and its messages.
func Cut(batch []byte) (h Header, messages []byte, ok bool) {
	length, n := binary.Uvarint(batch)
	if n <= 0 || length > uint64(len(batch)-n) {
		return Header{}, nil, false
	}
	h.Shard = string(batch[n:][:length])
	rest := batch[n:][length:]
	for _, field := range []*uint64{&h.After.Incarnation, &h.After.Serial, &h.Count} {
		if *field, n = binary.Uvarint(rest); n <= 0 {
			return Header{}, nil, false
		}
		rest = rest[n:]
	}
	return h, rest, true
}

// IsNews reports whether a batch goes beyond what was received of its shard.
func (h Header) IsNews(received Position) bool {
	if h.After.Incarnation != received.Incarnation {
		return h.After.Incarnation > received.Incarnation
	}
	return h.After.Serial+h.Count > received.Serial
}

// Accept takes in a batch. It returns how many of its first messages must not be delivered again, and whether messages
// before it are lost.
func (s *State) Accept(h Header) (known uint64, gap bool) {
	received, met := s.Received[h.Shard]
	switch {
	case !h.IsNews(received):
		return h.Count, false
	case met && h.After.Incarnation != received.Incarnation:
		gap = true
	case h.After.Serial > received.Serial:
		gap = true
	default:
		known = received.Serial - h.After.Serial
	}
	if s.Received == nil {
		s.Received = map[string]Position{}
	}
	s.Received[h.Shard] = Position{Incarnation: h.After.Incarnation, Serial: h.After.Serial + h.Count}
	return known, gap
}
