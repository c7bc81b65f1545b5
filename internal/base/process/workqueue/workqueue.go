// Package workqueue runs tasks in order on a second goroutine, while their producer prepares the next ones. It lets the
// state machine, which starts no goroutine, use two cores for a result that is the same as with one.
package workqueue

import "sync"

// PendingMax is how many tasks may be unfinished when Submit returns. A producer with one more buffer than that can use
// its buffers in turn.
const PendingMax = 15

// Queue runs tasks one at a time, in the order of their submission. It belongs to one goroutine.
type Queue interface {
	Submit(task func())
	// Wait returns when all tasks have finished.
	Wait()
}

// Inline is a Queue that runs each task within Submit.
type Inline struct{}

// Submit implements Queue.
func (Inline) Submit(task func()) { task() }

// Wait implements Queue.
func (Inline) Wait() {}

// Background is a Queue with a goroutine, which lives from a Submit to the next Wait. The zero value is ready.
type Background struct {
	tasks  chan func() // nil while there is no goroutine
	worker sync.WaitGroup
}

// Submit implements Queue.
func (q *Background) Submit(task func()) {
	if q.tasks == nil {
		tasks := make(chan func(), PendingMax-1) // One more is running.
		q.tasks = tasks
		q.worker.Go(func() {
			for next := range tasks {
				next()
			}
		})
	}
	q.tasks <- task
}

// Wait implements Queue.
func (q *Background) Wait() {
	if q.tasks != nil {
		close(q.tasks)
		q.tasks = nil
		q.worker.Wait()
	}
}
