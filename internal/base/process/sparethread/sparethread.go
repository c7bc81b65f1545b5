// Package sparethread gives a process that runs Go code on one thread a second one, for work that cannot pause.
//
// While all threads are busy, Go polls the network only every 10 ms, and a write would wait that long at each of its
// steps. A process with several threads is left as it is. Any goroutine may call these functions.
package sparethread

import (
	"runtime"
	"sync"
)

var state struct {
	sync.Mutex
	borrowers int
	lent      bool // GOMAXPROCS was raised from 1 to 2
}

// Borrow makes sure that there are two threads until Return is called. All borrowers share the second one. Both
// functions may wait for the end of a garbage collection.
func Borrow() {
	state.Lock()
	defer state.Unlock()
	state.borrowers++
	if runtime.GOMAXPROCS(0) == 1 {
		state.lent = true
		runtime.GOMAXPROCS(2)
	}
}

// Return ends one Borrow.
func Return() {
	state.Lock()
	defer state.Unlock()
	state.borrowers--
	if state.borrowers == 0 && state.lent {
		state.lent = false
		runtime.GOMAXPROCS(1)
	}
}

// Regular returns GOMAXPROCS without the spare thread.
func Regular() int {
	state.Lock()
	defer state.Unlock()
	if state.lent {
		return 1
	}
	return runtime.GOMAXPROCS(0)
}
