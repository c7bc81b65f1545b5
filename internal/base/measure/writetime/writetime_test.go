package writetime

import (
	"testing"
	"time"
)

func TestEachDelayHasItsPhase(t *testing.T) {
	const us = time.Microsecond
	var tracker Tracker
	index := uint64(entriesMax - 3)
	for _, c := range []struct {
		name                               string
		sync, earlier, execution, inFlight time.Duration
		want                               Phases
	}{
		{"slow disk", 9000, 0, 10, 9020, Phases{2, 50, 9000, 10, 10}},
		{"slow followers", 200, 500, 10, 9210, Phases{2, 50, 200, 9000, 10}},
		{"slow script", 200, 0, 9000, 9300, Phases{2, 50, 200, 100, 9000}},
		{"behind half of a slow script", 200, 9000, 10, 4710, Phases{2, 4550, 200, 0, 10}},
		{"clock set back", 200, 0, 10, -5, Phases{2, 50, 0, 0, 0}},
	} {
		index += 2
		before := tracker.Sums()
		sent := Departure{Writes: 2, Queued: 100 * us, Stalled: tracker.Stalled()}
		tracker.Synced(index, c.sync*us)
		tracker.Applied(index-1, index-1, c.earlier*us)
		tracker.Applied(index, index, c.execution*us)
		tracker.Completed(index, sent, c.inFlight*us)
		if got := tracker.Sums().MeanSince(before); got != c.want {
			t.Errorf("%s: %+v, want %+v", c.name, got, c.want)
		}
	}
}
