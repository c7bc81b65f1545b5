package history

import (
	"encoding/json"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/resp/info"
)

// window is a span of time that is kept as one point for each step.
type window struct{ span, step time.Duration }

var windows = [...]window{
	{15 * time.Minute, period}, {3 * time.Hour, time.Minute}, {24 * time.Hour, 10 * time.Minute}, {7 * 24 * time.Hour, time.Hour},
}

// point has the members that answered during one step.
type point struct {
	At    int64             `json:"at_s"` // when the step began
	Nodes map[string]sample `json:"nodes"`
}

// sample holds one member's statistics for one step. Rates are means per second. The other fields hold the worst value
// seen, so that a spike still shows in a long window.
type sample struct {
	Count    int     `json:"n"` // number of merged observations
	Ops      float32 `json:"ops,omitempty"`
	Hits     float32 `json:"hits,omitempty"`
	Misses   float32 `json:"misses,omitempty"`
	Evicted  float32 `json:"evicted,omitempty"`
	P50      int64   `json:"p50_us,omitempty"`
	P99      int64   `json:"p99_us,omitempty"`
	Clients  int     `json:"clients,omitempty"`
	Resident int64   `json:"resident_bytes,omitempty"`
	Lag      uint64  `json:"lag,omitempty"`
	DiskFree uint64  `json:"disk_free_bytes,omitempty"`
}

// sampleOf returns false if the member has reported no statistics.
func sampleOf(m cluster.MemberStatus) (sample, bool) {
	var d info.Dashboard
	if json.Unmarshal(m.Dashboard, &d) != nil || len(d.Recent) == 0 || d.RecentSeconds <= 0 {
		return sample{}, false
	}
	last, seconds := d.Recent[len(d.Recent)-1], float32(d.RecentSeconds)
	return sample{
		Count: 1, Ops: float32(last.Ops), P50: last.P50, P99: last.P99,
		Hits: float32(last.Hits) / seconds, Misses: float32(last.Misses) / seconds, Evicted: float32(last.Evicted) / seconds,
		Clients: d.Clients, Resident: d.Resident, Lag: m.Lag, DiskFree: m.DiskFreeBytes,
	}, true
}

// merge adds one observation.
func (s sample) merge(o sample) sample {
	if s.Count == 0 {
		return o
	}
	mean := func(old, next float32) float32 { return old + (next-old)/float32(s.Count+1) }
	return sample{
		Count: s.Count + 1, Ops: mean(s.Ops, o.Ops), P50: max(s.P50, o.P50), P99: max(s.P99, o.P99),
		Hits: mean(s.Hits, o.Hits), Misses: mean(s.Misses, o.Misses), Evicted: mean(s.Evicted, o.Evicted),
		Clients: max(s.Clients, o.Clients), Resident: max(s.Resident, o.Resident), Lag: max(s.Lag, o.Lag),
		DiskFree: min(s.DiskFree, o.DiskFree),
	}
}

func (w window) add(points []point, now time.Time, samples map[string]sample) []point {
	at := now.Truncate(w.step).Unix()
	for len(points) > 0 && points[len(points)-1].At > at { // the clock was set back
		points = points[:len(points)-1]
	}
	if len(points) == 0 || points[len(points)-1].At < at {
		points = append(points, point{at, make(map[string]sample, len(samples))})
	}
	nodes := points[len(points)-1].Nodes
	for id, s := range samples {
		nodes[id] = nodes[id].merge(s)
	}
	return newest(points, int(w.span/w.step))
}
