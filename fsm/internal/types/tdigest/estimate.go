package tdigest

import (
	"math"
	"sort"
)

// summary answers questions about a digest. It thinks of the values as lying on a line of ranks, from 0 to the total
// weight. A centroid covers as many ranks as it weighs, and has its mean in their middle. Between two middles it
// interpolates, except over the ranks of a single value, which is known exactly. The interpolation is RedisBloom's.
type summary struct {
	centroids []centroid
	// before has the weight before each centroid, and then the total.
	before          []float64
	min, max, total float64
}

// summaryOf takes the centroids that the digest has once it is compressed.
func (d *digest) summaryOf(centroids []centroid) *summary {
	s := &summary{centroids: centroids, min: d.min, max: d.max, total: d.weight()}
	s.before = make([]float64, len(s.centroids)+1)
	for i, c := range s.centroids {
		s.before[i+1] = s.before[i] + c.weight
	}
	return s
}

// middle returns the rank at which a centroid has its mean.
func (s *summary) middle(i int) float64 { return s.before[i] + half(s.centroids[i].weight) }

func half(x float64) float64 { return float64(x / 2) }

// span returns the ranks over which the values rise from the mean of a centroid to that of the next.
func (s *summary) span(i int) (from, to float64) {
	from, to = s.middle(i), s.middle(i+1)
	if s.centroids[i].weight == 1 {
		from += 0.5
	}
	if s.centroids[i+1].weight == 1 {
		to -= 0.5
	}
	return from, to
}

// quantile returns the value below which the fraction q of all values lies.
func (s *summary) quantile(q float64) float64 {
	n := len(s.centroids)
	if n == 0 {
		return math.NaN()
	}
	rank, first, last := float64(q*s.total), s.centroids[0], s.centroids[n-1]
	switch {
	case n == 1:
		return first.mean
	case rank < 1:
		return s.min
	case rank >= s.total-1:
		return s.max
	case rank < s.middle(0): // This case and the next need a heavy centroid at an end, as old dumps can have.
		return s.min + float64((rank-1)/(half(first.weight)-1)*(first.mean-s.min))
	case rank >= s.middle(n-1):
		return s.max - float64((s.total-rank-1)/(half(last.weight)-1)*(s.max-last.mean))
	}
	i := sort.Search(n-1, func(i int) bool { return s.middle(i+1) > rank })
	low, high := s.centroids[i].mean, s.centroids[i+1].mean
	from, to := s.span(i)
	switch {
	case rank < from:
		return low
	case rank >= to:
		return high
	}
	return between(low, to-rank, high, rank-from)
}

// between returns the weighted mean of two ordered numbers, kept within them.
func between(low, lowWeight, high, highWeight float64) float64 {
	sum := lowWeight + highWeight
	x := (float64(low*lowWeight) + float64(high*highWeight)) / sum
	if !isFinite(x) {
		x = float64(low*(lowWeight/sum)) + float64(high*(highWeight/sum))
	}
	return max(low, min(x, high))
}

func isFinite(x float64) bool { return !math.IsInf(x, 0) && !math.IsNaN(x) }

// cdf returns the fraction of the values below x, plus half the fraction of those that equal it.
func (s *summary) cdf(x float64) float64 {
	n := len(s.centroids)
	switch {
	case n == 0:
		return math.NaN()
	case x < s.min:
		return 0
	case x > s.max:
		return 1
	case n == 1:
		return 0.5
	}
	// The centroids from i to before j have the mean x.
	i := sort.Search(n, func(i int) bool { return s.centroids[i].mean >= x })
	j := sort.Search(n, func(j int) bool { return s.centroids[j].mean > x })
	switch {
	case j == 0:
		return s.tail(x, s.min, s.centroids[0])
	case i == n:
		return 1 - s.tail(x, s.max, s.centroids[n-1])
	case i == j:
		from, to := s.span(i - 1)
		return (from + portion(to-from, x, s.centroids[i-1].mean, s.centroids[i].mean)) / s.total
	case i == n-1:
		return 1 - 0.5/s.total
	}
	return half(s.before[i]+s.before[j]) / s.total
}

// tail returns the fraction of the values beyond x, which lies between an extreme and the centroid at that end.
func (s *summary) tail(x, extreme float64, c centroid) float64 {
	if x == extreme {
		return 0.5 / s.total
	}
	return (1 + float64(portion(1, x, extreme, c.mean)*(half(c.weight)-1))) / s.total
}

// portion returns the part of a weight that corresponds to the place of x on the way from a to b.
func portion(weight, x, a, b float64) float64 {
	if part := weight * (x - a) / (b - a); isFinite(part) && isFinite(b-a) {
		return part
	}
	return float64(weight * ((half(x) - half(a)) / (half(b) - half(a))))
}

// rank returns the number of values below x, or with reverse those above it. Half of those that equal x count too. It
// returns -1 if x lies before all values, and -2 if there are none.
func (s *summary) rank(x float64, reverse bool) int64 {
	switch {
	case s.total == 0:
		return -2
	case x < s.min && !reverse, x > s.max && reverse:
		return -1
	case x < s.min, x > s.max:
		return int64(s.total)
	}
	below := float64(s.cdf(x) * s.total)
	if reverse {
		return int64(s.total - math.Round(below))
	}
	return int64(math.Ceil(below - 0.5)) // A half is rounded down.
}

// byRank returns the value with a rank, which with reverse counts from the largest.
func (s *summary) byRank(rank float64, reverse bool) float64 {
	switch {
	case s.total == 0:
		return math.NaN()
	case rank == 0 && reverse:
		return s.max
	case rank == 0:
		return s.min
	case rank >= s.total && reverse:
		return math.Inf(-1)
	case rank >= s.total:
		return math.Inf(1)
	case reverse:
		rank = s.total - rank - 1
	}
	return s.quantile(rank / s.total)
}

// trimmedMean returns the mean of the values between two quantiles.
func (s *summary) trimmedMean(low, high float64) float64 {
	if len(s.centroids) == 1 {
		return s.centroids[0].mean
	}
	from, to := math.Floor(s.total*low), math.Ceil(s.total*high)
	var sum, weight float64
	for i := 0; i < len(s.centroids) && s.before[i] < to; i++ {
		// If both cuts fall into one centroid, RedisBloom gives it more weight than lies between them. No other
		// centroid has any then, so the weight only shows in the last bit.
		taken := min(s.before[i+1]-min(max(from, s.before[i]), s.before[i+1]), to-s.before[i])
		sum += float64(s.centroids[i].mean * taken)
		weight += taken
	}
	return sum / weight
}
