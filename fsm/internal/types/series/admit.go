package series

import (
	"bytes"
	"iter"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series/bucket"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series/samples"
	"github.com/redoubtdb/redoubt/fsm/internal/types/sketch"
)

// The working memory of a backfill, in slices that grow.
const (
	lateBytes    = 96
	outcomeBytes = 32
)

// admit refuses a TS.MADD that would take too much work or memory, before it has stored anything. Client libraries
// raise no error for the refusal of a single sample, so a limit that cut the call short would lose data in silence.
func admit(tx *engine.Tx, args [][]byte, r command.Reply) bool {
	if tx.Imports || isSurelySmall(tx, args) {
		return true
	}
	f := forecast{tx: tx}
	for _, a := range arrivalsOf(tx, args) {
		f.addSeries(a)
		if f.steps > sketch.StepsMax {
			return sketch.Refuse(r, sketch.ErrWork)
		}
	}
	return f.held == 0 || tx.Borrow(int(f.held)*lateBytes+len(args)/sampleArgs*outcomeBytes, r)
}

func readSteps(e samples.Extent) int64 {
	return int64(e.Chunks)*lookupSteps + int64(e.Samples)*decodeSteps
}

func rewriteSteps(e samples.Extent) int64 { return readSteps(e) + int64(e.Samples)*encodeSteps }

// resultSteps is the work of writing one result, apart from that on the destination's chunks.
func (u *rule) resultSteps() int64 {
	return int64(3*lookupSteps + 2*len(u.destination)/sketch.StepBytes)
}

// isSurelySmall reports whether a call is within the limit whatever its times are. That spares most calls a forecast.
func isSurelySmall(tx *engine.Tx, args [][]byte) bool {
	var total, each int64
	for i := 0; i < len(args) && total <= sketch.StepsMax; i += sampleArgs {
		if i == 0 || !bytes.Equal(args[i], args[i-sampleArgs]) {
			each = worstSteps(stored(tx, args[i]))
		}
		total += each
	}
	return total <= sketch.StepsMax
}

// worstSteps bounds the work of one sample for a series, which may be nil.
func worstSteps(s *Series) int64 {
	steps := rewriteSteps(samples.LargestChunk)
	for i := 0; s != nil && i < len(s.rules); i++ {
		steps += readSteps(s.samples.Extent()) + s.rules[i].resultSteps() + rewriteSteps(samples.LargestChunk)
	}
	return steps
}

// arrivals are the samples that a call has for one series.
type arrivals struct {
	*Series
	key []byte
	// last is the time of the series' last sample after the call, and repeats counts the samples at the last time.
	last, appends, repeats int64
	// late has the times of the samples that are not appended.
	late []int64
}

func arrivalsOf(tx *engine.Tx, args [][]byte) (all []*arrivals) {
	bySeries := map[*Series]*arrivals{}
	for sample := range slices.Chunk(args, sampleArgs) {
		var p parser
		s, t := stored(tx, sample[0]), p.sampleTime(tx, sample[1])
		if s == nil || p.err != "" || t < s.Horizon() {
			continue
		}
		a := bySeries[s]
		if a == nil {
			a = &arrivals{Series: s, key: sample[0], last: s.samples.Last().Time}
			bySeries[s] = a
			all = append(all, a)
		}
		if t > a.last {
			a.last = t
			a.appends++
			continue
		}
		a.late = append(a.late, t)
		a.repeats += engine.BoolInt(t == a.last)
	}
	return all
}

// lateBuckets yields each bucket of the late samples once. They must be sorted.
func (a *arrivals) lateBuckets(grid bucket.Grid) iter.Seq[samples.Span] {
	return func(yield func(samples.Span) bool) {
		span := samples.Span{To: -1}
		for _, t := range a.late {
			if span.Has(t) {
				continue
			}
			span = grid.At(t)
			if !yield(span) {
				return
			}
		}
	}
}

// forecast estimates the steps of a TS.MADD, and how many samples its backfill holds.
type forecast struct {
	tx          *engine.Tx
	steps, held int64
}

// reach is List.Reach, for which a script is charged even if the call is refused.
func (f *forecast) reach(s *Series, spans iter.Seq[samples.Span]) samples.Extent {
	reached := s.samples.Reach(spans)
	f.tx.Spend(reached.Chunks * lookupSteps)
	return reached
}

func (f *forecast) addSeries(a *arrivals) {
	slices.Sort(a.late)
	late := int64(len(a.late))
	f.held += late
	f.steps += a.appends*lookupSteps + late*lateSteps + (a.appends+late)*int64(len(a.rules))*encodeSteps
	if late > a.repeats { // The last sample is replaced without encoding its chunk again.
		f.steps += rewriteSteps(f.reach(a.Series, a.lateBuckets(bucket.Grid{Duration: 1})))
		if a.appends > 0 {
			f.steps += rewriteSteps(a.samples.TailExtent())
		}
	}
	for i := 0; i < len(a.rules) && f.steps <= sketch.StepsMax; i++ {
		f.addRule(a, &a.rules[i])
	}
}

func (f *forecast) addRule(a *arrivals, u *rule) {
	destination := Of(peekLinked(f.tx, a.key, u.destination))
	if destination == nil {
		return
	}
	open := u.At(a.samples.Last().Time)
	closed := min(a.appends, (a.last-open.From)/u.Duration)
	f.steps += closed * u.resultSteps()
	if a.last > open.To && !destination.endsBefore(open.From) {
		f.held += closed
		f.steps += rewriteSteps(f.reach(destination, slices.Values([]samples.Span{{From: open.From, To: a.last}})))
	}
	f.tx.Spend(len(a.late))
	buckets := a.lateBuckets(u.Grid)
	for range buckets {
		f.held++
		f.steps += u.resultSteps()
	}
	f.steps += readSteps(f.reach(a.Series, buckets)) + rewriteSteps(f.reach(destination, buckets))
}
