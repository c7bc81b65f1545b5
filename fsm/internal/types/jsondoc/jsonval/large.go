package jsonval

import (
	"encoding/binary"
	"slices"
	"strings"
)

// large is a container that is not packed.
type large struct {
	// items has the elements or members. The key of a member is a serial number followed by its name, so the keys
	// ascend in the order of insertion.
	items *tree
	// index maps names to serial numbers. It is nil until an object has more than scannedMembersMax members.
	index  *tree
	serial uint64 // of the next member
	// body is the length that the body would have if it were packed, and extra the memory that its parts take beyond
	// that.
	body, extra int
}

const (
	serialBytes       = 6
	scannedMembersMax = 16

	// These estimate memory.
	refBytes    = 32  // the place of a large value in its parent
	largeBytes  = 160 // the root of a large container
	memberBytes = 20  // a member's serial numbers, and their share of the nodes
	leafShare   = 5   // the nodes take about a fifth of what their leaves have
)

func nameOf(key string) string { return key[min(len(key), serialBytes):] }

func (l *large) nextSerial() string {
	l.serial++
	return serialOf(l.serial)
}

func serialOf(n uint64) string {
	var b [8]byte
	binary.BigEndian.PutUint64(b[:], n)
	return string(b[len(b)-serialBytes:])
}

func (v Value) overhead() int {
	switch {
	case v.big != nil:
		return refBytes + largeBytes + v.big.extra
	case !v.Small():
		return refBytes
	}
	return 0
}

// count adds a child to the sums, or takes it out of them if sign is -1.
func (l *large) count(sign int, keyed bool, name string, child Value) {
	body, extra := child.Size(), child.overhead()
	if child.Small() {
		extra = 1 + body/leafShare
	}
	if keyed {
		body, extra = body+uvarintBytes(len(name))+len(name), extra+memberBytes+len(name)
	}
	l.body, l.extra = l.body+sign*body, l.extra+sign*extra
}

func (l *large) member(name string) (child Value, rank int) {
	if l.index != nil {
		serial, _ := l.index.find(name)
		if serial.Kind() == None {
			return Value{}, 0
		}
		return l.items.find(serial.Str() + name)
	}
	l.items.each(0, func(key string, v Value) bool {
		if nameOf(key) == name {
			child = v
			return false
		}
		rank++
		return true
	})
	return child, rank
}

func (r *run) addToIndex(key string) { r.addIndexEntry(key[:serialBytes], nameOf(key)) }

func (r *run) addIndexEntry(serial, name string) {
	r.addKey("", name)
	r.enc = append(appendStringHead(r.enc, serialBytes), serial...)
}

func (l *large) indexIfWide() {
	if l.index != nil || l.items.count <= scannedMembersMax {
		return
	}
	keys := make([]string, 0, l.items.count)
	l.items.each(0, func(key string, _ Value) bool {
		keys = append(keys, key)
		return true
	})
	slices.SortFunc(keys, func(a, b string) int { return strings.Compare(nameOf(a), nameOf(b)) })
	var r run
	for _, key := range keys {
		r.addToIndex(key)
	}
	l.index = rootOf(appendLeaves(nil, r.cursor(true), len(keys)))
}

func tagOf(keyed bool) byte {
	if keyed {
		return tagObject
	}
	return tagArray
}

func fitsPacked(body cursor, count int) bool {
	return len(body.refs) == 0 && containerBytes(count, len(body.enc)) <= packedBytesMax
}

// buildBytes estimates the memory of a large container with count children in a body of that many bytes, and of making
// it.
func buildBytes(keyed bool, count, body int) int {
	leaves := body + count
	if keyed { // The index repeats the names, which may be most of the body.
		leaves += body + (memberBytes+placeBytes)*count
	}
	return refBytes + largeBytes + leaves + leaves/leafShare
}

// newLarge copies a body that does not fit into a packed container. Names must be distinct.
func newLarge(body cursor, count int) Value {
	if body.keyed {
		return newLargeObject(sortNames(body, count))
	}
	return newLargeArray(body, count)
}

func newLargeArray(body cursor, count int) Value {
	l := &large{items: rootOf(appendLeaves(nil, body, count))}
	for body.more() {
		_, child := body.next()
		l.count(+1, false, "", child)
	}
	return Value{enc: string([]byte{tagArray}), big: l}
}

func newLargeObject(names sortedNames) Value {
	l, items := &large{}, leafWriter{}
	for c := names.body; c.more(); {
		name, child := c.next()
		l.count(+1, true, name, child)
		items.addKey(l.nextSerial(), name)
		items.addValue(child)
		items.endEntry()
	}
	l.items = items.root()
	if len(names.places) > scannedMembersMax {
		var index leafWriter
		for _, p := range names.places {
			index.addIndexEntry(serialOf(uint64(p.rank)+1), names.name(p))
			index.endEntry()
		}
		l.index = index.root()
	}
	return Value{enc: string([]byte{tagObject}), big: l}
}

// replacedInLarge is the short way of Value.With for a large container; see tree.replaced.
func (v Value) replacedInLarge(c Change) (result Value, ok bool) {
	items, old := v.big.items.replaced(c.Rank, c.Value)
	if items == nil {
		return v, false
	}
	v.big = new(*v.big)
	v.big.items = items
	v.big.count(-1, false, "", old) // The name stays.
	v.big.count(+1, false, "", c.Value)
	return v, v.Size() > packedBytesMax
}

// spliceLarge is Value.splice for a large container.
func (v Value) spliceLarge(from, to int, add []Member) Value {
	l, keyed, key := new(*v.big), v.enc[0] == tagObject, ""
	replaces := keyed && len(add) == 1 && to == from+1
	if left := to - from; left > 0 {
		v.big.items.each(from, func(k string, child Value) bool {
			l.count(-1, keyed, nameOf(k), child)
			key = k
			if l.index != nil && !replaces {
				rank := l.index.rankOf(nameOf(k))
				l.index = l.index.spliced(rank, rank+1, cursor{keyed: true}, 0)
			}
			left--
			return left > 0
		})
	}
	var r run
	for _, m := range add {
		if keyed {
			if !replaces {
				key = l.nextSerial() + m.Name
				l.addToIndex(key)
			}
			r.addKey("", key)
		}
		r.addValue(m.Value)
		l.count(+1, keyed, nameOf(key), m.Value)
	}
	if l.items = l.items.spliced(from, to, r.cursor(keyed), len(add)); l.items == nil {
		return Value{enc: string([]byte{v.enc[0], 0, 0})}
	}
	v.big = l
	if v.Size() <= packedBytesMax {
		return v.rebuilt(nil, nil)
	}
	if keyed {
		l.indexIfWide()
	}
	return v
}

func (l *large) addToIndex(key string) {
	if l.index != nil {
		var r run
		r.addToIndex(key)
		rank := l.index.rankOf(nameOf(key))
		l.index = l.index.spliced(rank, rank, r.cursor(true), 1)
	}
}
