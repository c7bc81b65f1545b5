package dict

import (
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/listpack"
	"github.com/redoubtdb/redoubt/internal/base/process/piecewise"
)

// leaf holds entries in key order. Short ones share one buffer, so the garbage collector follows a few pointers per
// leaf instead of two per entry.
type leaf[V listpack.Value] struct {
	refs []ref
	// packed is append-only, because returned strings and copies of the leaf point into it.
	packed []byte
	dead   int // bytes of packed that no ref points to
	long   []Entry[V]
}

// ref locates an entry: 48 leading bits of its hash, refLong, and an index into leaf.long or leaf.packed.
type ref uint64

const (
	refLong ref = 1 << 15
	refHash     = ^(2*refLong - 1)
)

func (r ref) isLong() bool       { return r&refLong != 0 }
func (r ref) index() int         { return int(r & (refLong - 1)) }
func (r ref) pointTo(at int) ref { return r&^(refLong-1) | ref(at) }

const (
	// packedBytesMax limits the name and value of a packed entry. Each change of one leaves about five times its size
	// as garbage.
	packedBytesMax = 48
	// SharedNameBytesMax is the limit for names with a number. Those are also in an index by that number, and packing
	// would store them twice.
	SharedNameBytesMax = 24
)

func isShort[V listpack.Value](name string, v V) bool {
	switch v := any(v).(type) {
	case string:
		return len(name)+len(v) <= packedBytesMax
	case struct{}:
		return len(name) <= packedBytesMax
	}
	return len(name) <= SharedNameBytesMax
}

// joinedBytesMax limits a long entry whose name and value are one object. Beyond it size classes are far apart, and a
// name would often push a value of a round size into the next one.
const joinedBytesMax = 256

// joins reports whether a name and a value are allocated together.
func joins[V listpack.Value](name string, v V) bool {
	s, isString := any(v).(string)
	return isString && len(name)+len(s) <= joinedBytesMax
}

// cloneEntry returns a long entry with its own copy of the strings.
func cloneEntry[V listpack.Value](name string, v V) Entry[V] {
	s, isString := any(&v).(*string)
	if joins(name, v) {
		var b strings.Builder
		b.Grow(len(name) + len(*s))
		b.WriteString(name)
		b.WriteString(*s)
		*s = b.String()[len(name):]
		return Entry[V]{b.String()[:len(name)], v}
	}
	if isString {
		*s = piecewise.String(*s)
	}
	return Entry[V]{piecewise.String(name), v}
}

// setValue gives a long entry a copy of v. It keeps the name if that is an object of its own, which an index may share.
func (e *Entry[V]) setValue(v V) {
	if joins(e.Name, e.Value) || joins(e.Name, v) {
		*e = cloneEntry(e.Name, v)
		return
	}
	if s, isString := any(&v).(*string); isString {
		*s = piecewise.String(*s)
	}
	e.Value = v
}

func (l *leaf[V]) entry(i int) (name string, v V) {
	r := l.refs[i]
	if r.isLong() {
		return l.long[r.index()].Name, l.long[r.index()].Value
	}
	e := listpack.Decode[V](l.packed, r.index())
	return e.Name, e.Value
}

func (l *leaf[V]) key(i int) key {
	name, _ := l.entry(i)
	return keyOf(name)
}

// find returns the position of the first entry that is not less than k, and whether it has k's name.
func (l *leaf[V]) find(k key) (i int, found bool) {
	want := ref(k.hash) & refHash
	for end := len(l.refs); i < end; {
		mid := (i + end) / 2
		before := l.refs[mid] < want
		if l.refs[mid]&refHash == want {
			name, _ := l.entry(mid)
			if name == k.name && name != "" { // A scan's position has no name either, but any hash.
				return mid, true
			}
			other := keyOf(name)
			if other == k {
				return mid, true
			}
			before = other.less(k)
		}
		if before {
			i = mid + 1
		} else {
			end = mid
		}
	}
	return i, false
}

// insert adds an entry at a position. It retains the strings of a long one.
func (l *leaf[V]) insert(i int, hash uint64, name string, v V) {
	r := ref(hash) & refHash
	if isShort(name, v) {
		encoded := listpack.Encode(make([]byte, 0, 2+packedBytesMax), name, v)
		if len(encoded) > cap(l.packed)-len(l.packed) {
			l.repack(len(encoded) + (len(l.packed)-l.dead)/4)
		}
		r, l.packed = r.pointTo(len(l.packed)), append(l.packed, encoded...)
	} else {
		r, l.long = r.pointTo(len(l.long))|refLong, append(l.long, Entry[V]{name, v})
	}
	l.refs = slices.Insert(l.refs, i, r)
}

func (l *leaf[V]) remove(i int) {
	r := l.refs[i]
	l.refs = slices.Delete(l.refs, i, i+1)
	if !r.isLong() {
		if l.dead += len(listpack.Encoded[V](l.packed, r.index())); l.dead > len(l.packed)/2 {
			l.repack(0)
		}
		return
	}
	last := len(l.long) - 1
	if moved := slices.IndexFunc(l.refs, func(o ref) bool { return o&^refHash == refLong.pointTo(last) }); moved >= 0 {
		l.refs[moved], l.long[r.index()] = l.refs[moved].pointTo(r.index()), l.long[last]
	}
	l.long = slices.Delete(l.long, last, last+1)
}

// repack moves the live entries to a new buffer with some bytes to spare.
func (l *leaf[V]) repack(spare int) {
	old := l.packed
	l.packed = slices.Grow([]byte(nil), len(old)-l.dead+spare)
	if l.dead == 0 {
		l.packed = append(l.packed, old...)
		return
	}
	l.dead = 0
	for i, r := range l.refs {
		if !r.isLong() {
			l.refs[i], l.packed = r.pointTo(len(l.packed)), append(l.packed, listpack.Encoded[V](old, r.index())...)
		}
	}
}

// extend appends some entries of another leaf, which must follow l's in key order.
func (l *leaf[V]) extend(from *leaf[V], refs []ref) {
	bytes, long := 0, 0
	for _, r := range refs {
		if r.isLong() {
			long++
		} else {
			bytes += len(listpack.Encoded[V](from.packed, r.index()))
		}
	}
	l.repack(bytes)
	l.refs, l.long = slices.Grow(l.refs, len(refs)), slices.Grow(l.long, long)
	for _, r := range refs {
		if r.isLong() {
			l.refs, l.long = append(l.refs, r.pointTo(len(l.long))), append(l.long, from.long[r.index()])
		} else {
			l.refs = append(l.refs, r.pointTo(len(l.packed)))
			l.packed = append(l.packed, listpack.Encoded[V](from.packed, r.index())...)
		}
	}
}

func (l *leaf[V]) clone() leaf[V] {
	return leaf[V]{slices.Clone(l.refs), slices.Clip(l.packed), l.dead, slices.Clone(l.long)}
}
