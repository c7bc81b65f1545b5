package store

import (
	"slices"
	"sync/atomic"
)

// appendedText is a Text whose buffer may have spare capacity, so that most calls of APPEND copy only their argument.
// The capacity is what the allocator rounds the length up to, so an appendedText takes no more memory than a Text.
//
// The string is immutable: an append writes behind its end, and returns a new appendedText with the same buffer. Two
// appends may start from the same string, for example after COPY or a rollback. Only the first gets the capacity.
type appendedText struct {
	buf     []byte
	claimed atomic.Bool // An append has used the capacity of buf.
}

func (*appendedText) Kind() Kind { return KindString }

// textOf returns the string of an object that is a Text or an appendedText.
func textOf(o Object) (s string, ok bool) {
	switch o := o.(type) {
	case Text:
		return string(o), true
	case *appendedText:
		return UnsafeString(o.buf), true
	}
	return "", false
}

// appended returns the string followed by a copy of s.
func (v Value) appended(s []byte) Value {
	var buf []byte
	if t, ok := v.Obj.(*appendedText); ok && len(s) <= cap(t.buf)-len(t.buf) && !t.claimed.Swap(true) {
		buf = t.buf
	} else {
		buf = v.AppendTo(slices.Grow(buf, v.Len()+len(s)))
	}
	return Value{Obj: &appendedText{buf: append(buf, s...)}, Enc: EncodingRaw}
}
