package info

import (
	"errors"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/process/sysinfo"
	"github.com/redoubtdb/redoubt/resp/stats"
)

func TestCommandLatencyBuckets(t *testing.T) {
	var h stats.Histogram
	for _, d := range []time.Duration{50 * time.Microsecond, 100 * time.Microsecond, 10 * time.Second} {
		h.Record(d)
	}
	var c CommandStats
	c.setLatency(&h)
	if c.Timed != 3 || c.Latency[0] != 1 || c.Latency[1] != 2 || c.Latency[LatencyBounds-1] != 2 {
		t.Errorf("%+v", c)
	}
}

// Each sample counts only its own interval, also across CONFIG RESETSTAT, and its latencies exclude blocking commands.
func TestDashboardSamples(t *testing.T) {
	get, blpop := &command.Spec{Name: "get"}, &command.Spec{Name: "blpop", Flags: command.Blocking}
	st := stats.NewCounters(func() stats.KeyCounters { return stats.KeyCounters{} }, config.New().Live("latency-tracking"))
	calls := func(n int, took time.Duration) {
		for range n {
			st.RecordCall(get, took, "")
		}
	}
	var r History
	st.Keys = func() stats.KeyCounters { return stats.KeyCounters{Hits: 7} }
	calls(90, time.Millisecond)
	calls(10, 40*time.Millisecond)
	r.Sample(st)
	st.RecordCall(blpop, time.Minute, "")
	calls(49, 2*time.Millisecond)
	r.Sample(st)
	r.Sample(st)
	if r.samples[0].Hits != 7 || r.samples[1].Hits != 0 {
		t.Errorf("hits are not counted once: %v", r.samples)
	}
	st.Reset()
	calls(5, time.Millisecond)
	r.Sample(st)
	near := func(us, want int64) bool { return us >= want && us <= want+want/16 }
	m := r.samples
	if len(m) != 4 || m[0].Ops != 20 || !near(m[0].P50, 1000) || !near(m[0].P99, 40000) || m[1].Ops != 10 || !near(m[1].P99, 2000) ||
		m[2].Commands != 0 || m[2].P99 != 0 || m[3].Commands != 5 {
		t.Errorf("%+v", m)
	}
	for range 2 * recentMax {
		r.Sample(st)
	}
	if len(r.samples) != recentMax {
		t.Errorf("%d moments are kept", len(r.samples))
	}
}

func TestFieldIsOneLine(t *testing.T) {
	long := strings.Repeat("x", 200)
	for value, want := range map[any]string{
		-1: "-1", int64(math.MinInt64): "-9223372036854775808", uint64(math.MaxUint64): "18446744073709551615",
		uint32(7): "7", 0.5: "0.5", time.Second: "1s", "": "", "\r\na:1\n\n": "  a:1  ", long + "\r": long + " ",
		errors.New("a\nb"): "a b",
	} {
		var text Text
		text.Field("na\r\nme", value)
		if got := text.String(); got != "na  me:"+want+"\r\n" {
			t.Errorf("%#v: %q", value, got)
		}
	}
}

func TestHumanBytes(t *testing.T) {
	for n, want := range map[int64]string{0: "0B", 1023: "1023B", 1024: "1.00K", 990520: "967.30K", 25276514304: "23.54G", 1 << 60: "1.00E"} {
		if got := humanBytes(n); got != want {
			t.Errorf("%d: %s, want %s", n, got, want)
		}
	}
}

func TestHeapStats(t *testing.T) {
	h := new(Sampler).SampleMemory(Dataset{}).heap
	if h.used <= 0 || h.active < h.used || h.resident < h.active || h.peak < h.used {
		t.Errorf("%+v", h)
	}
	if rss, total := sysinfo.ProcessRSS(), sysinfo.TotalMemory(); rss < h.resident/2 || total < rss {
		t.Errorf("resident %d of %d", rss, total)
	}
}

// One bad second shows in its interval, and ticks that are late or missing lose nothing.
func TestHistoryCountsEverySecond(t *testing.T) {
	st := stats.NewCounters(func() stats.KeyCounters { return stats.KeyCounters{} }, config.New().Live("latency-tracking"))
	var r History
	tick := func(atMillis int64, calls int, took time.Duration) {
		for range calls {
			st.RecordCall(getSpec, took, "")
		}
		r.Tick(st, time.UnixMilli(atMillis))
	}
	tick(0, 0, 0)
	tick(1000, 40_000, time.Millisecond)
	tick(2000, 50, time.Second)
	tick(5000, 0, 0)
	tick(6000, 1000, time.Millisecond)
	tick(6500, 1, time.Second)
	tick(7000, 999, time.Millisecond)
	tick(25_000, 0, 0)
	m := r.Samples()[1:]
	if len(m) != 2 || m[0].Commands != 40_050 || m[0].PeakOps != 40_000 || m[0].P99 < 1e6 ||
		m[1].Ops != 100 || m[1].Millis != 20_000 || m[1].P99 > 2000 || m[1].Max < 1e6 {
		t.Errorf("%+v", m)
	}
}

var getSpec = &command.Spec{Name: "get"}
