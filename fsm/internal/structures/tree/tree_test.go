package tree

import (
	"cmp"
	"runtime"
	"testing"
)

func growStack(depth int) int {
	if depth == 0 {
		runtime.GC()
		return 0
	}
	return growStack(depth-1) + 1
}

// The variables of a loop must not be allocated, and must survive when the stack moves under the running iteration.
func TestLoopsStayOnTheStack(t *testing.T) {
	numbers := New(cmp.Less[int])
	for i := range 200 {
		numbers.Set(i)
	}
	copied := numbers.Copy()
	numbers.Delete(199)
	sum := func(grow bool) (total int) {
		for n := range copied.Scan {
			total += n
			if grow && n%50 == 0 {
				growStack(n * 1000)
			}
		}
		return total
	}
	if got := sum(true); got != 199*100 {
		t.Errorf("sum %d", got)
	}
	if allocs := testing.AllocsPerRun(100, func() { sum(false) }); allocs > 0 {
		t.Errorf("%v allocations", allocs)
	}
}
