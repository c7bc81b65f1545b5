package series

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series/bucket"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series/samples"
	"github.com/redoubtdb/redoubt/fsm/internal/types/sketch"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// rule writes one sample to its destination for each bucket of its source. The bucket of the source's last sample is
// open: it is summed up as samples arrive, and written when a later one begins. A change of any sample that is not a
// plain append computes its bucket again, from the samples that have not expired.
type rule struct {
	destination string
	bucket.Grid
	// open is the start of the open bucket, or noBucket if the rule has seen no sample.
	open    int64
	summary bucket.Summary
}

const noBucket = -1

func newRule(destination string, f bucket.Func, grid bucket.Grid) rule {
	return rule{destination: destination, Grid: grid, open: noBucket, summary: bucket.NewSummary(f, samples.Span{})}
}

func (u *rule) openSample() samples.Sample {
	return samples.Sample{Time: u.open, Value: u.summary.Result()}
}

// add stores a sample and runs the rules.
func (e *edit) add(s samples.Sample) {
	appends, previous := e.endsBefore(s.Time), e.samples.Last()
	e.put(s)
	if !appends && e.backfill != nil && len(e.rules) > 0 {
		p := e.backfill.pendingFor(store.UnsafeString(e.key))
		p.changes = append(p.changes, change{s.Time, e.Horizon()})
		return
	}
	e.tx.Spend(len(e.rules) * encodeSteps)
	for i := 0; i < len(e.rules); {
		u := &e.rules[i]
		switch extends := appends && u.At(s.Time).From <= u.open; {
		case extends:
			u.summary.Add([]samples.Sample{s})
		case u.destinationItem(e.tx, e.key) == nil:
			e.rules = slices.Delete(e.rules, i, i+1)
			continue
		case appends:
			e.openBucket(u, previous, s)
		default:
			e.refresh(u, u.At(s.Time))
		}
		i++
	}
}

// openBucket writes the open bucket, and begins that of a new sample.
func (e *edit) openBucket(u *rule, previous, s samples.Sample) {
	span := u.At(s.Time)
	next := bucket.NewSummary(u.summary.Func, span)
	if u.open != noBucket {
		u.summary.Follow(s)
		e.writeResult(u, u.openSample())
		next.Precede(previous)
	}
	next.Add([]samples.Sample{s})
	u.open, u.summary = span.From, next
}

func (e *edit) writeResult(u *rule, result samples.Sample) {
	it := u.destinationItem(e.tx, e.key)
	switch destination := Of(it); {
	case result.Time < destination.Horizon():
	case e.backfill != nil && result.Time < destination.samples.Last().Time:
		e.backfill.hold(u.destination, result, destination.Horizon(), ruleResult)
		e.tx.Event(command.EventModule, "ts.add:dest", store.UnsafeBytes(u.destination))
	default:
		d := editLinked(e.tx, it)
		d.backfill = e.backfill
		d.put(result)
		d.saveAndNotify("ts.add:dest")
	}
}

func (e *edit) removeResults(u *rule, span samples.Span) {
	it := u.destinationItem(e.tx, e.key)
	for batch, decoded := range Of(it).samples.Batches(span, samples.Ascending) {
		e.tx.Spend(decoded * decodeSteps)
		if len(batch) > 0 {
			d := editLinked(e.tx, it)
			d.remove(span)
			d.saveAndNotify("ts.del:dest")
			return
		}
	}
}

const errLargeBuckets = errPrefix + "the rules would have to read more than 268435456 samples again"

// canRefresh reports whether the rules can compute their buckets at a time without holding up all nodes for too long.
func (s *Series) canRefresh(tx *engine.Tx, t int64) bool {
	left := int64(sketch.StepsMax / decodeSteps)
	if int64(s.samples.Len())*int64(len(s.rules)) <= left || tx.Imports {
		return true
	}
	for i := 0; i < len(s.rules) && left >= 0; i++ {
		for c := range s.samples.Chunks(s.rules[i].At(t), samples.Ascending) {
			tx.Spend(lookupSteps)
			left -= int64(c.Len())
		}
	}
	return left >= 0
}

// refresh computes a bucket again, unless it is empty.
func (e *edit) refresh(u *rule, span samples.Span) {
	if summary, found := e.summarize(e.tx, u.summary.Func, span); found {
		e.setBucket(u, span, summary)
	}
}

// setBucket keeps the summary of the open bucket, and writes that of any other.
func (e *edit) setBucket(u *rule, span samples.Span, summary bucket.Summary) {
	if span.Has(e.samples.Last().Time) {
		u.open, u.summary = span.From, summary
	} else {
		e.writeResult(u, samples.Sample{Time: span.From, Value: summary.Result()})
	}
}

func (s *Series) summarize(tx *engine.Tx, f bucket.Func, span samples.Span) (summary bucket.Summary, found bool) {
	summary = bucket.NewSummary(f, span)
	if f == bucket.TWA {
		if before, found := s.beyond(tx, span.From, samples.Descending); found {
			summary.Precede(before)
		}
	}
	for batch, decoded := range s.Batches(span, samples.Ascending) {
		tx.Spend(lookupSteps + decoded*decodeSteps)
		if len(batch) > 0 {
			summary.Add(batch)
			found = true
		}
	}
	if f == bucket.TWA {
		if after, found := s.beyond(tx, span.To, samples.Ascending); found {
			summary.Follow(after)
		}
	}
	return summary, found
}

// delete removes the samples of a span, runs the rules, and returns the number of those samples.
func (e *edit) delete(span samples.Span) int {
	formerLast := e.samples.Last().Time
	removed := e.remove(span)
	e.rules = e.rulesInForce(e.tx, e.key)
	for i := range e.rules {
		u := &e.rules[i]
		first, last, open := u.At(span.From), u.At(span.To), u.At(formerLast)
		if first.From < open.From {
			e.removeResults(u, samples.Span{From: first.From, To: last.From})
		}
		if e.endsBefore(open.From) {
			e.reopen(u)
		}
		e.refresh(u, first)
		if last != first {
			e.refresh(u, last)
		}
	}
	return removed
}

// reopen follows the deletion of all samples of the open bucket. The one that is now the last is no longer complete.
func (e *edit) reopen(u *rule) {
	*u = newRule(u.destination, u.summary.Func, u.Grid)
	if e.samples.Len() > 0 {
		e.refresh(u, u.At(e.samples.Last().Time))
		e.removeResults(u, samples.Span{From: u.open, To: u.open})
	}
}

// latest returns the result so far of the open bucket that a rule will write to the series at key.
func (s *Series) latest(tx *engine.Tx, key []byte) (samples.Sample, bool) {
	source := Of(s.sourceItem(tx, key))
	if source == nil || source.ruleTo(key).open == noBucket {
		return samples.Sample{}, false
	}
	return source.ruleTo(key).openSample(), true
}
