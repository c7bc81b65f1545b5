package encode

import (
	"iter"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/stream"
	"github.com/redoubtdb/redoubt/fsm/internal/types/jsondoc"
	"github.com/redoubtdb/redoubt/fsm/internal/types/jsondoc/jsonval"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// Whole encodes the value of an item, and reports whether that takes at most limit bytes. Its work is bounded by limit,
// not by the value. The result may alias the item.
func (e *Encoder) Whole(it *store.Item, limit int, rules store.LogRules) (_ Value, fits bool) {
	if LeastBytes(it) > limit {
		return Value{}, false
	}
	if s := series.Of(it); s != nil && surelyExceeds(s, limit) {
		return Value{}, false
	}
	v := it.Value()
	c, isCollection := v.Obj.(store.Collection)
	if !isCollection {
		return e.wholeString(v, limit)
	}
	if root, isDocument := jsondoc.RootOf(it); isDocument {
		return e.run(limit, func() { e.out.document(root) })
	}
	if isBuilt(it) {
		return dump(v, limit, rules)
	}
	return e.run(limit, func() {
		e.out.prepare(c)
		e.collection(c)
	})
}

// isBuilt reports whether a value is encoded in one piece, as a document or a dump, and not element by element.
func isBuilt(it *store.Item) bool { return it.Kind().InModule() && series.Of(it) == nil }

func (e *Encoder) wholeString(v store.Value, limit int) (_ Value, fits bool) {
	if v.Enc != store.EncodingInt {
		if s, flat := v.Flat(); flat {
			return Value{Data: store.UnsafeBytes(s)}, true
		}
	}
	return e.run(limit, func() { e.out.buf = v.AppendTo(e.out.buf) })
}

// dump encodes a filter or a sketch, which have no readable form, as the payload of DUMP.
func dump(v store.Value, limit int, rules store.LogRules) (_ Value, fits bool) {
	w := rdb.NewPayload()
	v.Dump(w, rules)
	payload := w.Payload()
	return Value{Data: payload}, len(payload) <= limit
}

// encodedPerTextMax is the most that a document's encoding in memory exceeds its text by, as for the number 0.5.
const encodedPerTextMax = 3

func (w *writer) document(v jsonval.Value) {
	if w.admits(v.Size() / encodedPerTextMax) {
		w.buf = v.AppendText(w.buf)
	}
}

func (e *Encoder) collection(c store.Collection) {
	switch c := c.(type) {
	case *store.Hash:
		e.fields(c, c.Fields.All())
	case *store.ZSet:
		e.out.scores(func(yield func(string, float64) bool) {
			for entry := range c.Entries() {
				if !yield(entry.Member, entry.Score) {
					return
				}
			}
		})
	case *store.Set:
		e.out.array(c.Elements())
	case *store.List:
		e.out.array(func(yield func(string) bool) {
			for _, element := range c.Elems.From(0) {
				if !yield(store.UnsafeString(element)) {
					return
				}
			}
		})
	case *series.Series:
		e.out.series(c)
	case *store.Stream:
		e.out.entries(c.Log.Range(stream.ID{}, stream.Max))
	}
}

// fields writes fields of a hash. Those that have expired count until they are removed, which gives a record too.
func (e *Encoder) fields(h *store.Hash, fields iter.Seq2[string, string]) {
	w := &e.out
	w.raw("{")
	for field, value := range fields {
		w.name(field)
		w.text(value)
		if w.stopped() {
			return
		}
		if at := h.Deadline(field); at != 0 && !e.skipsDeadlines {
			e.deadline(field, at)
		}
	}
	w.raw("}")
}

func (e *Encoder) deadline(field string, at int64) {
	if len(e.deadlines.buf) == 0 {
		e.deadlines.raw("{")
	}
	e.deadlines.name(field)
	e.deadlines.integer(at)
}

func (w *writer) scores(members iter.Seq2[string, float64]) {
	w.raw("{")
	for member, score := range members {
		w.name(member)
		w.score(score)
		if w.stopped() {
			return
		}
	}
	w.raw("}")
}

func (w *writer) array(elements iter.Seq[string]) {
	w.raw("[")
	for element := range elements {
		w.element(element)
		if w.stopped() {
			return
		}
	}
	w.raw("]")
}

// entries writes entries of a stream as XRANGE has them. Their fields are an array, because names may repeat.
func (w *writer) entries(entries iter.Seq[stream.Entry]) {
	w.raw("[")
	for entry := range entries {
		w.next()
		w.raw("[")
		w.id(entry.ID)
		w.raw(",[")
		for name, value := range entry.All() {
			w.element(name)
			w.element(value)
			if w.stopped() {
				return
			}
		}
		w.raw("]]")
	}
	w.raw("]")
}

// id writes the ID of a stream's entry, which is never in base64.
func (w *writer) id(id stream.ID) {
	w.raw(`"`)
	w.buf = id.AppendTo(w.buf)
	w.raw(`"`)
}
