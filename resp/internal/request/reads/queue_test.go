package reads

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestQueueBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q Queue[int]
		for _, step := range []struct {
			name                     string
			after                    time.Duration
			finished, arrived, batch int
			gathering                bool
		}{
			{name: "a lone read starts at once", arrived: 1, batch: 1},
			{name: "later reads wait for the next confirmation", arrived: 2},
			{name: "they share it", finished: 1, batch: 2},
			{name: "more may be arriving", finished: 1, arrived: 2, gathering: true},
			{name: "an empty poll ends the gathering", batch: 2},
			{name: "a late confirmation is overlapped", after: 2 * confirmOverlapAfter, arrived: 1, gathering: true},
			{name: "steady arrivals cannot put it off", after: gatherMax, arrived: 1, batch: 2},
			{name: "nothing is left", finished: 2},
		} {
			time.Sleep(step.after)
			q.running -= step.finished
			q.collected = make([]int, step.arrived)
			if batch := q.NextBatch(); len(batch) != step.batch || q.gathering != step.gathering {
				t.Fatalf("%s: got a batch of %d, and gathering is %v", step.name, len(batch), q.gathering)
			}
		}
	})
}
