package storage

import (
	"sync/atomic"
	"time"
)

// TimingBounds is the number of buckets in a latency histogram. Their bounds double from 65 µs to 4.3 s.
const (
	TimingBounds   = 17
	timingFirstBit = 16
)

// TimingBound returns the upper bound of bucket i.
func TimingBound(i int) time.Duration { return 1 << (timingFirstBit + i) }

// Timing is the latency histogram of one kind of disk write, including its syncs, since Open.
type Timing struct {
	Op      string
	Count   int64
	Seconds float64
	// UpTo[i] counts the writes that took at most TimingBound(i).
	UpTo [TimingBounds]int64
}

// timing is a lock-free histogram.
type timing struct {
	count, nanos atomic.Int64
	buckets      [TimingBounds]atomic.Int64 // not cumulative
}

func (t *timing) add(nanos int64) {
	t.count.Add(1)
	t.nanos.Add(nanos)
	for i := range t.buckets {
		if nanos <= int64(TimingBound(i)) {
			t.buckets[i].Add(1)
			return
		}
	}
}

// Timings returns a histogram for every kind of write that has occurred.
func (d *Dir) Timings() []Timing {
	var out []Timing
	for o := range d.guard.timings {
		t := &d.guard.timings[o]
		v := Timing{Op: opNames[o], Count: t.count.Load(), Seconds: float64(t.nanos.Load()) / float64(time.Second)}
		if v.Count == 0 {
			continue
		}
		sum := int64(0)
		for i := range t.buckets {
			sum += t.buckets[i].Load()
			v.UpTo[i] = sum
		}
		out = append(out, v)
	}
	return out
}
