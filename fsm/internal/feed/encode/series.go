package encode

import (
	"cmp"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/internal/feed/patch"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series/samples"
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
	w.addedSamples(s, p)
	w.raw(`],"horizon":`)
	w.integer(s.Horizon())
	w.raw("}")
}

func (w *writer) addedSamples(s *series.Series, p *patch.Patch) {
	if len(p.Appended) == len(p.Added) && len(p.Removed) == 0 { // A chunk can only be decoded from its start.
		for _, sample := range p.Appended {
			if sample.Time >= s.Horizon() && !w.batch(samples.Sample(sample)) {
				return
			}
		}
		return
	}
	spans := joined(p.Added)
	if len(spans) == 1 { // This decodes no further than the span, and nothing for the last sample.
		w.samples(s, samples.Span(spans[0]))
		return
	}
	reader := s.NewReader()
	defer reader.Close()
	for _, span := range spans {
		for batch := range reader.Batches(samples.Span{From: max(span.From, s.Horizon()), To: span.To}) {
			if !w.batch(batch...) {
				return
			}
		}
	}
}

// surelyExceeds reports whether a series is known to take more than limit bytes. It knows more than LeastBytes, but
// not the same on all nodes, so it may only spare an attempt that would fail.
func surelyExceeds(s *series.Series, limit int) bool {
	sampleBytes := len("[0,0],")
	n, earliest := s.KnownSamples(limit/sampleBytes + 1)
	for ; earliest >= 10; earliest /= 10 {
		sampleBytes++
	}
	return n > limit/sampleBytes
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
		if !w.batch(batch...) {
			return
		}
	}
}

// batch writes samples, and reports whether the writing goes on.
func (w *writer) batch(all ...samples.Sample) bool {
	for _, sample := range all {
		w.beginPair(sample.Time)
		w.score(sample.Value)
		if w.measures {
			w.measured += len(w.buf)
			w.buf = w.buf[:0]
		}
		w.raw("]")
		if w.stopped() {
			return false
		}
	}
	return true
}

func (w *writer) beginPair(first int64) {
	w.next()
	w.raw("[")
	w.integer(first)
	w.raw(",")
}
