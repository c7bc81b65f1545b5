package quota

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// wait starts a waiter, and returns once it waits or was served.
func wait(p *Pool, s *Share, size int64, cancel <-chan struct{}) <-chan bool {
	answer := make(chan bool, 1)
	go func() { answer <- p.Take(s, size, cancel) }()
	synctest.Wait()
	return answer
}

func expectWaiting(t *testing.T, p *Pool, n int) {
	t.Helper()
	synctest.Wait()
	if p.Waiting() != n {
		t.Fatalf("%d waiting, want %d", p.Waiting(), n)
	}
}

func TestRequestAboveTheLimitRunsAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(10)
		var small, huge, late Share
		p.TryTake(&small, 1)
		answer := wait(p, &huge, 100, nil)
		expectWaiting(t, p, 1)
		if p.TryTake(&late, 1) {
			t.Error("a waiter was overtaken")
		}
		p.Release(&small)
		if !<-answer || p.TryTake(&late, 1) {
			t.Error("the large request does not run alone")
		}
	})
}

func TestSmallRequestsPassButStarveNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(1)
		holder, large := new(Share), new(Share)
		p.TryTake(holder, 1)
		served := wait(p, large, 1000, nil)
		passed := 0
		for ; len(served) == 0; passed++ {
			next := new(Share)
			wait(p, next, 100, nil)
			p.Release(holder)
			synctest.Wait()
			holder = next
		}
		p.Release(large)
		if passed < 10 || passed > 20 {
			t.Errorf("%d requests of a tenth of its size passed", passed)
		}
	})
}

func TestHoldersThatAllNeedMoreAreServedByAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(10)
		var first, second, arriving Share
		p.TryTake(&first, 5)
		p.TryTake(&second, 5)
		answers := []<-chan bool{wait(p, &arriving, 5, nil), wait(p, &second, 20, nil), wait(p, &first, 20, nil)}
		for i, s := range slices.Backward([]*Share{&arriving, &second, &first}) {
			expectWaiting(t, p, i)
			<-answers[i]
			p.Release(s)
		}
	})
}

func TestLapsedHolderKeepsOnlyWhatItUses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(10)
		var stalled, busy, waiter Share
		p.TryTake(&stalled, 7)
		p.TryTake(&busy, 3)
		p.Lapse(&stalled, time.Second, 1)
		p.Lapse(&busy, time.Millisecond, 0)
		p.KeepActive(&busy)
		began := time.Now()
		if !p.Take(&waiter, 6, nil) || time.Since(began) != time.Second || !p.Lapsed(&stalled) || p.Lapsed(&busy) {
			t.Errorf("served after %v", time.Since(began))
		}
		if p.TryTake(new(Share), 1) {
			t.Error("what the lapsed holder uses was given away")
		}
	})
}

func TestCancelAndDismiss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, cancel := NewPool(10), make(chan struct{})
		var holder, canceled, dismissed Share
		p.TryTake(&holder, 10)
		one, two := wait(p, &canceled, 1, cancel), wait(p, &dismissed, 1, nil)
		close(cancel)
		expectWaiting(t, p, 1)
		p.Dismiss()
		p.Release(&holder)
		if <-one || <-two || canceled.Held() || dismissed.Held() || p.used != 0 || p.active != 0 {
			t.Errorf("%d used by %d", p.used, p.active)
		}
	})
}
