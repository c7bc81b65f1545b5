package server

import (
	"cmp"
	"log/slog"
	"math"
	"runtime/debug"
	"testing"
	"testing/synctest"

	"github.com/redoubtdb/redoubt/internal/base/process/heaproom"
	"github.com/redoubtdb/redoubt/internal/base/process/sysinfo"
)

func TestHeapFollowsTheMemoryLimit(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "")
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	defer heaproom.Watch(1, func() int64 { return 0 })()
	ofMachine := cmp.Or(sysinfo.MachineMemory()/100*90, math.MaxInt64)
	steps := []struct {
		limit int64
		known bool
		heap  int64
	}{{500e6, true, 450e6}, {0, false, 450e6}, {900e6, true, 810e6}, {0, true, ofMachine}, {400e6, true, 360e6}}
	synctest.Test(t, func(t *testing.T) {
		p := &process{logs: &logs{slog: slog.New(slog.DiscardHandler)}}
		next := make(chan int)
		go p.followMemoryLimit(t.Context(), 0, func() (int64, bool) {
			step := steps[<-next]
			return step.limit, step.known
		})
		for i, step := range steps {
			next <- i
			synctest.Wait()
			watched, _ := heaproom.Watched()
			if heap := debug.SetMemoryLimit(-1); heap != step.heap || heap != math.MaxInt64 && watched != heap {
				t.Errorf("%+v: the runtime has a limit of %d, and holds one of %d", step, heap, watched)
			}
		}
	})
}
