package encode

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/internal/feed/patch"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/stream"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// Patch encodes the parts of an item that p names, as they are now, and reports whether that takes at most limit bytes.
// It may reorder p.
func (e *Encoder) Patch(it *store.Item, p *patch.Patch, limit int) (_ Value, fits bool) {
	if len(p.Calls) > 0 {
		return e.run(limit, func() { e.out.callsPatch(p.Calls) })
	}
	v := it.Value()
	return e.run(limit, func() {
		switch c := v.Obj.(type) {
		case *store.Hash:
			e.hashPatch(c, distinct(p))
		case *store.ZSet:
			e.out.zsetPatch(c, distinct(p))
		case *store.Set:
			e.out.setPatch(c, distinct(p))
		case *store.List:
			e.out.listPatch(p.Splices)
		case *store.Stream:
			e.out.streamPatch(c, distinct(p))
		case *series.Series:
			e.out.seriesPatch(c, p)
		case store.Collection: // Bloom filters are the only other type whose commands report patches.
			e.out.raw(`{"add":`)
			e.out.array(slices.Values(p.Members))
			e.out.raw("}")
		default:
			e.out.stringPatch(v, p.Ranges)
		}
	})
}

func distinct(p *patch.Patch) []string {
	slices.Sort(p.Members)
	p.Members = slices.Compact(p.Members)
	return p.Members
}

// removed ends a patch with the names that the value does not have.
func (w *writer) removed(names []string, has func(string) bool) {
	w.raw(`,"del":`)
	w.array(func(yield func(string) bool) {
		for _, name := range names {
			if !has(name) && !yield(name) {
				return
			}
		}
	})
	w.raw("}")
}

// present returns an iterator over the names that get finds, with their values.
func present[V any](names []string, get func(string) (V, bool)) func(yield func(string, V) bool) {
	return func(yield func(string, V) bool) {
		for _, name := range names {
			if value, ok := get(name); ok && !yield(name, value) {
				return
			}
		}
	}
}

func finds[V any](get func(string) (V, bool)) func(string) bool {
	return func(name string) bool {
		_, ok := get(name)
		return ok
	}
}

func (e *Encoder) hashPatch(h *store.Hash, names []string) {
	e.out.raw(`{"set":`)
	e.fields(h, present(names, h.Fields.Get))
	e.out.removed(names, finds(h.Fields.Get))
}

func (w *writer) zsetPatch(z *store.ZSet, names []string) {
	w.raw(`{"set":`)
	w.scores(present(names, z.ScoreOf))
	w.removed(names, finds(z.ScoreOf))
}

func (w *writer) setPatch(s *store.Set, names []string) {
	w.raw(`{"add":`)
	w.array(func(yield func(string) bool) {
		for _, name := range names {
			if s.Has(name) && !yield(name) {
				return
			}
		}
	})
	w.removed(names, s.Has)
}

func (w *writer) listPatch(splices []patch.Splice) {
	w.raw(`{"splices":[`)
	for _, s := range splices {
		w.next()
		w.raw("[")
		w.integer(int64(s.At))
		w.raw(",")
		w.integer(int64(s.Removed))
		w.raw(",")
		w.array(slices.Values(s.Inserted))
		w.raw("]")
		if w.stopped() {
			return
		}
	}
	w.raw("]}")
}

// streamPatch describes a trim by the ID that is now the first, since it may have removed millions of entries.
func (w *writer) streamPatch(s *store.Stream, names []string) {
	var added []stream.Entry
	var deleted []stream.ID
	for _, id := range sortedIDs(names) {
		if entry, ok := s.Log.Get(id); ok {
			added = append(added, entry)
		} else {
			deleted = append(deleted, id)
		}
	}
	w.raw(`{"add":`)
	w.entries(slices.Values(added))
	w.raw(`,"del":[`)
	for _, id := range deleted {
		w.next()
		w.id(id)
	}
	w.raw(`],"first":`)
	w.id(s.First())
	w.raw("}")
}

// sortedIDs parses the results of stream.ID.String.
func sortedIDs(names []string) []stream.ID {
	ids := make([]stream.ID, len(names))
	for i, name := range names {
		ms, seq, _ := strings.Cut(name, "-")
		ids[i].Ms, _ = strconv.ParseUint(ms, 10, 64)
		ids[i].Seq, _ = strconv.ParseUint(seq, 10, 64)
	}
	slices.SortStableFunc(ids, stream.ID.Compare)
	return ids
}

func (w *writer) stringPatch(v store.Value, ranges []patch.Range) {
	slices.SortStableFunc(ranges, func(a, b patch.Range) int { return cmp.Compare(a.From, b.From) })
	w.raw(`{"length":`)
	w.integer(int64(v.Len()))
	w.raw(`,"ranges":[`)
	for len(ranges) > 0 {
		var r patch.Range
		r, ranges = cutOverlapping(ranges)
		r.To = min(r.To, v.Len())
		if r.From >= r.To {
			continue
		}
		if !w.admits(r.To - r.From) {
			return
		}
		w.next()
		w.raw("[")
		w.integer(int64(r.From))
		w.element(v.Slice(r.From, r.To))
		w.raw("]")
	}
	w.raw("]}")
}

// cutOverlapping joins the first of some sorted ranges with those that touch it.
func cutOverlapping(ranges []patch.Range) (joined patch.Range, rest []patch.Range) {
	joined, rest = ranges[0], ranges[1:]
	for len(rest) > 0 && rest[0].From <= joined.To {
		joined.To, rest = max(joined.To, rest[0].To), rest[1:]
	}
	return joined, rest
}
