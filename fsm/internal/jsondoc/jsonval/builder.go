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
)

// builder makes a value from the inside out. Its run has the bodies of the containers that are still open.
type builder struct {
	run
	depth, depthMax int
	// moved is the number of bytes that have left the run for large values.
	moved   int
	scratch []byte // for unescaping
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

func (b *builder) addString(s string) {
	if 1+uvarintBytes(len(s))+len(s) > packedBytesMax {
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

// end replaces the count entries since m with their container.
func (b *builder) end(m mark, keyed bool, count int) {
	b.depth--
	body := cursor{view(b.enc[m.enc:]), b.refs[m.refs:], keyed}
	var v Value
	switch {
	case keyed && repeatsNames(body, count):
		v = withoutRepeats(body)
	case !fitsPacked(body, count):
		v = newLarge(body, count)
		b.moved += len(body.enc)
	default:
		var head [containerHeadBytesMax]byte
		b.enc = slices.Insert(b.enc, m.enc, appendContainerHead(head[:0], tagOf(keyed), count, len(body.enc))...)
		return
	}
	b.enc, b.refs = b.enc[:m.enc], b.refs[:m.refs]
	b.addValue(v)
}

func (b *builder) result() (Value, error) {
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

func repeatsNames(c cursor, count int) bool {
	var few [scannedMembersMax]string
	names := few[:0]
	if count > len(few) {
		names = make([]string, 0, count)
	}
	for c.more() {
		name, _ := c.next()
		if count <= len(few) && slices.Contains(names, name) {
			return true
		}
		names = append(names, name)
	}
	if count <= len(few) {
		return false
	}
	slices.Sort(names)
	return len(slices.Compact(names)) < count
}

// withoutRepeats returns an object in which a name has its first place and its last value.
func withoutRepeats(c cursor) Value {
	var members []Member
	ranks := map[string]int{}
	for c.more() {
		name, v := c.next()
		if rank, seen := ranks[name]; seen {
			members[rank].Value = v
		} else {
			ranks[name], members = len(members), append(members, Member{name, v})
		}
	}
	return EmptyObject.rebuilt(nil, members)
}
