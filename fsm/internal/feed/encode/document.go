package encode

import (
	"slices"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/internal/types/jsondoc/jsonval"
)

// DocumentPatch encodes the JSON Patch (RFC 6902) that turns one document into another, and reports whether it takes at
// most limit bytes. It has only the operations add, remove and replace. The two share what has not changed, so the work
// is proportional to the distance between the first and the last change in each container.
func (e *Encoder) DocumentPatch(was, now jsonval.Value, limit int) (_ Value, fits bool) {
	return e.run(limit, func() {
		e.out.raw("[")
		e.out.diff("", was, now)
		e.out.raw("]")
	})
}

func (w *writer) diff(path string, was, now jsonval.Value) {
	switch {
	case was == now || w.stopped():
	case was.Kind() == jsonval.Array && now.Kind() == jsonval.Array:
		w.diffArrays(path, was, now)
	case was.Kind() == jsonval.Object && now.Kind() == jsonval.Object:
		w.diffObjects(path, was, now)
	case !equal(was, now):
		w.operation("replace", path, now)
	}
}

// operation writes one operation. v is the zero Value for a removal.
func (w *writer) operation(op, path string, v jsonval.Value) {
	if !w.admits(len(path)) {
		return
	}
	w.next()
	w.raw(`{"op":"` + op + `","path":`)
	w.quote(path)
	if v.Kind() != jsonval.None {
		w.raw(`,"value":`)
		w.document(v)
	}
	w.raw("}")
}

// children reads the children of a container by rank. It holds a few at a time, so that neighbours cost little.
type children struct {
	of   jsonval.Value
	from int
	held []jsonval.Member
}

const childrenHeld = 32

func (c *children) at(rank int) jsonval.Member {
	if rank < c.from || rank >= c.from+len(c.held) {
		c.from, c.held = rank-rank%childrenHeld, slices.Grow(c.held[:0], min(c.of.Len(), childrenHeld))
		for name, child := range c.of.From(c.from) {
			c.held = append(c.held, jsonval.Member{Name: name, Value: child})
			if len(c.held) == childrenHeld {
				break
			}
		}
	}
	return c.held[rank-c.from]
}

// equal compares contents. Identity is only a shortcut, because what two values share differs between nodes.
func equal(a, b jsonval.Value) bool {
	switch {
	case a == b:
		return true
	case a.Kind() != b.Kind() || a.Size() != b.Size() || a.Len() != b.Len():
		return false
	case !a.IsContainer():
		return a.String() == b.String()
	}
	as, bs := children{of: a}, children{of: b}
	head, tail := jsonval.SharedEnds(a, b)
	for i := head; i < a.Len()-tail; i++ {
		if x, y := as.at(i), bs.at(i); x.Name != y.Name || !equal(x.Value, y.Value) {
			return false
		}
	}
	return true
}

// diffArrays skips the elements that are equal at both ends, and matches the others by their position.
func (w *writer) diffArrays(path string, wasArray, nowArray jsonval.Value) {
	was, now := children{of: wasArray}, children{of: nowArray}
	head, tail := jsonval.SharedEnds(wasArray, nowArray)
	shorter := min(wasArray.Len(), nowArray.Len())
	for head < shorter && equal(was.at(head).Value, now.at(head).Value) {
		head++
	}
	tail = min(tail, shorter-head)
	wasEnd, nowEnd := wasArray.Len()-tail, nowArray.Len()-tail
	for min(wasEnd, nowEnd) > head && equal(was.at(wasEnd-1).Value, now.at(nowEnd-1).Value) {
		wasEnd, nowEnd = wasEnd-1, nowEnd-1
	}
	for i := head; i < max(wasEnd, nowEnd) && !w.stopped(); i++ {
		element := path + "/" + strconv.Itoa(min(i, nowEnd))
		switch {
		case i >= nowEnd:
			w.operation("remove", element, jsonval.Value{})
		case i >= wasEnd:
			w.operation("add", element, now.at(i).Value)
		default:
			w.diff(element, was.at(i).Value, now.at(i).Value)
		}
	}
}

var pointerEscapes = strings.NewReplacer("~", "~0", "/", "~1")

// diffObjects keeps the order of the members: one that has moved to the end is removed and added again.
func (w *writer) diffObjects(path string, wasObject, nowObject jsonval.Value) {
	member := func(m jsonval.Member) string { return path + "/" + pointerEscapes.Replace(m.Name) }
	was, now := children{of: wasObject}, children{of: nowObject}
	head, tail := jsonval.SharedEnds(wasObject, nowObject)
	next := head // the first member of now that has not been matched
	for i := head; i < wasObject.Len(); i++ {
		if left := wasObject.Len() - i; w.stopped() || left <= tail && left == nowObject.Len()-next {
			return
		}
		old := was.at(i)
		if next == nowObject.Len() || now.at(next).Name != old.Name {
			w.operation("remove", member(old), jsonval.Value{})
			continue
		}
		if value := now.at(next).Value; value != old.Value {
			w.diff(member(old), old.Value, value)
		}
		next++
	}
	for ; next < nowObject.Len() && !w.stopped(); next++ {
		w.operation("add", member(now.at(next)), now.at(next).Value)
	}
}
