package sparethread

import (
	"runtime"
	"testing"
)

func TestTheLastBorrowerGivesTheThreadBack(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	for regular, lent := range map[int]int{1: 2, 2: 2, 3: 3} {
		runtime.GOMAXPROCS(regular)
		for i, step := range []struct {
			do   func()
			want int
		}{{Borrow, lent}, {Borrow, lent}, {Return, lent}, {Return, regular}} {
			step.do()
			if got := runtime.GOMAXPROCS(0); got != step.want || Regular() != regular {
				t.Errorf("%d threads, step %d: %d run, want %d; %d count as regular", regular, i, got, step.want, Regular())
			}
		}
	}
}
