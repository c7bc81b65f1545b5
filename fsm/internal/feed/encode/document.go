package encode

import (
	"slices"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/internal/jsondoc/jsonval"
)

// DocumentPatch encodes the JSON Patch (RFC 6902) that turns one document into another, and reports whether it takes at
// most limit bytes. It has only the operations add, remove and replace. The two share what has not changed, so the work
// is proportional to the width of the containers that have.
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
		w.diffArrays(path, children(was), children(now))
	case was.Kind() == jsonval.Object && now.Kind() == jsonval.Object:
		w.diffObjects(path, children(was), children(now))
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

func children(v jsonval.Value) []jsonval.Member {
	all := make([]jsonval.Member, 0, v.Len())
	for name, child := range v.All() {
		all = append(all, jsonval.Member{Name: name, Value: child})
	}
	return all
}

// equal compares contents. Identity is only a shortcut, because what two values share differs between nodes.
func equal(a, b jsonval.Value) bool {
	switch {
	case a == b:
		return true
	case a.Kind() != b.Kind() || a.Size() != b.Size():
		return false
	case !a.IsContainer():
		return a.String() == b.String()
	}
	return slices.EqualFunc(children(a), children(b), func(a, b jsonval.Member) bool {
		return a.Name == b.Name && equal(a.Value, b.Value)
	})
}

// diffArrays skips the elements that are equal at both ends, and matches the others by their position.
func (w *writer) diffArrays(path string, was, now []jsonval.Member) {
	at := 0
	for len(was) > 0 && len(now) > 0 && equal(was[0].Value, now[0].Value) {
		was, now, at = was[1:], now[1:], at+1
	}
	for len(was) > 0 && len(now) > 0 && equal(was[len(was)-1].Value, now[len(now)-1].Value) {
		was, now = was[:len(was)-1], now[:len(now)-1]
	}
	for i := 0; i < max(len(was), len(now)) && !w.stopped(); i++ {
		element := path + "/" + strconv.Itoa(at+min(i, len(now)))
		switch {
		case i >= len(now):
			w.operation("remove", element, jsonval.Value{})
		case i >= len(was):
			w.operation("add", element, now[i].Value)
		default:
			w.diff(element, was[i].Value, now[i].Value)
		}
	}
}

var pointerEscapes = strings.NewReplacer("~", "~0", "/", "~1")

// diffObjects keeps the order of the members: one that has moved to the end is removed and added again.
func (w *writer) diffObjects(path string, was, now []jsonval.Member) {
	member := func(m jsonval.Member) string { return path + "/" + pointerEscapes.Replace(m.Name) }
	for _, old := range was {
		switch {
		case w.stopped():
			return
		case len(now) == 0 || now[0].Name != old.Name:
			w.operation("remove", member(old), jsonval.Value{})
			continue
		case old.Value != now[0].Value:
			w.diff(member(old), old.Value, now[0].Value)
		}
		now = now[1:]
	}
	for _, added := range now {
		w.operation("add", member(added), added.Value)
	}
}
