// Package receipt describes what one pop has taken from a list or sorted set. Whoever knows that the pop's reply has
// reached no client hands the receipt to the log, which puts the elements back (docs/adr/0017).
package receipt

import (
	"encoding/binary"
	"math"
)

// CallPutBack names the call that exists only in the log: putback KEY HEADER ELEMENTS.
const CallPutBack = "putback"

// Source says from where the elements came. Its values are stored in logs.
type Source uint8

// The sources.
const (
	ListFront Source = iota
	ListBack
	SortedSet
)

// Header identifies a pop among those of its key.
type Header struct {
	Source Source
	// Number rises with each pop of the key.
	Number uint64
	// Link, unless it is 0, is that of a proxy which could still fetch the reply with SETTLE. Batch and Position are then
	// the pop's place there, and the put-back has no effect unless it can take that place back.
	Link, Batch, Position uint64
}

// Receipt is one pop.
type Receipt struct {
	Header
	DB  int
	Key []byte
	// Elements has the elements in the order of their removal, each as a uvarint length and bytes. In a sorted set, the
	// eight bytes of its score follow each.
	Elements []byte
}

// Taker is a receiver of replies that keeps the receipts of its client's pops until it has sent them.
type Taker interface {
	// NextReceipt returns the place for the receipt of the current call. Its slices may have capacity to reuse.
	NextReceipt() *Receipt
}

// Add appends an element. It does nothing if r is nil, and so does AddScore.
func (r *Receipt) Add(element []byte) {
	if r != nil {
		r.Elements = append(binary.AppendUvarint(r.Elements, uint64(len(element))), element...)
	}
}

// AddScore must follow Add for a member of a sorted set.
func (r *Receipt) AddScore(score float64) {
	if r != nil {
		r.Elements = binary.LittleEndian.AppendUint64(r.Elements, math.Float64bits(score))
	}
}

// Bytes returns about how much memory the receipt takes.
func (r *Receipt) Bytes() int { return 128 + len(r.Key) + len(r.Elements) }

// Call returns the arguments of the put-back, which must run in the database r.DB.
func (r *Receipt) Call() [][]byte {
	return [][]byte{[]byte(CallPutBack), r.Key, r.Header.Append(nil), r.Elements}
}

// Append encodes the header as one byte and four uvarints.
func (h Header) Append(dst []byte) []byte {
	dst = append(dst, byte(h.Source))
	for _, n := range [...]uint64{h.Number, h.Link, h.Batch, h.Position} {
		dst = binary.AppendUvarint(dst, n)
	}
	return dst
}

// CutHeader decodes the header with which b begins.
func CutHeader(b []byte) (h Header, rest []byte, ok bool) {
	if len(b) == 0 || Source(b[0]) > SortedSet {
		return h, nil, false
	}
	h.Source, b = Source(b[0]), b[1:]
	for _, n := range [...]*uint64{&h.Number, &h.Link, &h.Batch, &h.Position} {
		value, width := binary.Uvarint(b)
		if width <= 0 {
			return h, nil, false
		}
		*n, b = value, b[width:]
	}
	return h, b, true
}

// Split decodes the Elements of a receipt. scores is nil unless they come from a sorted set.
func Split(source Source, b []byte) (elements [][]byte, scores []float64, ok bool) {
	for len(b) > 0 {
		size, width := binary.Uvarint(b)
		if width <= 0 || size > uint64(len(b)-width) {
			return nil, nil, false
		}
		elements, b = append(elements, b[width:][:size]), b[width:][size:]
		if source != SortedSet {
			continue
		}
		if len(b) < 8 {
			return nil, nil, false
		}
		scores, b = append(scores, math.Float64frombits(binary.LittleEndian.Uint64(b))), b[8:]
	}
	return elements, scores, len(elements) > 0
}
