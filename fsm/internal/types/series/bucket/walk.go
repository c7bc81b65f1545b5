package bucket

import "github.com/redoubtdb/redoubt/fsm/internal/types/series/samples"

// Aggregation is what a query asks for.
type Aggregation struct {
	Func Func
	Grid
	// Offset is added to the start of a bucket, for the time of its result.
	Offset int64
	// Empty asks for the buckets without samples too, as far as there are samples on both sides of them. Only TWA looks
	// for those beyond the span of the query.
	Empty bool
}

// Output takes the results of a Walk.
type Output interface {
	// Emit returns false once it wants no more.
	Emit(samples.Sample) bool
	// AllowEmpty is asked before a run of empty buckets.
	AllowEmpty(n uint64) bool
}

// Walk aggregates the samples of a span as they come. As in Redis 8.4, First and Last go by the order of the walk.
type Walk struct {
	Aggregation
	Span  samples.Span
	Order samples.Order
	// Beyond returns the nearest sample of the series that lies beyond a time, in a direction.
	Beyond func(t int64, direction samples.Order) (samples.Sample, bool)
	Out    Output

	// The other fields are set from the first sample on.
	begun   bool
	bucket  samples.Span
	summary Summary
	latest  samples.Sample
}

// Add takes the next samples.
func (w *Walk) Add(batch []samples.Sample) {
	for len(batch) > 0 {
		if !w.begun {
			w.begin(batch[0])
		} else if !w.bucket.Has(batch[0].Time) {
			w.advance(batch[0])
		}
		n := leadingWithin(w.bucket, batch)
		w.summary.Add(batch[:n])
		w.latest, batch = batch[n-1], batch[n:]
	}
}

// leadingWithin counts the ordered samples that lie in the bucket of the first one.
func leadingWithin(bucket samples.Span, batch []samples.Sample) int {
	n := 1
	for _, stride := range [...]int{16, 1} {
		for n+stride <= len(batch) && bucket.Has(batch[n+stride-1].Time) {
			n += stride
		}
	}
	return n
}

// ends returns the ends of a span in the order of the walk.
func (w *Walk) ends(span samples.Span) (near, far int64) {
	if w.Order == samples.Descending {
		return span.To, span.From
	}
	return span.From, span.To
}

// clipped returns the part of a bucket that the query covers.
func (w *Walk) clipped(bucket samples.Span) samples.Span {
	return samples.Span{From: max(bucket.From, w.Span.From), To: min(bucket.To, w.Span.To)}
}

// edges returns the times between which TWA measures a bucket.
func (w *Walk) edges(bucket samples.Span) (entry, exit int64) {
	bucket.To = later(bucket.To, 1)
	return w.ends(w.clipped(bucket))
}

func (w *Walk) open(first samples.Sample) {
	w.bucket = w.At(first.Time)
	entry, exit := w.edges(w.bucket)
	w.summary = newSummary(w.Func, entry, exit)
}

func (w *Walk) begin(first samples.Sample) {
	w.begun = true
	w.open(first)
	if w.Func != TWA {
		return
	}
	near, _ := w.ends(w.clipped(w.bucket))
	if before, found := w.Beyond(near, -w.Order); found {
		w.summary.Precede(before)
	}
	if start, _ := w.ends(w.Span); w.Empty && start != near {
		if before, found := w.Beyond(start, -w.Order); found && w.continuesBeyond(start) {
			w.fill(start, near-int64(w.Order), before, first)
		}
	}
}

// continuesBeyond reports whether a stored sample follows a time. As in Redis, that of LATEST does not count.
func (w *Walk) continuesBeyond(t int64) bool {
	_, found := w.Beyond(t, w.Order)
	return found
}

func (w *Walk) advance(next samples.Sample) {
	w.summary.Follow(next)
	w.emit(w.bucket, w.summary.Result())
	_, left := w.ends(w.bucket)
	w.open(next)
	w.summary.Precede(w.latest)
	if near, _ := w.ends(w.bucket); w.Empty && left+int64(w.Order) != near {
		w.fill(left+int64(w.Order), near-int64(w.Order), w.latest, next)
	}
}

// End follows the last sample.
func (w *Walk) End() {
	switch {
	case w.begun && w.Func == TWA:
		w.endCurve()
	case w.begun:
		w.emit(w.bucket, w.summary.Result())
	case w.Func == TWA && w.Empty && w.Span.From <= w.Span.To:
		start, _ := w.ends(w.Span)
		if before, found := w.Beyond(start, -w.Order); found {
			w.fillRest(start, before)
		}
	}
}

func (w *Walk) endCurve() {
	_, far := w.ends(w.clipped(w.bucket))
	if after, found := w.Beyond(far, w.Order); found {
		w.summary.Follow(after)
	}
	w.emit(w.bucket, w.summary.Result())
	if _, end := w.ends(w.Span); w.Empty && far != end {
		w.fillRest(far+int64(w.Order), w.latest)
	}
}

func (w *Walk) fillRest(from int64, before samples.Sample) {
	_, end := w.ends(w.Span)
	if after, found := w.Beyond(end, w.Order); found {
		w.fill(from, end, before, after)
	}
}

// fill emits the empty buckets from one time to another, which lie between two samples.
func (w *Walk) fill(from, to int64, before, after samples.Sample) {
	n := w.count(samples.Span{From: min(from, to), To: max(from, to)})
	if !w.Out.AllowEmpty(n) {
		return
	}
	for range n {
		bucket := w.At(from)
		if !w.emit(bucket, w.emptyResult(bucket, before, after)) {
			return
		}
		_, far := w.ends(bucket)
		from = far + int64(w.Order)
	}
}

func (w *Walk) emptyResult(bucket samples.Span, before, after samples.Sample) float64 {
	switch w.Func {
	case Sum, Count:
		return 0
	case Last:
		return before.Value
	case TWA:
		entry, exit := w.edges(bucket)
		return samples.Canonical((between(before, after, entry).Value + between(before, after, exit).Value) / 2)
	}
	return samples.NaN
}

func (w *Walk) emit(bucket samples.Span, result float64) bool {
	return w.Out.Emit(samples.Sample{Time: later(bucket.From, w.Offset), Value: result})
}
