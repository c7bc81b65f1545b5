package workqueue

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestBackgroundIsOrderedAndBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const tasks = 3 * PendingMax
		var q Background
		for range 2 { // It can be used again after Wait.
			var submitted atomic.Int64
			finished, gate, done := 0, make(chan struct{}), make(chan int)
			go func() {
				for i := range tasks {
					q.Submit(func() {
						<-gate
						if i != finished {
							t.Errorf("task %d ran after %d others", i, finished)
						}
						finished++
					})
					submitted.Add(1)
				}
				q.Wait()
				done <- finished
			}()
			synctest.Wait()
			if n := submitted.Load(); n != PendingMax {
				t.Errorf("%d tasks are pending, want %d", n, PendingMax)
			}
			close(gate)
			if n := <-done; n != tasks {
				t.Errorf("Wait returned after %d of %d tasks", n, tasks)
			}
		}
	})
}
