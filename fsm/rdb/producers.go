package rdb

import "errors"

// Producers is the idempotency state that follows the groups in a Redis 8.6 stream (see stream.go). Payloads also
// append it to older stream types, which is safe because RESTORE in Redis and in older builds ignores trailing bytes.
type Producers struct {
	Seconds, Messages uint64 // retention time, and messages retained per producer
	All               []Producer
	Added, Duplicates uint64
}

// Producer holds the remembered messages of one idempotent producer.
type Producer struct {
	Name     string
	Messages []Message
}

// Message is an idempotent ID with the ID of its entry.
type Message struct {
	IID string
	ID  ID
}

// Append appends the encoding of p to dst.
func (p *Producers) Append(dst []byte) []byte {
	text := func(s string) []byte { return append(appendLength(dst, uint64(len(s))), s...) }
	dst = appendLength(appendLength(appendLength(dst, p.Seconds), p.Messages), uint64(len(p.All)))
	for _, one := range p.All {
		dst = appendLength(text(one.Name), uint64(len(one.Messages)))
		for _, m := range one.Messages {
			dst = appendLength(appendLength(text(m.IID), m.ID.Ms), m.ID.Seq)
		}
	}
	return appendLength(appendLength(dst, p.Added), p.Duplicates)
}

// Producers writes p after the stream in a payload.
func (w *Writer) Producers(p *Producers) { w.buf = p.Append(w.buf) }

// ParseProducers decodes b. It returns false if b is malformed or has trailing bytes.
func ParseProducers(b []byte) (p *Producers, ok bool) {
	r := &Reader{input: input{buf: b}}
	p = r.readProducers(0)
	return p, r.AtEnd()
}

// messageBytes is the memory for decoding and keeping a producer or a message, besides its texts.
const messageBytes = 192

// readProducers stops once they exceed the reader's limit, together with the taken bytes of their stream.
func (r *Reader) readProducers(taken int) *Producers {
	text := func(owner string) string {
		b := r.text()
		taken += messageBytes + len(owner) + len(b) // A stream counts the producer's name for each message.
		if !r.checkValueBytes(taken) {
			return ""
		}
		return string(b)
	}
	p := &Producers{Seconds: r.number(), Messages: r.number()}
	for n := r.number(); n > 0 && r.err == nil; n-- {
		one := Producer{Name: text("")}
		for n := r.number(); n > 0 && r.err == nil; n-- {
			one.Messages = append(one.Messages, Message{IID: text(one.Name), ID: r.id()})
		}
		p.All = append(p.All, one)
	}
	p.Added, p.Duplicates = r.number(), r.number()
	return p
}

// CheckProducers looks at what follows a stream of streamBytes in a payload of OpenNewerPayload, without consuming it.
// It fails the reader if the producers do not fit into its limit, or are damaged in a type that must have them.
func (r *Reader) CheckProducers(streamBytes int) {
	if !r.newer || r.err != nil {
		return
	}
	rest := &Reader{input: input{buf: r.Buffered(), valueBytesMax: r.valueBytesMax}}
	rest.readProducers(streamBytes)
	switch {
	case errors.Is(rest.err, ErrValueTooLarge):
		r.fail(ErrValueTooLarge, "the producers of a stream")
	case r.typ.hasProducers() && !rest.AtEnd():
		r.corrupt("the producers of a stream are malformed")
	}
}

func (t Type) hasProducers() bool { return t == StreamProducers || t == StreamReleased }
