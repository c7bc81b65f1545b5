package rdb

import (
	"cmp"
	"encoding/binary"
	"iter"
	"slices"
	"strconv"
)

// Stream reads a stream.
func (r *Reader) Stream() *StreamValue {
	if r.typ.Kind() != KindStream {
		r.corrupt("type %d is no stream", r.typ)
	}
	return &StreamValue{Nodes: r.nodes, Tail: r.tail, Groups: r.groups}
}

const (
	idBytes = 16
	// streamFieldBytes is the memory for decoding one field of an entry, which may take four bytes in a node.
	streamFieldBytes = 128
)

func bigID(b []byte) ID { return ID{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])} }

func (r *Reader) rawID() ID {
	if b := r.bytes(idBytes); b != nil {
		return bigID(b)
	}
	return ID{}
}

func (r *Reader) id() ID { return ID{r.number(), r.number()} }

func (r *Reader) nodes(yield func(*Node) bool) {
	for n := r.number(); n > 0 && r.err == nil; n-- {
		id := r.text()
		if len(id) != idBytes {
			r.corrupt("a node's ID of %d bytes", len(id))
			return
		}
		node := &Node{ID: bigID(id)}
		p := r.listpack(new(pack))
		node.Bytes = listpackHead + len(p.rest)
		node.Count, node.Deleted = p.count(), p.count()
		names := p.count()
		if !r.checkValueBytes(names * streamFieldBytes) {
			return
		}
		for ; names > 0 && !p.bad; names-- {
			node.Names = append(node.Names, string(p.next()))
		}
		p.bad = p.bad || p.int() != 0
		r.check(p)
		if r.err != nil {
			return
		}
		node.Entries = func(yield func(*Entry) bool) { r.entries(p, node, yield) }
		if !yield(node) {
			return
		}
	}
}

// count reads a count, which cannot exceed the number of remaining bytes.
func (p *pack) count() int {
	n := p.int()
	p.bad = p.bad || n < 0 || n > int64(len(p.rest))
	return int(n)
}

func (r *Reader) entries(p *pack, node *Node, yield func(*Entry) bool) {
	e := &Entry{}
	var digits []byte // backs the formatted integers of one entry
	for range node.Count + node.Deleted {
		flags := p.int()
		e.Deleted, e.SameFields = flags&entryDeleted != 0, flags&entrySame != 0
		e.ID = ID{node.ID.Ms + uint64(p.int()), node.ID.Seq + uint64(p.int())}
		n := len(node.Names)
		elements := 3 + n
		if !e.SameFields {
			n = p.count()
			elements = 4 + 2*n
		}
		if !r.checkValueBytes(n * streamFieldBytes) {
			return
		}
		e.Fields, digits = e.Fields[:0], digits[:0]
		for i := 0; i < n && !p.bad; i++ {
			name := []byte(nil)
			if e.SameFields {
				name = []byte(node.Names[i])
			} else {
				name = p.nextInto(&digits)
			}
			e.Fields = append(e.Fields, name, p.nextInto(&digits))
		}
		p.bad = p.bad || p.int() != int64(elements)
		if p.bad {
			break
		}
		if !yield(e) {
			return
		}
	}
	p.bad = p.bad || p.more()
	r.check(p)
}

// nextInto reads an element as a string. Integers are appended to digits, so they stay valid until that is reset.
func (p *pack) nextInto(digits *[]byte) []byte {
	text, n, isInt := p.element()
	if !isInt {
		return text
	}
	from := len(*digits)
	*digits = strconv.AppendInt(*digits, n, 10)
	return (*digits)[from:]
}

func (r *Reader) tail() StreamTail {
	t := StreamTail{Entries: int(r.number()), Last: r.id(), Old: r.typ == StreamOld}
	if !t.Old {
		t.First, t.MaxDeleted, t.Added = r.id(), r.id(), r.number()
	}
	return t
}

func (r *Reader) groups(yield func(*Group) bool) {
	for n := r.number(); n > 0 && r.err == nil; n-- {
		g := &Group{Name: string(r.text()), Last: r.id(), Read: -1}
		if r.typ != StreamOld {
			g.Read = int64(r.number())
		}
		pending := r.pending()
		left := len(pending)
		g.Consumers = func(yield func(*Consumer) bool) { r.consumers(pending, &left, yield) }
		if r.err != nil || !yield(g) {
			return
		}
		if left > 0 {
			r.corrupt("%d pending entries without a consumer", left)
		}
	}
	if !r.newer { // Otherwise they are left for CheckProducers and ParseProducers.
		skipper{r, 0}.producers()
	}
}

// pendingClaim is an entry of a group's pending list, with a flag for whether a consumer has claimed it.
type pendingClaim struct {
	Pending
	claimed bool
}

func (r *Reader) pending() (all []pendingClaim) {
	for n := r.number(); n > 0 && r.err == nil; n-- {
		p := Pending{ID: r.rawID(), Delivered: r.millis(), Deliveries: int64(r.number())}
		if len(all) > 0 && p.ID.compare(all[len(all)-1].ID) <= 0 {
			r.corrupt("pending entries out of order")
		}
		all = append(all, pendingClaim{Pending: p})
	}
	return all
}

func (a ID) compare(b ID) int { return cmp.Or(cmp.Compare(a.Ms, b.Ms), cmp.Compare(a.Seq, b.Seq)) }

func (r *Reader) consumers(pending []pendingClaim, left *int, yield func(*Consumer) bool) {
	for n := r.number(); n > 0 && r.err == nil; n-- {
		c := &Consumer{Name: string(r.text()), Seen: r.millis()}
		c.Active = c.Seen
		if r.typ.hasActiveTime() {
			c.Active = r.millis()
		}
		c.Pending = r.pendingOf(r.number(), pending, left)
		if r.err != nil || !yield(c) {
			return
		}
	}
	if r.typ != StreamReleased {
		return
	}
	if n := r.number(); n > 0 && r.err == nil {
		yield(&Consumer{Pending: r.pendingOf(n, pending, left), Released: r.newer})
	}
}

func (r *Reader) pendingOf(n uint64, pending []pendingClaim, left *int) iter.Seq[Pending] {
	return func(yield func(Pending) bool) {
		for ; n > 0 && r.err == nil; n-- {
			id := r.rawID()
			i, ok := slices.BinarySearchFunc(pending, id, func(p pendingClaim, id ID) int { return p.ID.compare(id) })
			if !ok || pending[i].claimed {
				r.corrupt("a consumer's entry %d-%d is not pending, or another's", id.Ms, id.Seq)
				return
			}
			pending[i].claimed = true
			*left--
			if !yield(pending[i].Pending) {
				return
			}
		}
	}
}
