package info

import (
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/measure/writetime"
	"github.com/redoubtdb/redoubt/resp/stats"
)

// Sample covers one interval. Latencies are in microseconds, exclude blocking commands, and are 0 without calls.
type Sample struct {
	Ops int64 `json:"ops"` // per second
	// P50 and P99 are those of the interval's worst second, and Max is its slowest call.
	P50 int64 `json:"p50_us"`
	P99 int64 `json:"p99_us"`
	Max int64 `json:"max_us,omitempty"`
	// PeakOps is the rate of the busiest second.
	PeakOps int64 `json:"peak_ops,omitempty"`
	// Commands, Hits, Misses and Evicted are totals for the interval.
	Commands int64  `json:"commands,omitempty"`
	Hits     uint64 `json:"hits,omitempty"`
	Misses   uint64 `json:"misses,omitempty"`
	Evicted  uint64 `json:"evicted,omitempty"`
	// The interval took Millis and ended EndMillis after the process's first sample began. Each interval begins where
	// the previous one ended.
	Millis    int64 `json:"ms,omitempty"`
	EndMillis int64 `json:"end_ms,omitempty"`
	// WriteTime has the means of the writes that this node has submitted.
	WriteTime writetime.Phases `json:"write_time,omitzero"`
}

const (
	// HistoryPeriod is the usual length of a Sample.
	HistoryPeriod = 5 * time.Second
	recentMax     = 60 // samples, which cover five minutes
)

// History holds the newest samples.
type History struct {
	// Writes may be set before the first use.
	Writes func() *writetime.Tracker

	mu      sync.Mutex
	samples []Sample // oldest first
	open    Sample   // the running interval, up to countedAt

	began, countedAt time.Time
	commands         int64 // the counters at countedAt
	keys             stats.KeyCounters
	counts           [stats.Buckets]int64
	writeSums        writetime.Phases // at the start of the running interval
}

// Tick must be called at least once a second. It goes by the clock, so late and missed calls lose no counts. Intervals
// end at multiples of HistoryPeriod, and the first call ends one at once.
func (r *History) Tick(st *stats.Counters, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	passed := func(d time.Duration) bool { return !now.Truncate(d).Equal(r.countedAt.Truncate(d)) }
	switch {
	case passed(HistoryPeriod):
		r.endInterval(st, now)
	case passed(time.Second):
		r.count(st, now)
	}
}

// Sample ends the running interval now.
func (r *History) Sample(st *stats.Counters) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.endInterval(st, time.Now())
}

func (r *History) endInterval(st *stats.Counters, now time.Time) {
	r.count(st, now)
	m, from := r.open, int64(0)
	if n := len(r.samples); n > 0 {
		from = r.samples[n-1].EndMillis
	}
	m.EndMillis = max(now.Sub(r.began).Milliseconds(), from+1)
	m.Millis = m.EndMillis - from
	m.Ops = m.Commands * 1000 / max(m.Millis, HistoryPeriod.Milliseconds())
	if r.Writes != nil {
		sums := r.Writes().Sums()
		m.WriteTime = sums.MeanSince(r.writeSums)
		r.writeSums = sums
	}
	if len(r.samples) == recentMax {
		r.samples = append(r.samples[:0], r.samples[1:]...)
	}
	r.samples, r.open = append(r.samples, m), Sample{}
}

// count adds to the running interval what has happened since the last call, which is usually a second.
func (r *History) count(st *stats.Counters, now time.Time) {
	if r.began.IsZero() {
		r.began, r.countedAt = now, now
	}
	m, commands, keys := &r.open, st.Commands.Load(), st.Keys()
	fresh := increase(r.commands, commands)
	m.Commands += fresh
	m.PeakOps = max(m.PeakOps, fresh*1000/max(now.Sub(r.countedAt).Milliseconds(), 1000))
	r.countLatencies(st, commands < r.commands)
	m.Hits += increase(r.keys.Hits, keys.Hits)
	m.Misses += increase(r.keys.Misses, keys.Misses)
	m.Evicted += increase(r.keys.Evicted, keys.Evicted)
	r.countedAt, r.commands, r.keys = now, commands, keys
}

func (r *History) countLatencies(st *stats.Counters, reset bool) {
	var counts [stats.Buckets]int64
	for _, c := range st.CommandLines() {
		if c.Spec.Is(command.Blocking) || c.Spec.Name == "redoubt|status" { // REDOUBT STATUS waits for dead nodes.
			continue
		}
		for i := range counts {
			counts[i] += c.Latency.Counts[i].Load()
		}
	}
	if reset {
		clear(r.counts[:])
	}
	var fresh stats.Histogram
	for i := range counts {
		fresh.Counts[i].Store(increase(r.counts[i], counts[i]))
	}
	r.counts = counts
	if m, p := &r.open, fresh.Percentiles([]float64{50, 99, 100}); p != nil {
		m.P50, m.P99 = max(m.P50, p[0].Microseconds()), max(m.P99, p[1].Microseconds())
		m.Max = max(m.Max, p[2].Microseconds())
	}
}

// increase returns by how much a counter has grown. One that has fallen was cleared by CONFIG RESETSTAT.
func increase[T int64 | uint64](was, is T) T {
	if is < was {
		return is
	}
	return is - was
}

// Samples returns the samples, oldest first.
func (r *History) Samples() []Sample {
	r.mu.Lock()
	defer r.mu.Unlock()
	return append([]Sample{}, r.samples...)
}

// ElapsedMillis returns the present on the scale of Sample.EndMillis. There must be a sample.
func (r *History) ElapsedMillis() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Since(r.began).Milliseconds()
}
