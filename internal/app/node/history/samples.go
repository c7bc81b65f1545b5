package history

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/resp/info"
)

// window is a span of time that is kept as one point for each step.
type window struct{ span, step time.Duration }

var windows = [...]window{
	{15 * time.Minute, period}, {3 * time.Hour, time.Minute}, {24 * time.Hour, 10 * time.Minute}, {7 * 24 * time.Hour, time.Hour},
}

// point has the members that ran during one step.
type point struct {
	At    int64             `json:"at_s"` // when the step began
	Nodes map[string]sample `json:"nodes"`
}

// sample holds one member's statistics for one step. Rates are means per second, over the Count periods of the step in
// which the member ran. The other fields hold the worst value seen, so that a spike still shows in a long window.
type sample struct {
	Count   int     `json:"n"`
	Ops     float32 `json:"ops,omitempty"`
	Hits    float32 `json:"hits,omitempty"`
	Misses  float32 `json:"misses,omitempty"`
	Evicted float32 `json:"evicted,omitempty"`
	PeakOps int64   `json:"peak_ops,omitempty"`
	P50     int64   `json:"p50_us,omitempty"`
	P99     int64   `json:"p99_us,omitempty"`
	Max     int64   `json:"max_us,omitempty"`
	// The rest is known only for the moments at which the member answered, and is 0 otherwise.
	Clients  int    `json:"clients,omitempty"`
	Data     int64  `json:"data_bytes,omitempty"`
	Resident int64  `json:"resident_bytes,omitempty"`
	Lag      uint64 `json:"lag,omitempty"`
	DiskFree uint64 `json:"disk_free_bytes,omitempty"`
}

// cursor says up to where a member's intervals have been recorded.
type cursor struct {
	Started int64 `json:"started_ms"` // identifies the process
	End     int64 `json:"end_ms"`     // an info.Sample.EndMillis
}

// addMember records each interval of a member once, at the time at which it passed. A member reports its last five
// minutes, so a poll that was missed, or a restart of this node, leaves no hole. It reports whether there were
// commands.
func (r *record) addMember(now time.Time, m cluster.MemberStatus) (active bool) {
	var d info.Dashboard
	if json.Unmarshal(m.Dashboard, &d) != nil || len(d.Recent) == 0 {
		return false
	}
	last := d.Recent[len(d.Recent)-1]
	seen, known := r.Cursors[m.ID]
	var recorded time.Time // Records of older builds have no cursors.
	if !known {
		recorded = r.recordedUntil(m.ID)
	}
	for _, in := range d.Recent {
		end := now.Add(-time.Duration(max(0, d.ElapsedMillis-in.EndMillis)) * time.Millisecond)
		if seen.Started == m.StartedMillis && in.EndMillis <= seen.End || end.Before(recorded) {
			continue
		}
		var gauges sample
		if in == last {
			gauges = sample{Clients: d.Clients, Data: d.Memory, Resident: d.Resident, Lag: m.Lag, DiskFree: m.DiskFreeBytes}
		}
		r.addInterval(end, m.ID, in, gauges)
		active = active || in.Commands > 0
	}
	if r.Cursors == nil {
		r.Cursors = map[string]cursor{}
	}
	r.Cursors[m.ID] = cursor{m.StartedMillis, last.EndMillis}
	return active
}

// addInterval spreads an interval over the periods that it took, which are several if the process was frozen.
func (r *record) addInterval(end time.Time, id string, in info.Sample, s sample) {
	length := time.Duration(in.Millis) * time.Millisecond
	periods := max(1, min(length, windows[0].span).Round(period)/period)
	seconds := float32((periods * period).Seconds())
	s.Ops, s.Hits = float32(in.Commands)/seconds, float32(in.Hits)/seconds
	s.Misses, s.Evicted = float32(in.Misses)/seconds, float32(in.Evicted)/seconds
	s.PeakOps, s.P50, s.P99, s.Max = in.PeakOps, in.P50, in.P99, in.Max
	for i := range periods {
		at := end.Add(-min(length, period)/2 - i*period)
		s.Count = 1
		if r.has(at, id) { // Two short intervals around a restart share a period, and add up.
			s.Count = 0
		}
		for j, w := range windows {
			r.Points[j] = w.add(r.Points[j], at, id, s)
		}
	}
}

// has reports whether a member has a sample in the period around a time.
func (r *record) has(at time.Time, id string) bool {
	i, found := windows[0].find(r.Points[0], at)
	return found && r.Points[0][i].Nodes[id].Count > 0
}

// recordedUntil returns the end of the last period that has a sample of a member.
func (r *record) recordedUntil(id string) time.Time {
	for _, p := range slices.Backward(r.Points[0]) {
		if p.Nodes[id].Count > 0 {
			return time.Unix(p.At, 0).Add(period)
		}
	}
	return time.Time{}
}

// merge adds the rates of one period.
func (s sample) merge(o sample) sample {
	n := max(1, s.Count+o.Count)
	mean := func(old, more float32) float32 { return (old*float32(s.Count) + more) / float32(n) }
	return sample{
		Count: n, Ops: mean(s.Ops, o.Ops), Hits: mean(s.Hits, o.Hits), Misses: mean(s.Misses, o.Misses),
		Evicted: mean(s.Evicted, o.Evicted), PeakOps: max(s.PeakOps, o.PeakOps),
		P50: max(s.P50, o.P50), P99: max(s.P99, o.P99), Max: max(s.Max, o.Max),
		Clients: max(s.Clients, o.Clients), Resident: max(s.Resident, o.Resident), Lag: max(s.Lag, o.Lag),
		Data: max(s.Data, o.Data), DiskFree: min(cmp.Or(s.DiskFree, o.DiskFree), cmp.Or(o.DiskFree, s.DiskFree)),
	}
}

func (w window) find(points []point, at time.Time) (i int, found bool) {
	return slices.BinarySearchFunc(points, at.Truncate(w.step).Unix(), func(p point, at int64) int {
		return cmp.Compare(p.At, at)
	})
}

func (w window) add(points []point, at time.Time, id string, s sample) []point {
	i, found := w.find(points, at)
	if !found {
		points = slices.Insert(points, i, point{at.Truncate(w.step).Unix(), map[string]sample{}})
	}
	points[i].Nodes[id] = points[i].Nodes[id].merge(s)
	return newest(points, int(w.span/w.step))
}

// until drops the points after now, which exist if the clock was set back.
func (w window) until(points []point, now time.Time) []point {
	i, _ := w.find(points, now.Add(w.step))
	return points[:i]
}
