package series

import (
	"iter"
	"math"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series/bucket"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series/samples"
)

// query has the options of TS.RANGE.
type query struct {
	span  samples.Span
	order samples.Order
	count int64
	// latest adds the open bucket of the rule that writes to the series.
	latest bool
	// times, unless it is nil, has the wanted ones in ascending order.
	times           []int64
	byValue         bool
	lowest, highest float64
	// aggregation has no Func if the samples themselves are wanted.
	aggregation bucket.Aggregation
}

func (p *parser) query(from, to []byte, order samples.Order) query {
	q := query{span: p.span(from, to), order: order, count: p.count(), latest: p.has("latest"), aggregation: p.aggregation()}
	if args, found := p.after("align"); found {
		q.aggregation.Alignment = p.alignment(args, from, to)
	}
	if args, found := p.after("filter_by_value"); found {
		p.require(len(args) >= 2, "FILTER_BY_VALUE one or more arguments are missing")
		q.byValue = true
		q.lowest, q.highest = p.float(args.at(0), "Couldn't parse MIN"), p.float(args.at(1), "Couldn't parse MAX")
	}
	if args, found := p.after("filter_by_ts"); found {
		q.times = leadingTimes(args)
		p.require(q.times != nil, "FILTER_BY_TS one or more arguments are missing")
	}
	return q
}

func leadingTimes(args words) (times []int64) {
	for _, arg := range args {
		t, ok := command.ParseInt(arg)
		if !ok || t < 0 {
			break
		}
		times = append(times, t)
	}
	slices.Sort(times)
	return times
}

// count parses COUNT, which is also the name of a function.
func (p *parser) count() int64 {
	for i := 0; i < len(p.options); i++ {
		switch arg := p.options[i]; {
		case engine.IsOption(arg, "aggregation"), engine.IsOption(arg, "reduce"):
			i++
		case engine.IsOption(arg, "count"):
			p.require(i+1 < len(p.options), "COUNT argument is missing")
			n := p.integer(words(p.options).at(i+1), "Couldn't parse COUNT")
			p.require(n > 0, "Invalid COUNT value")
			return n
		}
	}
	return math.MaxInt64
}

func (p *parser) aggregation() (a bucket.Aggregation) {
	args, found := p.after("aggregation")
	if !found {
		return a
	}
	a.Func, a.Grid = p.buckets(args)
	if rest, found := p.after("empty"); found {
		place := len(args) - len(rest)
		p.require(place == 3 || place == 5, "EMPTY flag should be the 3rd or 5th flag after AGGREGATION flag")
		a.Empty = true
	}
	if rest, found := p.after("buckettimestamp"); found {
		place := len(args) - len(rest)
		p.require(place == 3 || place == 4, "BUCKETTIMESTAMP flag should be the 3rd or 4th flag after AGGREGATION flag")
		p.requireArity(len(rest) > 0)
		i := p.choice(rest.at(0), []string{"start", "mid", "end", "-", "~", "+"}, "unknown BUCKETTIMESTAMP parameter")
		a.Offset = [...]int64{0, a.Duration / 2, a.Duration}[i%3]
	}
	return a
}

func (p *parser) alignment(args words, from, to []byte) (t int64) {
	p.requireArity(len(args) > 0)
	end := indexOfName(args.at(0), []string{"start", "end", "-", "+"})
	if end < 0 {
		t = p.time(args.at(0), "unknown ALIGN parameter")
	}
	p.require(p.has("aggregation"), "ALIGN parameter can only be used with AGGREGATION")
	switch end % 2 {
	case 0:
		return p.time(from, "start alignment can only be used with explicit start timestamp")
	case 1:
		return p.time(to, "end alignment can only be used with explicit end timestamp")
	}
	return t
}

func (q *query) rejects(s samples.Sample) bool {
	_, listed := slices.BinarySearch(q.times, s.Time)
	inBounds := q.lowest <= s.Value && s.Value <= q.highest
	return (q.times != nil && !listed) || (q.byValue && !inBounds)
}

// batches is Series.Batches for the series at key, with the sample of LATEST.
func (q *query) batches(tx *engine.Tx, key []byte, s *Series) iter.Seq2[[]samples.Sample, int] {
	span := q.span
	if q.times != nil {
		span = samples.Span{From: max(span.From, q.times[0]), To: min(span.To, q.times[len(q.times)-1])}
	}
	stored := s.Batches(span, q.order)
	if !q.latest {
		return stored
	}
	open, found := s.latest(tx, key)
	if !found || !span.Has(open.Time) || !s.endsBefore(open.Time) {
		return stored
	}
	return func(yield func([]samples.Sample, int) bool) {
		if q.order == samples.Descending && !yield([]samples.Sample{open}, 1) {
			return
		}
		for batch, decoded := range stored {
			if !yield(batch, decoded) {
				return
			}
		}
		if q.order == samples.Ascending {
			yield([]samples.Sample{open}, 1)
		}
	}
}
