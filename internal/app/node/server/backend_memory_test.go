package server

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/bubble"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// The quota of replies calls MemoryInfo while an entry is applied. If MemoryInfo took the state machine's lock, the
// node would stop for good, and so would this test.
func TestMemoryInfoWorksUnderTheMachinesLock(t *testing.T) {
	bubble.Run(t, false, func(t *testing.T) {
		s, err := startAlone(t, t.TempDir())
		testenv.Must(t, err)
		defer func() {
			s.resp.Close(0)
			testenv.Must(t, s.closeAll())
			time.Sleep(time.Minute) // Some goroutines end at their next timer.
		}()
		s.node.SetMemoryLimit(4e9)
		time.Sleep(5 * time.Second)
		synctest.Wait()

		b := &backend{Node: s.node, Machine: s.node.Machine(), s: s}
		batch := b.Machine.Begin()
		defer batch.End()
		if got := b.MemoryInfo(); got.Limit != 4e9 || got.Budget != 2.8e9 {
			t.Errorf("under a limit of 4 GB: %+v", got)
		}
	})
}
