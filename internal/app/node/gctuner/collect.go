package gctuner

import (
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/process/sparethread"
)

// Marking takes a tenth of a second for each million objects, so the tuner starts the collections of a large heap.
// GOGC is then only a backstop for allocations that outrun it. That helps writes in three ways:
//
//   - The runtime's goal is far away, so it does not make the goroutines that allocate help with the marking.
//   - A leader with one thread can borrow a second one, which is impossible once a collection has begun.
//   - The start is random. All nodes allocate alike, and a commit would wait if all followers collected at once.

const (
	// largeHeapMin is the live heap from which the tuner starts collections. Smaller ones are marked quickly enough.
	largeHeapMin = 192 << 20
	// A collection should end when between endShareMin and all of the allowance is used. However fast the garbage grows,
	// it does not start before startShareMin is.
	endShareMin   = 0.8
	startShareMin = 0.7
	// backstopPercent is GOGC in percent of the allowance. The runtime starts at 70 % of GOGC at the earliest.
	backstopPercent = 145
	// burstPercent is GOGC during a burst. GOMEMLIMIT still applies.
	burstPercent = 1000
	// A large heap is looked at every busyPeriod, or every quietPeriod while it grows by less than quietBytesMax.
	busyPeriod    = 50 * time.Millisecond
	quietPeriod   = 500 * time.Millisecond
	quietBytesMax = 128 << 10
)

// collector decides when the next collection starts.
type collector struct {
	endShare float64
	lead     uint64 // bytes that were allocated during the last collection
}

func newCollector(lead uint64) collector {
	return collector{endShareMin + (1-endShareMin)*rand.Float64(), lead}
}

// due reports whether to start now. All sizes are in bytes.
func (c collector) due(garbage, allowance float64) bool {
	return garbage >= max(c.endShare*allowance-float64(c.lead), startShareMin*allowance)
}

// collect returns when the heap is marked and swept. Go marks on every thread that is idle, so a spare one takes a core
// from the other nodes of the machine. That pays only on the leader: a commit does not wait for a single follower.
func (c *collector) collect(leading bool) {
	if leading {
		sparethread.Borrow()
		defer sparethread.Return()
	}
	before := sumMetrics(allocatedBytes)
	runtime.GC()
	*c = newCollector(sumMetrics(allocatedBytes) - before)
}

// gogc is the process's GOGC.
var gogc struct {
	sync.Mutex
	percent int // what is in force; 0 while the tuner does not run
	bursts  int
	relaxed bool // a burst is in progress, or has left its GOGC behind
}

// burstBegan wakes the tuner.
var burstBegan = make(chan struct{}, 1)

// Burst announces the beginning or the end of work that allocates large buffers. Any goroutine may call it.
//
// One large reply can take the heap past the backstop. Every goroutine that allocates would then have to help marking
// until the collection ends, which stops all writes. So during a burst only the tuner starts collections.
func Burst(begins bool) {
	gogc.Lock()
	defer gogc.Unlock()
	if !begins {
		gogc.bursts--
		return
	}
	gogc.bursts++
	gogc.relaxed = true
	if gogc.percent != 0 && gogc.percent < burstPercent {
		gogc.percent = burstPercent
		debug.SetGCPercent(burstPercent)
	}
	select {
	case burstBegan <- struct{}{}:
	default:
	}
}

func relaxed() bool {
	gogc.Lock()
	defer gogc.Unlock()
	return gogc.relaxed
}

// setPercent sets GOGC, but not below burstPercent during a burst.
func setPercent(percent int) {
	gogc.Lock()
	defer gogc.Unlock()
	gogc.relaxed = gogc.bursts > 0
	if gogc.relaxed {
		percent = max(percent, burstPercent)
	}
	if worthChanging(gogc.percent, percent) {
		gogc.percent = percent
		debug.SetGCPercent(percent)
	}
}

// takeOver makes GOGC the tuner's, until restore is called.
func takeOver(percent int) (restore func()) {
	gogc.Lock()
	defer gogc.Unlock()
	gogc.percent = percent
	was := debug.SetGCPercent(percent)
	return func() {
		gogc.Lock()
		defer gogc.Unlock()
		gogc.percent = 0
		debug.SetGCPercent(was)
	}
}
