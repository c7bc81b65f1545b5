package info

import (
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/splitargs"
	"github.com/redoubtdb/redoubt/resp/stats"
)

// Dashboard describes a node's workload for the web console and redoubt top.
type Dashboard struct {
	OpsPerSecond float64 `json:"ops_per_s"`
	InPerSecond  float64 `json:"in_bytes_per_s"`
	OutPerSecond float64 `json:"out_bytes_per_s"`
	Clients      int     `json:"clients"`
	Blocked      int     `json:"blocked"`
	Keys         int     `json:"keys"`
	Expiring     int     `json:"expiring"`
	Memory       int64   `json:"memory_bytes"`
	MaxMemory    int64   `json:"maxmemory_bytes"`
	Resident     int64   `json:"resident_bytes"`
	// MasterName is the name that Sentinel clients ask for. TLS is set if there is no plaintext port.
	MasterName string `json:"master_name"`
	TLS        bool   `json:"tls"`
	// Recent has one sample every RecentSeconds, oldest first.
	RecentSeconds int        `json:"recent_s"`
	Recent        []Sample   `json:"recent"`
	Slow          []SlowCall `json:"slow"` // newest first
}

// Sample covers one interval. Latencies are in microseconds, exclude blocking commands, and are 0 without calls.
type Sample struct {
	Ops int64 `json:"ops"` // per second
	P50 int64 `json:"p50_us"`
	P99 int64 `json:"p99_us"`
	// Hits, Misses and Evicted are totals for the interval.
	Hits    uint64 `json:"hits,omitempty"`
	Misses  uint64 `json:"misses,omitempty"`
	Evicted uint64 `json:"evicted,omitempty"`
}

// SlowCall is an entry of the slow log.
type SlowCall struct {
	AtMillis   int64    `json:"at_ms"`
	Micros     int64    `json:"us"`
	Args       []string `json:"args"` // see splitargs.Readable
	MoreArgs   bool     `json:"more_args,omitempty"`
	Client     string   `json:"client"`
	ClientName string   `json:"client_name,omitempty"`
}

const (
	// HistoryPeriod is the interval at which History.Sample must be called.
	HistoryPeriod = 5 * time.Second
	recentMax     = 60 // samples, which cover five minutes
	slowShown     = 16 // slow log entries, each cut to slowShownArg arguments
	slowShownArg  = 8
)

// History holds the newest samples.
type History struct {
	mu       sync.Mutex
	samples  []Sample // oldest first
	commands int64    // the counters at the previous sample
	keys     stats.KeyCounters
	counts   [stats.Buckets]int64
}

// Sample adds a sample of what was counted since the previous one.
func (r *History) Sample(st *stats.Counters) {
	var counts [stats.Buckets]int64
	for _, c := range st.CommandLines() {
		if c.Spec.Is(command.Blocking) || c.Spec.Name == "redoubt|status" { // REDOUBT STATUS waits for dead nodes.
			continue
		}
		for i := range counts {
			counts[i] += c.Latency.Counts[i].Load()
		}
	}
	commands, keys := st.Commands.Load(), st.Keys()
	r.mu.Lock()
	defer r.mu.Unlock()
	var fresh stats.Histogram // Deltas are clamped, because CONFIG RESETSTAT clears the counters.
	for i := range counts {
		fresh.Counts[i].Store(max(counts[i]-r.counts[i], 0))
	}
	m := Sample{Ops: max(commands-r.commands, 0) / int64(HistoryPeriod/time.Second)}
	if p := fresh.Percentiles([]float64{50, 99}); p != nil {
		m.P50, m.P99 = p[0].Microseconds(), p[1].Microseconds()
	}
	m.Hits, m.Misses, m.Evicted = keys.Hits-r.keys.Hits, keys.Misses-r.keys.Misses, keys.Evicted-r.keys.Evicted
	r.commands, r.keys, r.counts = commands, keys, counts
	if len(r.samples) == recentMax {
		r.samples = append(r.samples[:0], r.samples[1:]...)
	}
	r.samples = append(r.samples, m)
}

// Samples returns the samples, oldest first.
func (r *History) Samples() []Sample {
	r.mu.Lock()
	defer r.mu.Unlock()
	return append([]Sample{}, r.samples...)
}

// SlowCalls abbreviates the newest entries of the slow log.
func SlowCalls(log *stats.CommandLog) []SlowCall {
	calls := []SlowCall{}
	for _, e := range log.Get(slowShown) {
		call := SlowCall{
			AtMillis: e.At.UnixMilli(), Micros: e.Value, MoreArgs: len(e.Args) > slowShownArg,
			Client: e.Client, ClientName: e.Name[:min(len(e.Name), stats.LogArgBytesMax)],
		}
		for _, a := range e.Args[:min(len(e.Args), slowShownArg)] {
			call.Args = append(call.Args, splitargs.Readable(a))
		}
		calls = append(calls, call)
	}
	return calls
}
