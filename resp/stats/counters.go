package stats

import (
	"cmp"
	"maps"
	"math/bits"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/config"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Counters are the counters that INFO prints and CONFIG RESETSTAT clears.
type Counters struct {
	Connections, Rejected      atomic.Int64
	ProtocolErrors, QueryLimit atomic.Int64
	OutputLimit                atomic.Int64
	EvictedClients             atomic.Int64
	BytesIn, BytesOut          atomic.Int64
	Commands, Errors           atomic.Int64
	Reads, Writes              atomic.Int64 // of sockets
	ReplOut                    atomic.Int64 // the part of BytesOut sent to external replicas
	// These count full syncs, partial resyncs, and refused partial resyncs, which also count as full syncs.
	SyncFull, SyncPartial, SyncRefused atomic.Int64
	ImportedBase                       atomic.Int64 // what the backend had counted at the last reset

	// Keys reads the state machine's counters. They cannot be cleared, so Reset saves them in keysBase.
	Keys     func() KeyCounters
	tracking config.Live // latency-tracking

	// byCmd is copied under mu when a command is first called, so that counting needs no lock.
	byCmd atomic.Pointer[map[*command.Spec]*cmdStats]

	mu     sync.Mutex
	byCode map[string]int64
	// keysBase is under mu.
	keysBase KeyCounters
}

// cmdStats are one command's counters. A write's time runs from proposal to reply. A pipelined command gets an equal
// share of its batch's time.
type cmdStats struct {
	calls, failed, rejected atomic.Int64
	micros                  atomic.Int64
	latency                 Histogram
}

// errorCodesMax bounds errorstats: scripts can make up codes.
const errorCodesMax = 128

// NewCounters returns counters at zero. keys reads those of the state machine, and tracking is latency-tracking.
func NewCounters(keys func() KeyCounters, tracking config.Live) *Counters {
	s := &Counters{byCode: make(map[string]int64), Keys: keys, tracking: tracking}
	s.byCmd.Store(&map[*command.Spec]*cmdStats{})
	return s
}

// KeyCounters are the state machine's counters since the last reset.
func (s *Counters) KeyCounters() KeyCounters {
	s.mu.Lock()
	base := s.keysBase
	s.mu.Unlock()
	now := s.Keys()
	return KeyCounters{
		Hits: now.Hits - base.Hits, Misses: now.Misses - base.Misses,
		Expired: now.Expired - base.Expired, Evicted: now.Evicted - base.Evicted,
	}
}

func (s *Counters) of(spec *command.Spec) *cmdStats {
	if c := (*s.byCmd.Load())[spec]; c != nil {
		return c
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	all := maps.Clone(*s.byCmd.Load())
	c := all[spec]
	if c == nil {
		c = &cmdStats{}
		all[spec] = c
		s.byCmd.Store(&all)
	}
	return c
}

// RecordCall counts an executed call. code is its error code, or "" if it succeeded.
func (s *Counters) RecordCall(spec *command.Spec, took time.Duration, code string) {
	c := s.of(spec)
	s.Commands.Add(1)
	c.calls.Add(1)
	c.micros.Add(took.Microseconds())
	if s.tracking.Bool() {
		c.latency.Record(took)
	}
	if code != "" {
		c.failed.Add(1)
		if code != wire.CodeRepeated {
			s.countErrors(code, 1)
		}
	}
}

// RecordRejected counts a call that was rejected before execution.
func (s *Counters) RecordRejected(spec *command.Spec, code string) {
	if spec != nil {
		s.of(spec).rejected.Add(1)
	}
	s.countErrors(code, 1)
}

func (s *Counters) countErrors(code string, n int64) {
	s.Errors.Add(n)
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, known := s.byCode[code]; known || len(s.byCode) < errorCodesMax {
		s.byCode[code] += n
	}
}

// Reset clears what CONFIG RESETSTAT clears.
func (s *Counters) Reset() {
	for _, c := range []*atomic.Int64{&s.Connections, &s.Rejected, &s.ProtocolErrors, &s.QueryLimit, &s.OutputLimit, &s.EvictedClients,
		&s.BytesIn, &s.BytesOut, &s.ReplOut, &s.SyncFull, &s.SyncPartial, &s.SyncRefused, &s.Reads, &s.Writes, &s.Commands, &s.Errors} {
		c.Store(0)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.keysBase = s.Keys()
	s.byCmd.Store(&map[*command.Spec]*cmdStats{})
	clear(s.byCode)
}

// CommandLine is one line of INFO commandstats.
type CommandLine struct {
	Spec                            *command.Spec
	Name                            string
	Calls, Micros, Failed, Rejected int64
	Latency                         *Histogram
}

// CommandLines returns the counters of each command that was called, sorted by name.
func (s *Counters) CommandLines() []CommandLine {
	byCmd := *s.byCmd.Load()
	out := make([]CommandLine, 0, len(byCmd))
	for spec, c := range byCmd {
		out = append(out, CommandLine{spec, spec.Name, c.calls.Load(), c.micros.Load(), c.failed.Load(), c.rejected.Load(), &c.latency})
	}
	slices.SortFunc(out, func(a, b CommandLine) int { return cmp.Compare(a.Name, b.Name) })
	return out
}

// ErrorCounts returns a copy of the number of error replies by code.
func (s *Counters) ErrorCounts() map[string]int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.byCode)
}

// KeyCounters are INFO's keyspace_hits, keyspace_misses, expired_keys and evicted_keys.
type KeyCounters struct{ Hits, Misses, Expired, Evicted uint64 }

// RecordScriptCall counts calls by scripts. They have no duration, because the state machine has no clock.
func (s *Counters) RecordScriptCall(c *wire.ScriptCall) {
	if c.Spec != nil {
		of := s.of(c.Spec)
		if c.Rejected {
			of.rejected.Add(c.Calls)
		} else {
			s.Commands.Add(c.Calls)
			of.calls.Add(c.Calls)
		}
		if c.Code != "" && !c.Rejected {
			of.failed.Add(c.Calls)
		}
	}
	if c.Code != "" {
		s.countErrors(c.Code, c.Calls)
	}
}

// Histogram counts durations in buckets whose width is at most 1/32 of their value: 32 for each doubling, from 1 us
// (shorter ones share the first bucket) to 64 s (longer ones share the last). The zero value is empty; all methods may
// be called from any goroutine.
type Histogram struct {
	Counts [Buckets]atomic.Int64
}

const (
	histFirstBit = 10 // 2^10 ns, about a microsecond
	histLastBit  = 35 // up to 2^36 ns, about 69 s
	histSubBits  = 5
	histSubs     = 1 << histSubBits
	Buckets      = 1 + (histLastBit-histFirstBit+1)*histSubs
)

// Record counts one duration.
func (h *Histogram) Record(d time.Duration) { h.Counts[histBucket(d)].Add(1) }

func histBucket(d time.Duration) int {
	v := uint64(max(d, 0))
	bit := bits.Len64(v) - 1
	switch {
	case bit < histFirstBit:
		return 0
	case bit > histLastBit:
		return Buckets - 1
	}
	return 1 + (bit-histFirstBit)*histSubs + int(v>>(bit-histSubBits))&(histSubs-1)
}

// bucketBound returns the upper bound of a bucket.
func bucketBound(bucket int) time.Duration {
	if bucket == 0 {
		return 1<<histFirstBit - 1
	}
	bit, sub := histFirstBit+(bucket-1)/histSubs, (bucket-1)%histSubs
	return time.Duration(histSubs+sub+1)<<(bit-histSubBits) - 1
}

// Each calls f with the upper bound and count of every non-empty bucket, in ascending order.
func (h *Histogram) Each(f func(upper time.Duration, n int64)) {
	for i := range h.Counts {
		if n := h.Counts[i].Load(); n > 0 {
			f(bucketBound(i), n)
		}
	}
}

// Percentiles returns the given percentiles, rounded up to bucket bounds, or nil if the histogram is empty.
func (h *Histogram) Percentiles(percentages []float64) []time.Duration {
	type bucket struct {
		upper time.Duration
		upTo  int64
	}
	var buckets []bucket
	total := int64(0)
	h.Each(func(upper time.Duration, n int64) {
		total += n
		buckets = append(buckets, bucket{upper, total})
	})
	if total == 0 {
		return nil
	}
	out := make([]time.Duration, len(percentages))
	for i, p := range percentages {
		at := sort.Search(len(buckets)-1, func(j int) bool { return float64(buckets[j].upTo) >= p/100*float64(total) })
		out[i] = buckets[at].upper
	}
	return out
}

// histogramSteps is the number of buckets of LATENCY HISTOGRAM. They double from about a microsecond to about a second,
// and the last also counts anything slower.
const histogramSteps = 21

// histogramStep returns a bucket's bound and the label that Redis gives it. Bounds are powers of two in nanoseconds,
// and labels carry the rounding of Redis's two-digit histogram.
func histogramStep(i int) (bound time.Duration, micros int64) {
	ns := int64(1024) << i
	return time.Duration(ns), (ns + ns/128) / 1000
}

// histogramLine says that UpTo calls took at most Micros microseconds.
type histogramLine struct{ Micros, UpTo int64 }

// histogramLines returns the cumulative counts that LATENCY HISTOGRAM shows.
func histogramLines(h *Histogram) (lines []histogramLine) {
	var counts [histogramSteps]int64
	h.Each(func(upper time.Duration, n int64) {
		i := 0
		for bound, _ := histogramStep(i); upper > bound && i < histogramSteps-1; bound, _ = histogramStep(i) {
			i++
		}
		counts[i] += n
	})
	total := int64(0)
	for i, n := range counts {
		if total += n; n > 0 {
			_, micros := histogramStep(i)
			lines = append(lines, histogramLine{micros, total})
		}
	}
	return lines
}
