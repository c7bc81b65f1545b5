package wire

import (
	"slices"
	"testing"
	"time"
)

func TestExecutionTimes(t *testing.T) {
	var w *Writer
	var now time.Duration
	call := func(took time.Duration, replyBytes int) {
		w.BeginCall()
		now += took
		w.Bulk(make([]byte, replyBytes))
		w.EndCall()
	}
	const wait = time.Hour
	for name, c := range map[string]struct {
		run      func()
		want     []time.Duration
		readings int
	}{
		"apart":   {func() { call(1, 1); now += wait; call(9, 1) }, []time.Duration{1, 9}, 4},
		"refused": {func() { call(1, 1); now += wait; w.EndCall() }, []time.Duration{1, 0}, 2},
		"blocked": {func() { w.BeginCall(); now += wait; call(2, 1) }, []time.Duration{2}, 3},
		"charged": {func() { w.Stopwatch.Skip(); w.Stopwatch.Charge(4); call(wait, 1) }, []time.Duration{4}, 0},
		"paused": {
			func() { w.BeginCall(); now += wait + 3; w.Stopwatch.Exclude(wait); w.EndCall() }, []time.Duration{3}, 2,
		},
		"group": {
			func() {
				w.Stopwatch.Group(2)
				now += wait
				call(1, 1)
				call(3, 1)
				now += wait
				call(7, 1)
			},
			[]time.Duration{2, 2, 7}, 4,
		},
		"large reply in a group": {
			func() { w.Stopwatch.Group(3); call(1, 1); call(99, 1<<16); call(1, 1) }, []time.Duration{0, 100, 1}, 4,
		},
		"abandoned group": {
			func() { w.Stopwatch.Group(3); call(1, 1); w.TakeCalls(nil); now += wait; call(5, 1) },
			[]time.Duration{5}, 3,
		},
		"postponed": {func() {
			for range 2 {
				call(1, 1)
				call(2, 0)
				w.Deferred()
			}
			w.FillDeferred(func(i int) { call(time.Duration(10+10*i), 1) })
		}, []time.Duration{1, 12, 1, 22}, 12},
	} {
		readings := 0
		w = NewWriter()
		w.Stopwatch.Clock = func() time.Duration { readings++; return now }
		c.run()
		var got []time.Duration
		for _, result := range w.TakeCalls(nil) {
			got = append(got, result.Execution)
		}
		if !slices.Equal(got[:len(c.want)], c.want) || readings != c.readings {
			t.Errorf("%s: %v in %d readings, want %v in %d", name, got, readings, c.want, c.readings)
		}
	}
}
