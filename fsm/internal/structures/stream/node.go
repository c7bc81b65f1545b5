package stream

import (
	"encoding/binary"
	"iter"
	"math/bits"
	"unsafe"

	"github.com/redoubtdb/redoubt/internal/base/process/piecewise"
)

// Redis 7.0's stream-node-max-entries and stream-node-max-bytes. They are part of the state: an approximate trim
// removes whole nodes.
const (
	NodeEntriesMax = 100 // including deleted entries
	nodeBytesMax   = 4096
)

// Node packs consecutive entries into one buffer. Written bytes are immutable, so a Node can be copied by value. The
// fields are exported for the snapshot codec.
type Node struct {
	Base   ID     // the first ID added, even if since deleted
	Last   ID     // the last ID added, even if since deleted
	Count  int    // live entries
	Used   int    // entries ever added; deleted ones count toward the limit, as in Redis
	Bytes  int    // size of the equivalent listpack in Redis
	Names  []byte // length-prefixed field names of the first entry added
	Packed []byte // length-prefixed entries; see Node.Add
}

// Entry is one entry of a Log. Its strings point into the node and never change.
type Entry struct {
	ID     ID
	Fields int
	names  []byte // nil if the names are interleaved with the values
	rest   []byte
}

// All iterates over the fields, in their order, with their values.
func (e Entry) All() iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		names, values := reader{rest: e.names}, reader{rest: e.rest}
		from := &names
		if e.names == nil {
			from = &values
		}
		for range e.Fields {
			name := from.text()
			if !yield(name, values.text()) {
				return
			}
		}
	}
}

// reader decodes packed data and sets bad if it is malformed.
type reader struct {
	rest []byte
	bad  bool
}

func (r *reader) uvarint() uint64 {
	n, w := binary.Uvarint(r.rest)
	if w <= 0 {
		r.bad, r.rest = true, nil
		return 0
	}
	r.rest = r.rest[w:]
	return n
}

// bytes reads a length-prefixed string.
func (r *reader) bytes() []byte {
	n := r.uvarint()
	if n > uint64(len(r.rest)) {
		r.bad, r.rest = true, nil
		return nil
	}
	b := r.rest[:n:n]
	r.rest = r.rest[n:]
	return b
}

func (r *reader) text() string {
	b := r.bytes()
	return unsafe.String(unsafe.SliceData(b), len(b))
}

// newNode returns an empty node that is ready for the given first entry.
func newNode(id ID, fields [][]byte) Node {
	n := Node{Base: id, Bytes: masterEntryBytes(fields)}
	for i := 0; i < len(fields); i += 2 {
		n.Names = appendString(n.Names, fields[i])
	}
	return n
}

func (n *Node) size() int { return len(n.Names) + len(n.Packed) }

// full reports whether Redis would begin another node for an entry of so many bytes.
func (n *Node) full(bytes int) bool {
	return n.Used >= NodeEntriesMax || n.Bytes+bytes >= nodeBytesMax
}

// Add appends an entry. Other packages may call it only on a node that is not in a Log yet. The encoding is
//
//	milliseconds  uvarint   relative to Base
//	sequence      uvarint   relative to Base if the milliseconds are equal
//	fields        uvarint   0 if the entry has the node's field names
//	{ name, value }* or { value }*, each length-prefixed
func (n *Node) Add(id ID, fields [][]byte) {
	same := n.sameNames(fields)
	seq, names := id.Seq, uint64(len(fields)/2)
	if id.Ms == n.Base.Ms {
		seq -= n.Base.Seq
	}
	if same {
		names = 0
	}
	size := uvarintBytes(id.Ms-n.Base.Ms) + uvarintBytes(seq) + uvarintBytes(names)
	for i, f := range fields {
		if i%2 == 1 || !same {
			size += uvarintBytes(uint64(len(f))) + len(f)
		}
	}
	p := binary.AppendUvarint(n.Packed, uint64(size))
	p = binary.AppendUvarint(p, id.Ms-n.Base.Ms)
	p = binary.AppendUvarint(p, seq)
	p = binary.AppendUvarint(p, names)
	for i, f := range fields {
		if i%2 == 1 || !same {
			p = appendString(p, f)
		}
	}
	n.Packed = p
	n.Bytes += entryBytes(n.Base, id, fields, same)
	n.Last = id
	n.Count++
	n.Used++
}

func (n *Node) sameNames(fields [][]byte) bool {
	r := reader{rest: n.Names}
	for i := 0; i < len(fields); i += 2 {
		if len(r.rest) == 0 || r.text() != string(fields[i]) {
			return false
		}
	}
	return len(r.rest) == 0
}

func appendString(dst, s []byte) []byte {
	return piecewise.Append(binary.AppendUvarint(dst, uint64(len(s))), s)
}

func uvarintBytes(n uint64) int { return (bits.Len64(n|1) + 6) / 7 }

// countStrings counts the length-prefixed strings in b.
func countStrings(b []byte) (n int, ok bool) {
	r := reader{rest: b}
	for len(r.rest) > 0 {
		r.bytes()
		n++
	}
	return n, !r.bad
}

// at decodes the entry at offset and returns the offset of the next one. nameCount is the number of n.Names.
func (n *Node) at(offset, nameCount int) (e Entry, next int, ok bool) {
	r := reader{rest: n.Packed[offset:]}
	body := reader{rest: r.bytes()}
	e.ID.Ms = n.Base.Ms + body.uvarint()
	e.ID.Seq = body.uvarint()
	if e.ID.Ms == n.Base.Ms {
		e.ID.Seq += n.Base.Seq
	}
	fields := body.uvarint()
	e.rest = body.rest
	if fields == 0 {
		e.Fields, e.names = nameCount, n.Names
	} else {
		e.Fields = int(min(fields, uint64(len(e.rest))))
	}
	return e, len(n.Packed) - len(r.rest), !r.bad && !body.bad
}

// usualEntries is a little more than a node has with Redis's default settings.
const usualEntries = 128

// offsets appends the offset of each entry to dst. It decodes none, since a backward read often needs only the last.
func (n *Node) offsets(dst []int) []int {
	for r := (reader{rest: n.Packed}); len(r.rest) > 0; r.bytes() {
		dst = append(dst, len(n.Packed)-len(r.rest))
	}
	return dst
}

// all iterates over the entries with the offsets at which they begin and end.
func (n *Node) all(f func(e Entry, from, to int) bool) {
	nameCount, _ := countStrings(n.Names)
	for offset := 0; offset < len(n.Packed); {
		e, next, _ := n.at(offset, nameCount)
		if !f(e, offset, next) {
			return
		}
		offset = next
	}
}

// without returns a copy of n without the entry at the given byte range.
func (n *Node) without(from, to int) Node {
	c := *n
	c.Packed = append(append(make([]byte, 0, len(n.Packed)-(to-from)), n.Packed[:from]...), n.Packed[to:]...)
	c.Count--
	return c
}

// BeginNode returns an empty node with the given master entry, for decoding RDB.
func BeginNode(base ID, names []string) Node {
	n := Node{Base: base, Last: base}
	for _, name := range names {
		n.Names = append(binary.AppendUvarint(n.Names, uint64(len(name))), name...)
	}
	return n
}

// FieldNames returns the field names that the node's entries may share.
func (n *Node) FieldNames() (names []string) {
	for r := (reader{rest: n.Names}); len(r.rest) > 0; {
		names = append(names, r.text())
	}
	return names
}

// Entries iterates over the entries.
func (n *Node) Entries() iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		n.all(func(e Entry, _, _ int) bool { return yield(e) })
	}
}

// HasMasterFields reports whether e uses the shared field names of its node.
func (e Entry) HasMasterFields() bool { return e.names != nil }

// Repack returns a node from another shard as a snapshot would load it, in new buffers. Replicas thus agree whatever
// the bytes were. If n is malformed, so is the result, and Log.Load refuses it.
func (n *Node) Repack() Node {
	if !n.valid() {
		return Node{}
	}
	var fields [][]byte
	for r := (reader{rest: n.Names}); len(r.rest) > 0; {
		fields = append(fields, r.bytes(), nil)
	}
	c := newNode(n.Base, fields)
	c.Packed = make([]byte, 0, len(n.Packed))
	for e := range n.Entries() {
		fields = fields[:0]
		for name, value := range e.All() {
			fields = append(fields, []byte(name), []byte(value))
		}
		c.Add(e.ID, fields)
	}
	if n.Used > n.Count { // Deleted entries have left only these traces.
		c.Last, c.Used, c.Bytes = n.Last, n.Used, n.Bytes
	}
	return c
}

// valid reports whether a decoded node is well-formed, with complete entries in ascending order.
func (n *Node) valid() bool {
	nameCount, ok := countStrings(n.Names)
	if !ok || nameCount == 0 || n.Count < 0 || n.Used < 1 || n.Used > NodeEntriesMax || n.Count > n.Used ||
		n.Last.Compare(n.Base) < 0 {
		return false
	}
	count, prev := 0, ID{}
	for offset := 0; offset < len(n.Packed); count++ {
		e, next, ok := n.at(offset, nameCount)
		texts, whole := countStrings(e.rest)
		if e.names == nil {
			ok = ok && texts%2 == 0 && e.Fields == texts/2
		} else {
			ok = ok && e.Fields == texts
		}
		if !ok || !whole || e.ID.Compare(n.Base) < 0 || e.ID.Compare(n.Last) > 0 || count > 0 && e.ID.Compare(prev) <= 0 {
			return false
		}
		offset, prev = next, e.ID
	}
	return count == n.Count
}
