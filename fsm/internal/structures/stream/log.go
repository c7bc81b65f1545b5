// Package stream holds the data structures behind the stream type: a Log of entries in ID order, consumer Groups, and
// the Producers of idempotent messages.
//
// A Log is a B-tree of nodes, each of which packs up to 100 entries. Node boundaries match those of Redis and are part
// of the replicated state, because approximate trimming removes whole nodes.
//
// Each type allows one writer or several readers. Copy is copy-on-write: other goroutines may read the original while
// the copy is modified.
package stream

import (
	"iter"
	"slices"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/tree"
)

// Log holds the entries of a stream. Create one with NewLog.
type Log struct {
	// nodes holds all nodes except the last, keyed by Base. Nodes in the tree are immutable.
	nodes *tree.Tree[*Node]
	tail  Node // the last node; Used is 0 if the log has no nodes
	n     int
	bytes int // of all nodes
	// Copies share the spare capacity of the tail, and the first to append gets it. claims counts the appends of all who
	// share it, and seen those that this log contains.
	claims *atomic.Uint64
	seen   uint64
}

// NewLog returns an empty log.
func NewLog() Log {
	nodes := tree.New(func(a, b *Node) bool { return a.Base.Compare(b.Base) < 0 })
	return Log{nodes: nodes, claims: new(atomic.Uint64)}
}

// Len returns the number of entries.
func (l *Log) Len() int { return l.n }

// Bytes returns the packed size of all nodes.
func (l *Log) Bytes() int { return l.bytes }

// NodeCount returns the number of nodes.
func (l *Log) NodeCount() int {
	if l.tail.Used == 0 {
		return 0
	}
	return l.nodes.Len() + 1
}

// Copy returns an independent log with the same entries. Concurrent readers of l may continue as long as only the copy
// is modified.
func (l *Log) Copy() Log {
	c := *l
	c.nodes = l.nodes.Copy()
	return c
}

// claimSpare must precede an append to the tail. It gives up the spare capacity if another copy has claimed it. Each
// script appends to a new copy, and would otherwise copy the whole tail.
func (l *Log) claimSpare() {
	if l.claims.CompareAndSwap(l.seen, l.seen+1) {
		l.seen++
		return
	}
	l.tail.Packed = slices.Clip(l.tail.Packed)
	l.claims = new(atomic.Uint64)
	l.seen = 0
}

// A log of longLogNodes nodes allocates its next one whole, a bit larger than the last. Growing it step by step would
// make five times its size of garbage, and the spare room no longer matters.
const longLogNodes = 16

// Append copies an entry to the end. id must exceed all existing IDs, and fields alternates names and values.
func (l *Log) Append(id ID, fields [][]byte) {
	bytes := 0
	for _, f := range fields {
		bytes += len(f)
	}
	l.claimSpare()
	if l.tail.Used == 0 || l.tail.full(bytes) {
		filled := len(l.tail.Packed)
		l.closeTail()
		l.tail = newNode(id, fields)
		if l.nodes.Len() >= longLogNodes && filled > nodeBytesMax/2 {
			l.tail.Packed = make([]byte, 0, min(filled+filled/16, nodeBytesMax))
		}
		l.bytes += len(l.tail.Names)
	}
	l.bytes -= len(l.tail.Packed)
	l.tail.Add(id, fields)
	l.bytes += len(l.tail.Packed)
	l.n++
}

// TryAppend appends an entry if id exceeds all existing IDs, and reports whether it did.
func (l *Log) TryAppend(id ID, fields [][]byte) bool {
	if l.tail.Used > 0 && id.Compare(l.tail.Last) <= 0 {
		return false
	}
	l.Append(id, fields)
	return true
}

// closeTail moves the last node, if any, into the tree.
func (l *Log) closeTail() {
	if l.tail.Used > 0 {
		closed := l.tail
		if spare := cap(closed.Packed) - len(closed.Packed); spare == 0 || spare > len(closed.Packed)/8 {
			closed.Packed = slices.Clone(closed.Packed) // A clipped slice may hide spare capacity too.
		}
		l.nodes.Set(&closed)
		l.tail = Node{}
	}
}

// nodeOf returns the last node with Base <= id, or nil.
func (l *Log) nodeOf(id ID) (n *Node) {
	l.descend(id, func(found *Node) bool {
		n = found
		return false
	})
	return n
}

// ascend visits the nodes with Base >= from in ascending order.
func (l *Log) ascend(from ID, f func(n *Node) bool) {
	more := true
	visit := func(n *Node) bool {
		more = f(n)
		return more
	}
	switch { // A search allocates its key, so the two ends do without.
	case from.IsZero():
		l.nodes.Scan(visit)
	case l.tail.Used == 0 || from.Compare(l.tail.Base) < 0:
		l.nodes.Ascend(&Node{Base: from}, visit)
	}
	if more && l.tail.Used > 0 && l.tail.Base.Compare(from) >= 0 {
		f(&l.tail)
	}
}

// descend visits the nodes with Base <= from in descending order.
func (l *Log) descend(from ID, f func(n *Node) bool) {
	if l.tail.Used > 0 && l.tail.Base.Compare(from) <= 0 && !f(&l.tail) {
		return
	}
	l.nodes.Descend(&Node{Base: from}, f)
}

// head returns the first node, or nil.
func (l *Log) head() *Node {
	if n, ok := l.nodes.Min(); ok {
		return n
	}
	if l.tail.Used > 0 {
		return &l.tail
	}
	return nil
}

// set replaces the node that has the same Base as n.
func (l *Log) set(n Node) {
	l.bytes += n.size()
	if n.Base == l.tail.Base && l.tail.Used > 0 {
		l.bytes -= l.tail.size()
		l.tail = n
	} else if old, exists := l.nodes.Set(&n); exists {
		l.bytes -= old.size()
	}
}

// remove drops a node. If it was the tail, the previous node becomes the tail and accepts entries again.
func (l *Log) remove(base ID) {
	if base != l.tail.Base || l.tail.Used == 0 {
		if old, exists := l.nodes.Delete(&Node{Base: base}); exists {
			l.bytes -= old.size()
		}
		return
	}
	l.bytes -= l.tail.size()
	l.tail = Node{}
	if last, ok := l.nodes.PopMax(); ok {
		l.tail = *last
		l.tail.Packed = slices.Clip(last.Packed) // The node may be shared with a copy.
	}
}

// find returns an entry, its node, and its byte range in that node.
func (l *Log) find(id ID) (e Entry, n *Node, from, to int, ok bool) {
	if n = l.nodeOf(id); n == nil {
		return e, n, 0, 0, false
	}
	n.all(func(found Entry, f, t int) bool {
		c := found.ID.Compare(id)
		if c == 0 {
			e, from, to, ok = found, f, t, true
		}
		return c < 0
	})
	return e, n, from, to, ok
}

// Get returns the entry of an ID.
func (l *Log) Get(id ID) (e Entry, ok bool) {
	e, _, _, _, ok = l.find(id)
	return e, ok
}

// Delete removes the entry of an ID, and reports whether there was one.
func (l *Log) Delete(id ID) bool {
	_, n, from, to, ok := l.find(id)
	switch {
	case !ok:
		return false
	case n.Count == 1:
		l.remove(n.Base)
	default:
		l.set(n.without(from, to))
	}
	l.n--
	return true
}

// First returns the entry with the lowest ID.
func (l *Log) First() (e Entry, ok bool) {
	l.ascend(ID{}, func(n *Node) bool {
		n.all(func(first Entry, _, _ int) bool {
			e, ok = first, true
			return false
		})
		return !ok
	})
	return e, ok
}

// Last returns the entry with the highest ID.
func (l *Log) Last() (e Entry, ok bool) {
	l.descend(Max, func(n *Node) bool {
		n.all(func(later Entry, _, _ int) bool {
			e, ok = later, true
			return true
		})
		return !ok
	})
	return e, ok
}

// Range iterates over the entries in [from, to]. The log must not be modified during the iteration.
func (l *Log) Range(from, to ID) iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		l.nodesIn(from, to, func(n *Node) bool {
			more := true
			n.all(func(e Entry, _, _ int) bool {
				if e.ID.Compare(from) < 0 {
					return true
				}
				more = e.ID.Compare(to) <= 0 && yield(e)
				return more
			})
			return more
		})
	}
}

// nodesIn calls f for each node that may hold entries in [from, to].
func (l *Log) nodesIn(from, to ID, f func(n *Node) bool) {
	if n := l.nodeOf(from); n != nil {
		from = n.Base
	}
	l.ascend(from, func(n *Node) bool { return n.Base.Compare(to) <= 0 && f(n) })
}

// Backward iterates over the entries in [from, to] in descending order.
func (l *Log) Backward(from, to ID) iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		l.descend(to, func(n *Node) bool {
			var room [usualEntries]int
			nameCount, _ := countStrings(n.Names)
			for _, offset := range slices.Backward(n.offsets(room[:0])) {
				switch e, _, _ := n.at(offset, nameCount); {
				case e.ID.Compare(to) > 0:
				case e.ID.Compare(from) < 0, !yield(e):
					return false
				}
			}
			return n.Base.Compare(from) > 0
		})
	}
}

// Count returns the number of entries in [from, to], up to limit.
func (l *Log) Count(from, to ID, limit int) int {
	count := 0
	l.nodesIn(from, to, func(n *Node) bool {
		if n.Base.Compare(from) >= 0 && n.Last.Compare(to) <= 0 {
			count += n.Count
			return count < limit
		}
		n.all(func(e Entry, _, _ int) bool {
			if e.ID.Compare(from) >= 0 && e.ID.Compare(to) <= 0 {
				count++
			}
			return e.ID.Compare(to) <= 0
		})
		return count < limit
	})
	return min(count, limit)
}

// Nodes iterates over the nodes, for a snapshot.
func (l *Log) Nodes() iter.Seq[*Node] { return l.NodesFrom(ID{}) }

// NodesFrom iterates over the nodes whose Base is at least from.
func (l *Log) NodesFrom(from ID) iter.Seq[*Node] {
	return func(yield func(*Node) bool) { l.ascend(from, yield) }
}

// Resize calls f on every node so that it can set Bytes. The log must not share nodes with a copy.
func (l *Log) Resize(f func(n *Node)) { l.ascend(ID{}, func(n *Node) bool { f(n); return true }) }

// Load appends a node read from a snapshot and retains its buffers. If the node is malformed or out of order, it
// returns false and leaves the log unchanged.
func (l *Log) Load(n Node) bool {
	if l.tail.Used > 0 && n.Base.Compare(l.tail.Last) <= 0 || !n.valid() {
		return false
	}
	l.closeTail()
	n.Packed = slices.Clip(n.Packed)
	l.tail = n
	l.n += n.Count
	l.bytes += n.size()
	return true
}
