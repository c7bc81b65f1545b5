package jsonval

import (
	"errors"
	"slices"
	"sync"
)

// Errors for values beyond the limits.
var (
	ErrDepth = errors.New("recursion limit exceeded")
	ErrSize  = errors.New("the document is too large")
	// ErrMemory means that a Meter has refused.
	ErrMemory = errors.New("there is no memory for the document")
)

// Meter is asked before decoding takes more memory, and stops it by returning false. The amounts depend only on the
// input. They decide what the memory budget refuses, so changing them needs a new cluster level.
type Meter func(bytes int) bool

// builder makes a value from the inside out. Its run has the bodies of the containers that are still open.
type builder struct {
	run
	depth, depthMax int
	// moved is the number of bytes that have left the run for large values.
	moved   int
	scratch []byte // for unescaping

	// meter may be nil. It has granted a run of runBytes and a scratch of scratchBytes. refused stays set.
	meter                  Meter
	runBytes, scratchBytes int
	refused                bool
}

// mark is the place in the run where a container's body begins.
type mark struct{ enc, refs int }

var builders = sync.Pool{New: func() any { return new(builder) }}

const builderBytesKept = 64 << 10

// release makes the builder ready for its next use.
func (b *builder) release() {
	if cap(b.enc)+cap(b.scratch) <= builderBytesKept {
		*b = builder{run: run{enc: b.enc[:0]}, scratch: b.scratch}
		builders.Put(b)
	}
}

// tooLarge stops the decoding of a huge value early. result has the last word.
func (b *builder) tooLarge() bool { return b.moved+len(b.enc) > BytesMax+BytesMax/8 }

// afford asks the meter, if there is one.
func (b *builder) afford(bytes int) bool {
	b.refused = b.refused || b.meter != nil && !b.meter(bytes)
	return !b.refused
}

// A buffer is paid for in steps. While it grows, the old one and a larger one exist together.
const (
	bufferStepBytes = 4 << 10
	bufferFactor    = 2
)

// affordBuffer pays for a buffer that is about to have size bytes, of which paid have been granted.
func (b *builder) affordBuffer(paid *int, size int) bool {
	if size <= *paid+bufferStepBytes {
		return !b.refused
	}
	more := size - *paid
	*paid = size
	return b.afford(bufferFactor * more)
}

// affordRun pays for the run with that many more bytes.
func (b *builder) affordRun(more int) bool {
	return b.affordBuffer(&b.runBytes, len(b.enc)+refBytes*len(b.refs)+more)
}

// addString adds null instead if the meter refuses.
func (b *builder) addString(s string) {
	if 1+uvarintBytes(len(s))+len(s) > packedBytesMax {
		if !b.afford(len(s)) {
			b.addValue(NullValue)
			return
		}
		b.addValue(NewString(s))
		b.moved += len(s)
		return
	}
	b.enc = append(appendStringHead(b.enc, len(s)), s...)
}

// begin opens a container. ok is false if it is nested too deeply.
func (b *builder) begin() (m mark, ok bool) {
	b.depth++
	b.depthMax = max(b.depthMax, b.depth)
	return mark{len(b.enc), len(b.refs)}, b.depth <= DepthMax
}

// end replaces the count entries since m with their container, or with null if the meter refuses.
func (b *builder) end(m mark, keyed bool, count int) {
	b.depth--
	body := cursor{view(b.enc[m.enc:]), b.refs[m.refs:], keyed}
	var v Value
	switch {
	case !fitsPacked(body, count):
		v = b.large(body, count)
	case keyed && hasRepeats(body, count):
		v = sortNames(body, count).withoutRepeats()
	default:
		var head [containerHeadBytesMax]byte
		b.enc = slices.Insert(b.enc, m.enc, appendContainerHead(head[:0], tagOf(keyed), count, len(body.enc))...)
		return
	}
	b.enc, b.refs = b.enc[:m.enc], b.refs[:m.refs]
	b.addValue(v)
}

// large returns the container for a body that cannot be packed, or null if the meter refuses.
func (b *builder) large(body cursor, count int) Value {
	bytes := buildBytes(body.keyed, count, len(body.enc)+refBytes*len(body.refs))
	if !b.afford(bytes) {
		return NullValue
	}
	if !body.keyed {
		b.moved += len(body.enc)
		return newLargeArray(body, count)
	}
	names := sortNames(body, count)
	if !names.hasRepeats() {
		b.moved += len(body.enc)
		return newLargeObject(names)
	}
	if !b.afford(bufferFactor*len(body.enc) + repeatBytes*count) {
		return NullValue
	}
	return names.withoutRepeats()
}

func (b *builder) result() (Value, error) {
	if b.refused {
		return Value{}, ErrMemory
	}
	v := Value{}
	if len(b.refs) > 0 {
		v = b.refs[0]
	} else {
		v.enc = string(b.enc)
	}
	if v.Size() > BytesMax {
		return Value{}, ErrSize
	}
	return v, nil
}

// hasRepeats reports whether a name occurs twice in the body of an object that can be packed.
func hasRepeats(c cursor, count int) bool {
	if count > scannedMembersMax {
		return sortNames(c, count).hasRepeats()
	}
	var few [scannedMembersMax]string
	names := few[:0]
	for c.more() {
		name, _ := c.next()
		if slices.Contains(names, name) {
			return true
		}
		names = append(names, name)
	}
	return false
}
