package encode

import (
	"cmp"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/internal/feed/patch"
	"github.com/redoubtdb/redoubt/fsm/internal/series"
	"github.com/redoubtdb/redoubt/fsm/internal/series/samples"
)

func (w *writer) series(s *series.Series) {
	w.raw("{")
	w.seriesSettings(s)
	w.raw(`"samples":[`)
	w.samples(s, samples.Always)
	w.raw("]}")
}

func (w *writer) seriesSettings(s *series.Series) {
	w.raw(`"retention":`)
	w.integer(s.Retention())
	w.raw(`,"labels":[`)
	for _, l := range s.Labels() {
		w.element(l.Name)
		w.element(l.Value)
	}
	w.raw("],")
}

// seriesPatch describes retention by the time before which nothing is left, since it may hide millions of samples.
func (w *writer) seriesPatch(s *series.Series, p *patch.Patch) {
	w.raw("{")
	if len(p.Members) > 0 {
		w.seriesSettings(s)
	}
	w.raw(`"del":[`)
	for _, span := range joined(p.Removed) {
		w.beginPair(span.From)
		w.integer(span.To)
		w.raw("]")
	}
	w.raw(`],"add":[`)
	for _, span := range joined(p.Added) {
		if !w.stopped() {
			w.samples(s, samples.Span(span))
		}
	}
	w.raw(`],"horizon":`)
	w.integer(s.Horizon())
	w.raw("}")
}

// joined sorts spans, and returns them without overlaps.
func joined(spans []patch.Span) (distinct []patch.Span) {
	slices.SortStableFunc(spans, func(a, b patch.Span) int { return cmp.Compare(a.From, b.From) })
	for _, span := range spans {
		if n := len(distinct); n > 0 && span.From-1 <= distinct[n-1].To {
			distinct[n-1].To = max(distinct[n-1].To, span.To)
		} else {
			distinct = append(distinct, span)
		}
	}
	return distinct
}

func (w *writer) samples(s *series.Series, span samples.Span) {
	for batch := range s.Batches(span, samples.Ascending) {
		for _, sample := range batch {
			w.beginPair(sample.Time)
			w.score(sample.Value)
			if w.measures {
				w.measured += len(w.buf)
				w.buf = w.buf[:0]
			}
			w.raw("]")
			if w.stopped() {
				return
			}
		}
	}
}

func (w *writer) beginPair(first int64) {
	w.next()
	w.raw("[")
	w.integer(first)
	w.raw(",")
}
