package disklatency

import (
	"testing"
	"testing/synctest"
	"time"
)

const pollPeriod = 100 * time.Millisecond

func pass(m *Meter, d time.Duration) {
	for ; d > 0; d -= pollPeriod {
		time.Sleep(min(d, pollPeriod))
		m.Poll()
	}
}

func TestVerdict(t *testing.T) {
	for _, tt := range []struct {
		name          string
		writes, bytes int
		took, gap     time.Duration
		slow          bool
	}{
		{"two seconds a sync", 2, 0, 2 * time.Second, 0, true},
		{"300 ms a sync", 11, 0, 300 * time.Millisecond, 0, true},
		{"100 ms a sync", 100, 0, 100 * time.Millisecond, 0, false},
		{"one hiccup", 1, 0, 2 * time.Second, 0, false},
		{"frequent stalls", 2, 0, 2 * time.Second, 10 * time.Second, true},
		{"rare stalls", 5, 0, 2 * time.Second, time.Minute, false},
		{"large entries", 20, 32 << 20, time.Second, 0, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var m Meter
				for range tt.writes {
					pass(&m, tt.gap)
					m.begin(kindLog, tt.bytes)
					pass(&m, tt.took)
					m.end(kindLog)
				}
				if got := m.Report(); got.Slow != tt.slow || m.WorseThan(Report{}) != tt.slow {
					t.Errorf("%+v", got)
				}
				if m.WorseThan(Report{Longest: tt.took / 2}) {
					t.Error("half the time counts as clearly better")
				}
				pass(&m, ownSpan+pollPeriod)
				if m.Report().Slow != tt.slow || m.WorseThan(Report{}) {
					t.Error("a pause must keep the verdict, but is no time to act on it")
				}
				pass(&m, window)
				if m.Report() != (Report{}) {
					t.Errorf("much later: %+v", m.Report())
				}
			})
		})
	}
}

func TestFrozenProcessIsNoSlowDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Meter
		m.begin(kindLog, 0)
		time.Sleep(time.Minute)
		m.end(kindLog)
		if m.Poll() {
			t.Errorf("%+v", m.Report())
		}
	})
}
