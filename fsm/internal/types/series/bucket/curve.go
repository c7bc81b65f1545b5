package bucket

import (
	"math"

	"github.com/redoubtdb/redoubt/fsm/internal/types/series/samples"
)

// curve joins the samples of a bucket by straight lines. The time-weighted average is its mean height. It reaches an
// edge of the bucket only if there is a sample beyond that edge.
type curve struct {
	// entry and exit are the edges, in the order of the walk.
	entry, exit int64
	// area lies between start and latest. Before the first sample, latest is the one that has preceded the bucket.
	area     float64
	start    int64
	latest   samples.Sample
	preceded bool
}

func (c *curve) begin(first samples.Sample) {
	if c.preceded && first.Time != c.entry {
		first = between(c.latest, first, c.entry)
	}
	c.start, c.latest = first.Time, first
}

func (c *curve) extend(to samples.Sample) {
	if to.Time != c.latest.Time {
		c.area += float64((c.latest.Value + to.Value) * distance(c.latest.Time, to.Time) / 2)
		c.latest = to
	}
}

func (c *curve) mean() float64 {
	if c.start == c.latest.Time {
		return c.latest.Value
	}
	return c.area / distance(c.start, c.latest.Time)
}

func distance(a, b int64) float64 { return math.Abs(float64(b - a)) }

// between returns the point at a time on the line through two samples.
func between(a, b samples.Sample, t int64) samples.Sample {
	if a.Time > b.Time {
		a, b = b, a
	}
	return samples.Sample{Time: t, Value: a.Value + float64(t-a.Time)*(b.Value-a.Value)/float64(b.Time-a.Time)}
}

func (c *curve) transfer(f Fields) {
	isFirst := !c.preceded
	f.Float(&c.area)
	f.Int(&c.latest.Time)
	f.Float(&c.latest.Value)
	f.Int(&c.entry)
	f.Int(&c.exit)
	f.Int(&c.start)
	f.Int(new(c.latest.Time))
	f.Flag(&isFirst)
	c.preceded = !isFirst
}
