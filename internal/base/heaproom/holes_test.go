package heaproom

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestShortageBeginsAndEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeHeap()
		for _, c := range []struct {
			name                 string
			live, garbage, holes int64
			short                bool
		}{
			{"full of garbage", 500, 300, 200, false},
			{"full of what a hold keeps", 950, 0, 50, false},
			{"nearly full of holes", 500, 0, 450, false},
			{"full of holes", 500, 0, 490, true},
			{"deletes that free no span", 300, 0, 650, true},
			{"deletes that do", 300, 0, 550, false},
		} {
			f.sizes = heapSizes{inUse: c.live + c.garbage + c.holes, objects: c.live + c.garbage, live: c.live, holes: c.holes}
			got := f.fragmented()
			time.Sleep(recheckPeriod)
			synctest.Wait()
			if collected := f.sizes.cycles > 0; got.Short != c.short || collected != c.short {
				t.Errorf("%s: %+v, and %d collections", c.name, got, f.sizes.cycles)
			}
		}
	})
}

func TestDeletesAreSeenWithoutAShortage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeHeap()
		f.sizes = heapSizes{inUse: 950, objects: 500, live: 500, holes: 450}
		for _, f.data = range []int64{500, 100, 100} {
			f.fragmented()
			time.Sleep(recheckPeriod)
			synctest.Wait()
		}
		if f.sizes.cycles != 1 {
			t.Errorf("%d collections", f.sizes.cycles)
		}
	})
}
