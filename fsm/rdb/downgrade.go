package rdb

import (
	"encoding/binary"
	"errors"
	"slices"
)

// An import must work at every cluster level, and RESTORE accepts the types of newer servers only at the later ones.
// This file converts those types to the ones that all builds know.

// downgrade converts a value whose type is above typePayloadMax. It returns the new type byte followed by the new body.
func downgrade(t Type, body []byte) []byte {
	s := skipper{&Reader{input: input{buf: body}, typ: t}, 0}
	dst := make([]byte, 0, len(body)+footerBytes+64)
	if t == HashFieldsValkey {
		return s.downgradeHash(append(dst, byte(HashFieldsOld)))
	}
	return s.downgradeStream(append(dst, byte(StreamActive)))
}

// needsRewriting reports whether a value must be decoded to convert it.
func (t Type) needsRewriting() bool { return t == Bitmap || t.hasTemplate() }

// rewrite decodes such a value, and returns its payload as a String or a Hash. It returns nil after an error, or if
// that would take more than limit bytes.
func (r *Reader) rewrite(limit int) []byte {
	w := NewPayload()
	if r.typ == Bitmap {
		if r.BitmapBytes() > limit {
			return nil
		}
		text := make([]byte, 0, r.BitmapBytes())
		for piece := range r.bitmapPieces {
			text = append(text, piece...)
		}
		w.Type(String)
		w.String(view(text))
	} else {
		n := uint64(0)
		for f := range r.Fields() {
			w.text(view(f.Name))
			w.text(view(f.Value))
			n++
			if len(w.buf) > limit {
				return nil
			}
		}
		w.buf = append(appendLength([]byte{byte(Hash)}, n), w.buf...)
	}
	if r.err != nil {
		return nil
	}
	return w.Payload()
}

// rewrittenBytesMax is the limit of DowngradePayload for rewrite.
const rewrittenBytesMax = 4 << 20

// downgradeHash moves each expiry time in front of its field name.
func (s skipper) downgradeHash(dst []byte) []byte {
	n := s.number()
	dst = appendLength(dst, n)
	s.each(n, func() {
		from := s.at
		s.texts(1, 2)
		field := s.buf[from:s.at]
		dst = append(appendLength(dst, uint64(max(s.millis(), 0))), field...)
	})
	return dst
}

// downgradeStream assigns released entries to a consumer with an empty name. The producers trail the value; see
// Producers.
func (s skipper) downgradeStream(dst []byte) []byte {
	s.log()
	groups := s.number()
	dst = append(dst, s.buf[:s.at]...)
	s.each(groups, func() {
		from := s.at
		s.groupHead()
		dst = append(dst, s.buf[from:s.at]...)
		consumers := s.number()
		from = s.at
		s.each(consumers, s.consumer)
		those := s.buf[from:s.at]
		from = s.at
		released := uint64(0)
		if s.typ == StreamReleased {
			released = s.number()
			s.ids(released)
		}
		dst = append(appendLength(dst, consumers+min(released, 1)), those...)
		if released > 0 {
			dst = append(dst, make([]byte, 1+8+8)...) // empty name, zero seen and active times
			dst = append(dst, s.buf[from:s.at]...)
		}
	})
	return append(dst, s.Buffered()...)
}

// appendFooter appends the version and checksum that end a payload.
func appendFooter(b []byte, version int) []byte {
	b = binary.LittleEndian.AppendUint16(b, uint16(version))
	return binary.LittleEndian.AppendUint64(b, CRC64(0, b))
}

// DowngradePayload converts the output of DUMP or FUNCTION DUMP from any server version to a payload that OpenPayload
// accepts. Input that it cannot read is returned unchanged, and so is a Bitmap or a hash with a template that would
// take more than 4 MiB.
func DowngradePayload(payload []byte) []byte {
	body, version, ok := splitPayload(payload)
	if !ok || len(body) == 0 || version <= VersionMax {
		return payload
	}
	if isReplicatedHash(payload) {
		payload = appendFooter(body, version)
	} else if !checksumValid(payload) {
		return payload
	}
	r := &Reader{input: input{buf: body}, version: version, valkey: version >= valkeyVersionMin}
	r.KnowsNewest, r.ShortBackLengths = true, true
	op := r.byte()
	if op == opFunction {
		return appendFooter(slices.Clone(body), VersionMax)
	}
	if op == opKeyMeta {
		r.skipKeyMeta()
		op = r.byte()
	}
	t := r.typeOf(op)
	switch {
	case r.err != nil || t.Kind() == 0:
		return payload
	case t.needsRewriting():
		r.typ = t
		if r.openValue() == "" {
			if rewritten := r.rewrite(rewrittenBytesMax); rewritten != nil {
				return rewritten
			}
		}
		return payload
	case t > typePayloadMax:
		return appendFooter(downgrade(t, r.buf[r.at:]), VersionMax)
	}
	return appendFooter(slices.Clone(r.buf[r.at-1:]), VersionMax)
}

// emptyBytesMax exceeds the payload size of any empty collection. An empty ziplist is the largest.
const emptyBytesMax = 64

// IsEmptyCollection reports whether payload is a list, set, sorted set or hash with no elements. Bugs in old servers
// left such keys in files, and Redis skips them.
func IsEmptyCollection(payload []byte) bool {
	if len(payload) > emptyBytesMax || len(payload) == 0 {
		return false
	}
	kind := Type(payload[0]).Kind()
	if kind == 0 || kind == KindString || kind == KindStream || kind == KindModule {
		return false
	}
	r, ok := OpenPayload(payload)
	if !ok {
		return false
	}
	_, _ = r.Value()
	switch kind {
	case KindHash:
		for range r.Fields() {
			return false
		}
	case KindZset:
		for range r.Scores() {
			return false
		}
	default:
		for range r.Elements() {
			return false
		}
	}
	return r.err == nil || errors.Is(r.err, errEmpty)
}

// IsUnsupported reports whether payload has an array or a module's value. PayloadModule tells the latter's type.
func IsUnsupported(payload []byte) bool { return len(payload) > 0 && Type(payload[0]).unsupported() }

// IsDowngraded reports whether payload has a version that OpenPayload accepts.
func IsDowngraded(payload []byte) bool {
	_, version, _ := splitPayload(payload)
	return version <= VersionMax
}
