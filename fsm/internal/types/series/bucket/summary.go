package bucket

import (
	"math"

	"github.com/redoubtdb/redoubt/fsm/internal/types/series/samples"
)

// Func is an aggregation.
type Func uint8

// The numbers are those of RDB.
const (
	Min Func = iota + 1
	Max
	Sum
	Avg
	Count
	First
	Last
	Range
	StdP
	StdS
	VarP
	VarS
	TWA
)

// Names has the name of each Func.
var Names = []string{
	"", "min", "max", "sum", "avg", "count", "first", "last", "range", "std.p", "std.s", "var.p", "var.s", "twa",
}

func (f Func) String() string { return Names[f] }

// Summary has what a function needs to know of the samples of one bucket. Only the fields that Transfer names for
// that function may affect its result.
type Summary struct {
	Func Func
	// isMean is set once the sum of Avg has overflowed. value is then the mean.
	isMean bool
	count  int64
	// value is a sum, or the result itself.
	value, squares  float64
	lowest, highest float64
	curve           curve
}

// NewSummary begins a bucket whose samples come in ascending order.
func NewSummary(f Func, bucket samples.Span) Summary {
	return newSummary(f, bucket.From, later(bucket.To, 1))
}

func newSummary(f Func, entry, exit int64) Summary {
	return Summary{Func: f, lowest: math.MaxFloat64, highest: -math.MaxFloat64, curve: curve{entry: entry, exit: exit}}
}

// Precede tells a new summary of the nearest sample before its bucket. Like Follow, it matters only to TWA.
func (s *Summary) Precede(before samples.Sample) { s.curve.latest, s.curve.preceded = before, true }

// Follow tells a complete summary of the nearest sample after its bucket.
func (s *Summary) Follow(after samples.Sample) {
	if s.Func == TWA {
		s.curve.extend(between(s.curve.latest, after, s.curve.exit))
	}
}

// Add takes the next samples, of which there must be at least one.
func (s *Summary) Add(run []samples.Sample) {
	switch s.Func {
	case Min, Max, Range:
		s.addExtremes(run)
	case Sum:
		s.value = sum(s.value, run)
	case Avg:
		s.addToMean(run)
	case Count:
		s.value += float64(len(run))
	case First:
		if s.count == 0 {
			s.value = run[0].Value
		}
	case Last:
		s.value = run[len(run)-1].Value
	case TWA:
		s.addToCurve(run)
	default:
		s.addMoments(run)
	}
	s.count += int64(len(run))
}

func sum(total float64, run []samples.Sample) float64 {
	for _, x := range run {
		total += x.Value
	}
	return total
}

func (s *Summary) addExtremes(run []samples.Sample) {
	for _, x := range run {
		if x.Value < s.lowest {
			s.lowest = x.Value
		}
		if x.Value > s.highest {
			s.highest = x.Value
		}
	}
}

func (s *Summary) addMoments(run []samples.Sample) {
	total, squares := s.value, s.squares
	for _, x := range run {
		total += x.Value
		squares += float64(x.Value * x.Value)
	}
	s.value, s.squares = total, squares
}

func (s *Summary) addToMean(run []samples.Sample) {
	if total := sum(s.value, run); !s.isMean && !math.IsInf(total, 0) {
		s.value = total
		return
	}
	for i, x := range run {
		switch n := float64(s.count) + float64(i+1); {
		case math.IsInf(s.value, 0), !s.isMean && !math.IsInf(s.value+x.Value, 0):
			s.value += x.Value
		case s.isMean:
			s.value += x.Value/n - s.value/n
		default:
			s.value, s.isMean = s.value/n+x.Value/n, true
		}
	}
}

func (s *Summary) addToCurve(run []samples.Sample) {
	if s.count == 0 {
		s.curve.begin(run[0])
	}
	for _, x := range run {
		s.curve.extend(x)
	}
}

// Result returns the aggregate of a summary that has samples.
func (s *Summary) Result() float64 {
	result := s.value
	switch s.Func {
	case Min:
		result = s.lowest
	case Max:
		result = s.highest
	case Range:
		result = s.highest - s.lowest
	case Avg:
		if !s.isMean {
			result /= float64(s.count)
		}
	case VarP, VarS:
		result = s.variance()
	case StdP, StdS:
		result = math.Sqrt(s.variance())
	case TWA:
		result = s.curve.mean()
	}
	return samples.Canonical(result)
}

// variance expands the sum of (x - mean)² into three terms, which gives the digits that Redis does. Rounding can take
// that below zero, which has no root.
func (s *Summary) variance() float64 {
	if s.count == 1 {
		return 0
	}
	n := float64(s.count)
	mean := s.value / n
	ofPopulation := max((s.squares-2*s.value*s.value/n+float64(mean*mean*n))/n, 0)
	if s.Func == VarS || s.Func == StdS {
		return ofPopulation * n / (n - 1)
	}
	return ofPopulation
}

// Fields reads or writes the fields of an RDB value.
type Fields interface {
	Int(*int64)
	Float(*float64)
	Flag(*bool)
}

// Transfer passes the state to f as fsm/internal/types/series/codec.go lists it, and returns it as f has left it.
func (s Summary) Transfer(f Fields) Summary {
	switch s.Func {
	case Min, Max, Range:
		f.Float(&s.highest)
		f.Float(&s.lowest)
	case Sum, Count, Last:
		f.Float(&s.value)
	case Avg:
		count := float64(s.count)
		f.Float(&s.value)
		f.Float(&count)
		f.Flag(&s.isMean)
		if 0 <= count && count < 1<<52 { // Processors differ in how they convert the others.
			s.count = int64(count)
		}
	case First:
		isEmpty := s.count == 0
		f.Float(&s.value)
		f.Flag(&isEmpty)
		if !isEmpty {
			s.count = 1
		}
	case TWA:
		s.curve.transfer(f)
		f.Int(&s.count)
		f.Flag(new(false))
	default:
		f.Float(&s.value)
		f.Float(&s.squares)
		f.Int(&s.count)
	}
	return s
}
