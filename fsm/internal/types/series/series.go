// Package series has time series and the TS commands of Redis 8.4 (ADR 69). Its executors follow the contract of
// package cmdutil.
//
// Its errors keep Redis's words, because clients match them. Its limits, estimates and steps decide replies, so
// changing one needs a new level (ADR 28).
package series

import (
	"iter"
	"math"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/types/datatype"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series/labels"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series/samples"
	"github.com/redoubtdb/redoubt/fsm/internal/types/sketch"
	"github.com/redoubtdb/redoubt/fsm/store"
)

const kind store.Kind = 13

// The limits of one series.
const (
	labelsMax     = 1024
	labelBytesMax = 1 << 20 // by labels.Set.Bytes
	rulesMax      = 128
)

// The sizes of a Series and of a rule.
const (
	seriesBytes = 288
	ruleBytes   = 144
)

// Series is the value of a key.
type Series struct {
	sketch.Value
	settings
	samples samples.List
	// labels must be set by setLabels, which sums up their bytes.
	labels     labels.Set
	labelBytes int
	// source, unless it is nil, is the key whose rule may write to this series.
	source *string
	rules  []rule
}

var (
	_ labels.Labeled  = (*Series)(nil)
	_ datatype.Linked = (*Series)(nil)
)

// settings decide which samples a series takes and keeps.
type settings struct {
	// retention is the greatest age of a sample, measured from the last one. Zero means no limit.
	retention int64
	policy    policy
	// With keepLast, a new sample is dropped if it is this near to the last one in both time and value.
	ignoredTime       int64
	ignoredDifference float64
}

// policy says what becomes of a sample whose time is taken. The numbers are those of RDB.
type policy uint8

const (
	unsetPolicy policy = iota // from an old Redis; it blocks
	block
	keepLast
	keepFirst
	keepMin
	keepMax
	addUp
)

var policyNames = []string{"", "block", "last", "first", "min", "max", "sum"}

func (p policy) resolve(old, added float64) (value float64, allowed bool) {
	switch {
	case p <= block:
		return 0, false
	case math.IsNaN(old):
		return added, true
	case math.IsNaN(added), p == keepFirst, p == keepMin && old < added, p == keepMax && old > added:
		return old, true
	case p == addUp:
		return samples.Canonical(old + added), true
	}
	return added, true
}

// newSeries has the defaults of seriesinfo.Defaults.
func newSeries(gen uint32) *Series {
	s := &Series{Value: sketch.Value{Gen: gen}, settings: settings{policy: block}}
	s.samples.ChunkBytes = samples.ChunkBytesMax
	return s
}

// Of returns the series of an item, which may be nil, or else nil.
func Of(it *store.Item) *Series {
	if it == nil || it.Kind() != kind {
		return nil
	}
	return it.Big().Obj.(*Series)
}

// Kind implements store.Collection.
func (*Series) Kind() store.Kind { return kind }

// Clone implements store.Collection.
func (s *Series) Clone(gen uint32) store.Collection { return s.clone(gen) }

func (s *Series) clone(gen uint32) *Series {
	own := *s
	own.Gen, own.samples, own.rules = gen, s.samples.Clone(), slices.Clone(s.rules)
	return &own
}

// MemUsage implements store.Collection.
func (s *Series) MemUsage() int {
	n := seriesBytes + s.samples.Bytes() + s.labelBytes
	if s.source != nil {
		n += len(*s.source)
	}
	for i := range s.rules {
		n += ruleBytes + len(s.rules[i].destination)
	}
	return n
}

// Labels implements labels.Labeled.
func (s *Series) Labels() labels.Set { return s.labels }

func (s *Series) setLabels(set labels.Set) { s.labels, s.labelBytes = set, set.Bytes() }

// Retention returns the greatest age of a sample, or 0.
func (s *Series) Retention() int64 { return s.retention }

// Horizon returns the time before which samples have expired. As in Redis, they are hidden at once and removed later.
func (s *Series) Horizon() int64 {
	if s.retention == 0 {
		return 0
	}
	return max(s.samples.Last().Time-s.retention, 0)
}

// LeastSamples returns a lower bound of the number of samples that have not expired, without decoding any.
func (s *Series) LeastSamples() int {
	if s.Horizon() == 0 {
		return s.samples.Len()
	}
	const chunksMax = 2
	n, chunks := 0, 0
	for c := range s.samples.Chunks(samples.Always, samples.Descending) {
		if chunks == chunksMax || c.Span().From < s.Horizon() {
			break
		}
		n += c.Len()
		chunks++
	}
	return n
}

// KnownSamples is samples.List.KnownSince for the samples that have not expired.
func (s *Series) KnownSamples(enough int) (n int, earliest int64) {
	return s.samples.KnownSince(s.Horizon(), enough)
}

// NewReader returns a reader that sees expired samples too.
func (s *Series) NewReader() *samples.Reader { return s.samples.NewReader() }

// Batches is samples.List.Batches without the expired samples.
func (s *Series) Batches(span samples.Span, order samples.Order) iter.Seq2[[]samples.Sample, int] {
	span.From = max(span.From, s.Horizon())
	return s.samples.Batches(span, order)
}

// first returns the sample with which a walk over a span begins.
func (s *Series) first(tx *engine.Tx, span samples.Span, order samples.Order) (samples.Sample, bool) {
	for batch, decoded := range s.Batches(span, order) {
		spend(tx, decoded*decodeSteps)
		if len(batch) > 0 {
			return batch[0], true
		}
	}
	return samples.Sample{}, false
}

// beyond returns the nearest sample before or after a time.
func (s *Series) beyond(tx *engine.Tx, t int64, direction samples.Order) (samples.Sample, bool) {
	switch {
	case direction == samples.Descending:
		return s.first(tx, samples.Span{To: t - 1}, direction)
	case t == math.MaxInt64:
		return samples.Sample{}, false
	}
	return s.first(tx, samples.Span{From: t + 1, To: math.MaxInt64}, direction)
}

// endsBefore reports whether a sample at a time would be appended.
func (s *Series) endsBefore(t int64) bool { return s.samples.Len() == 0 || s.samples.Last().Time < t }

// Work is counted in steps of the Lua interpreter, which take about 10 ns.
const (
	decodeSteps = 1  // for a sample
	encodeSteps = 3  // for a sample
	replySteps  = 20 // for a sample or a label
	lateSteps   = 40 // for holding back and sorting a sample
	lookupSteps = 30 // for a key or a chunk
)

// spend charges a script or a read for work. It returns false if the read is abandoned.
func spend(tx *engine.Tx, steps int) bool {
	tx.Spend(steps)
	return tx.Afford(steps)
}

// isOverworked reports whether the current call has held up all nodes for too long. An import cannot refuse anything.
func isOverworked(tx *engine.Tx) bool {
	return engine.Spent(tx, nil) > sketch.StepsMax && tx.Logged() && !tx.Imports
}
