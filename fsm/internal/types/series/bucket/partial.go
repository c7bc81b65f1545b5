package bucket

import (
	"math"

	"github.com/redoubtdb/redoubt/fsm/internal/types/series/samples"
)

// Partial is a Summary in a quarter of its size, for the functions that reduce several series: all but First, Last and
// TWA. The zero value has no samples.
type Partial struct {
	// Count is the number of samples. It is negated if Avg has overflowed, so that A is the mean.
	Count int64
	// A and B are the lowest and the highest value, or else the sum and the sum of squares.
	A, B float64
}

func (f Func) needsExtremes() bool { return f == Min || f == Max || f == Range }

func (p Partial) summary(f Func) Summary {
	if p.Count == 0 {
		return newSummary(f, 0, 0)
	}
	return Summary{Func: f, isMean: p.Count < 0, count: max(p.Count, -p.Count), value: p.A, squares: p.B, lowest: p.A, highest: p.B}
}

// Add returns the partial with further samples.
func (p Partial) Add(f Func, run []samples.Sample) Partial {
	if len(run) == 0 {
		return p
	}
	s := p.summary(f)
	s.Add(run)
	switch {
	case f.needsExtremes():
		return Partial{s.count, s.lowest, s.highest}
	case s.isMean:
		return Partial{Count: -s.count, A: s.value}
	}
	return Partial{s.count, s.value, s.squares}
}

// Join returns the partial of the samples of two.
func (p Partial) Join(f Func, q Partial) Partial {
	switch {
	case p.Count == 0:
		return q
	case q.Count == 0:
		return p
	case f.needsExtremes():
		return Partial{p.Count + q.Count, min(p.A, q.A), max(p.B, q.B)}
	case f == Avg && (p.Count < 0 || q.Count < 0 || math.IsInf(p.A+q.A, 0)):
		a, b := p.summary(f), q.summary(f)
		n := a.count + b.count
		weight := float64(a.count) / float64(n)
		return Partial{Count: -n, A: float64(a.Result()*weight) + float64(b.Result()*(1-weight))}
	}
	return Partial{p.Count + q.Count, p.A + q.A, p.B + q.B}
}

// Result returns the aggregate, which is NaN if there are no samples.
func (p Partial) Result(f Func) float64 {
	if p.Count == 0 {
		return samples.NaN
	}
	s := p.summary(f)
	return s.Result()
}
