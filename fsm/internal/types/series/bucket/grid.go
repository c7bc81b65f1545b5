// Package bucket aggregates samples by periods of time, for queries and for compaction rules.
//
// Its results are equal on every processor (ADR 57). It uses only the operations that IEEE 754 rounds exactly, and
// converts each product explicitly, which keeps the compiler from fusing it with a sum.
package bucket

import (
	"math"

	"github.com/redoubtdb/redoubt/fsm/internal/types/series/samples"
)

// Grid divides time into buckets of a positive Duration, one of which begins at Alignment. That is not negative.
type Grid struct{ Duration, Alignment int64 }

// At returns the bucket that has a time. The first and the last bucket are cut off where time ends.
func (g Grid) At(t int64) samples.Span {
	elapsed := (t - g.Alignment) % g.Duration
	if elapsed < 0 {
		elapsed += g.Duration
	}
	return samples.Span{From: max(t-elapsed, 0), To: later(t, g.Duration-1-elapsed)}
}

// count returns the number of buckets that overlap a span.
func (g Grid) count(span samples.Span) uint64 {
	first := g.At(span.From)
	if span.To <= first.To {
		return 1
	}
	return 2 + uint64((span.To-first.To-1)/g.Duration)
}

// later adds to a time, up to the last one.
func later(t, by int64) int64 { return t + min(by, math.MaxInt64-t) }
