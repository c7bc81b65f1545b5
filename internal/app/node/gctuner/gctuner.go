// Package gctuner adjusts GOGC to the size of the heap, and starts the collections of a large one. Its settings are
// process-wide, so only the server command calls it.
//
// By default the heap doubles between collections. A large dataset would then need twice its size in memory, while a
// heap of a few megabytes would be collected dozens of times a second under load. The percentage therefore falls as the
// heap grows; see headroomFor. An idle node returns unused memory to the operating system.
package gctuner

import (
	"cmp"
	"context"
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/process/heaproom"
)

const (
	// headroomMin is the garbage allowance of the smallest heaps, in bytes.
	headroomMin = 32 << 20
	// headroomFlat is the size up to which garbage may equal the live heap. The allowance then stays constant until
	// headroomPercent exceeds it.
	headroomFlat = 80 << 20
	// headroomPercent is the allowance of a large heap as a percentage of live bytes. Each collection marks the live
	// heap, so halving it doubles the cost per allocated byte.
	headroomPercent = 45
	// A heap with few pointers is cheap to mark, so its allowance is capped at headroomPerScanned times the scannable
	// bytes, but is at least headroomPercentMin percent. That floor applies to items in segments (docs/adr/0063).
	headroomPerScanned = 3
	headroomPercentMin = 10
	// percentStep is the smallest relative change of GOGC, in percent, that is worth stopping the world for.
	percentStep = 5
)

// headroomFor returns the garbage allowance for the given live and scannable bytes, including stacks and globals.
func headroomFor(live, scanned uint64) uint64 {
	usual := max(min(live, headroomFlat), live*headroomPercent/100)
	return max(headroomMin, min(usual, scanned*headroomPerScanned), live*headroomPercentMin/100)
}

// percentFor returns the GOGC value for a heap.
func percentFor(live, scanned uint64) int {
	live = max(live, 1<<20) // This bounds the percentage; any real process is larger.
	return int((headroomFor(live, scanned)*100 + live/2) / live)
}

// heapShare is the percentage of a container's memory given to the Go runtime. The rest is for socket buffers and the
// page cache.
const heapShare = 90

// SetMemoryLimit derives GOMEMLIMIT from a container's memory limit, so that garbage does not get the process killed.
// Zero lifts the limit. It does nothing if the operator has set GOMEMLIMIT.
func SetMemoryLimit(memory int64) {
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(cmp.Or(memory/100*heapShare, math.MaxInt64))
	}
}

// MemoryLimit returns the memory that the process may use, or 0 if no limit is known. It is the container's limit or
// the one that GOMEMLIMIT stands for, whichever is lower.
func MemoryLimit(container int64) int64 {
	heap := debug.SetMemoryLimit(-1)
	if os.Getenv("GOMEMLIMIT") == "" || heap <= 0 || heap > math.MaxInt64/100 { // "off" is the largest number
		return container
	}
	implied := heap * 100 / heapShare
	if container > 0 {
		return min(container, implied)
	}
	return implied
}

// HeapLimit returns what the heap may take: GOMEMLIMIT, or as much of the machine's memory as it would get of a
// container's. It returns 0 if neither is known.
func HeapLimit(machine int64) int64 {
	heap := debug.SetMemoryLimit(-1)
	if machine > 0 {
		return min(heap, machine/100*heapShare)
	}
	if heap == math.MaxInt64 {
		return 0
	}
	return heap
}

// Node is what the tuner knows of the node.
type Node struct {
	DataBytes uint64 // the size of the dataset, or 0 if that is unknown
	Leading   bool
	// Starting is set while the node loads its snapshot and replays its log. DataBytes is 0 until it has read all of
	// the snapshot, and SnapshotRead says how many bytes it has.
	Starting     bool
	SnapshotRead uint64
}

// Run adjusts GOGC until ctx ends, and then restores it. It does nothing if the operator has set GOGC. GOMEMLIMIT still
// applies.
func Run(ctx context.Context, node func() Node) {
	if os.Getenv("GOGC") != "" {
		return
	}
	collected := make(chan struct{}, 1)
	stop := notifyAfterGC(collected)
	defer stop()
	defer takeOver(percentFor(liveBytes(), sumMetrics(scannedBytes)))()
	var r idleDetector
	t := tuner{collector: newCollector(0)}
	var idleCheck, heapCheck <-chan time.Time // nil while a node with little data is idle, to avoid wakeups
	for {
		select {
		case <-ctx.Done():
			return
		case <-heapCheck:
		case <-burstBegan:
		case <-collected:
			r.data = max(r.data, node().DataBytes)
			r.allocated, idleCheck = sumMetrics(allocatedBytes), time.After(idleAfter)
		case now := <-idleCheck:
			if !r.shouldRelease(now, sumMetrics(allocatedBytes)) {
				idleCheck = time.After(idleAfter)
				continue
			}
			idleCheck = nil
			data := node().DataBytes
			if data > headroomMin { // Deletes could free much without causing a collection.
				idleCheck = time.After(idleAfter)
			}
			if r.worthReleasing(data) {
				debug.FreeOSMemory()
				r.released, r.data, r.moves = now, data, heaproom.Defrag.Moves.Load()
			}
		}
		heapCheck = t.tune(node)
	}
}

// tuner is the state of Run.
type tuner struct {
	marked    markedHeap
	start     startBaseline
	collector collector
	allocated uint64 // bytes when it last looked
}

// markedHeap is what a collection has found alive, in bytes.
type markedHeap struct{ cycle, live, scanned uint64 }

// update reads the sizes once after each collection. Later the runtime adds every new object with pointers to the
// scannable bytes, so such garbage would raise its own allowance.
func (h *markedHeap) update() {
	if cycle := sumMetrics("/gc/cycles/total:gc-cycles"); cycle != h.cycle {
		*h = markedHeap{cycle, liveBytes(), sumMetrics(scannedBytes)}
	}
}

// tune collects if that is due, and sets GOGC. It returns when to look again, or nil if the next collection is soon
// enough.
func (t *tuner) tune(node func() Node) <-chan time.Time {
	if n := node(); n.Starting {
		return t.tuneStart(n)
	}
	heap := &t.marked
	heap.update()
	garbage := float64(sumMetrics(objectBytes)) - float64(heap.live)
	allowance := float64(headroomFor(heap.live, heap.scanned))
	if (heap.live >= largeHeapMin || relaxed()) && t.collector.due(garbage, allowance) {
		t.collector.collect(node().Leading)
		heap.update()
	}
	percent := percentFor(heap.live, heap.scanned)
	large := heap.live >= largeHeapMin
	if large {
		percent = percent * backstopPercent / 100
	}
	setPercent(percent)
	before := t.allocated
	t.allocated = sumMetrics(allocatedBytes)
	switch {
	case relaxed(), large && t.allocated-before >= quietBytesMax:
		return time.After(busyPeriod)
	case large:
		return time.After(quietPeriod)
	}
	return nil
}

const (
	// A node is idle if it allocates less than idleBytesMax during idleAfter.
	idleAfter    = 2 * time.Second
	idleBytesMax = 1 << 20
	// releaseIntervalMin keeps a bursty load from paying for a collection and fresh pages on every burst.
	releaseIntervalMin = time.Minute

	allocatedBytes = "/gc/heap/allocs:bytes"
	objectBytes    = "/memory/classes/heap/objects:bytes"
	scannedBytes   = "/gc/scan/total:bytes"
)

// idleDetector decides when to return memory. The runtime would keep the garbage allowance mapped forever.
type idleDetector struct {
	allocated uint64 // bytes at the last check
	released  time.Time
	data      uint64 // the most bytes of data that have been seen since then
	moves     int64  // the defragmenter's count at that time
}

func (r *idleDetector) shouldRelease(now time.Time, allocated uint64) bool {
	quiet := allocated-r.allocated < idleBytesMax
	r.allocated = allocated
	return quiet && now.Sub(r.released) >= releaseIntervalMin
}

// worthReleasing reports whether the heap is well above what was last found alive, or whether keys have been deleted
// or moved, which the collector may not have seen.
func (r *idleDetector) worthReleasing(data uint64) bool {
	exceeds := func(a, b uint64) bool { return a > b+max(headroomMin/2, b/8) }
	return exceeds(heldBytes(), liveBytes()) || exceeds(r.data, data) || r.moves != heaproom.Defrag.Moves.Load()
}

// heldBytes returns the memory held by live objects, dead objects and free pages.
func heldBytes() uint64 {
	return sumMetrics(objectBytes, "/memory/classes/heap/free:bytes")
}

func worthChanging(percent, next int) bool {
	return max(next-percent, percent-next)*100 > percent*percentStep
}

// liveBytes returns the base of GOGC: the live heap, stacks and globals as of the last collection.
func liveBytes() uint64 {
	return sumMetrics("/gc/heap/live:bytes", "/gc/scan/stack:bytes", "/gc/scan/globals:bytes")
}

func sumMetrics(names ...string) uint64 {
	s := make([]metrics.Sample, len(names))
	for i, name := range names {
		s[i].Name = name
	}
	metrics.Read(s)
	sum := uint64(0)
	for _, m := range s {
		sum += m.Value.Uint64()
	}
	return sum
}

// notifyAfterGC sends to c after each collection, unless c is full, until stop is called.
func notifyAfterGC(c chan<- struct{}) (stop func()) {
	ctx, stop := context.WithCancel(context.Background())
	var arm func(struct{})
	arm = func(struct{}) {
		if ctx.Err() != nil {
			return
		}
		select {
		case c <- struct{}{}:
		default:
		}
		// An object that nothing refers to is found dead by the next collection.
		runtime.AddCleanup(&sentinel{}, arm, struct{}{})
	}
	arm(struct{}{})
	return stop
}

// sentinel contains a pointer so that the tiny allocator does not combine it with other objects.
type sentinel struct{ _ *sentinel }
