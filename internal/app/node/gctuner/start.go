package gctuner

import (
	"runtime"
	"time"
)

// A node that starts fills its heap with data, and a collection would mark them all to free almost nothing. So the
// tuner estimates the live heap from the progress of the start, and collects only when the heap exceeds that by the
// usual allowance. GOMEMLIMIT still applies, and GOGC remains a backstop.

const (
	// sampleBytesMin is how much of a snapshot must have been read before the heap tells what the rest will take.
	sampleBytesMin = 16 << 20
	// runtimeHeapMin is the live heap that the runtime assumes at least when it applies GOGC.
	runtimeHeapMin = 4 << 20
)

// startBaseline holds the live bytes as of one collection, and what the node had loaded by then.
type startBaseline struct {
	markedHeap
	node Node
}

// estimate returns the live bytes now. A snapshot has its keys in the order of their hashes, so its beginning is a fair
// sample of the rest.
func (b startBaseline) estimate(now Node) uint64 {
	was := b.node
	switch {
	case now.DataBytes == 0 && was.SnapshotRead >= sampleBytesMin:
		return uint64(float64(b.live) * float64(now.SnapshotRead) / float64(was.SnapshotRead))
	case was.DataBytes > 0 && now.DataBytes > was.DataBytes:
		return b.live + now.DataBytes - was.DataBytes
	}
	return max(b.live, now.DataBytes)
}

// tuneStart is tune for a node that is starting.
func (t *tuner) tuneStart(node Node) <-chan time.Time {
	t.marked.update()
	if t.marked.cycle != t.start.cycle {
		t.start = startBaseline{t.marked, node}
	}
	live := t.start.estimate(node)
	scannedShare := float64(t.start.scanned) / float64(max(t.start.live, 1))
	goal := live + headroomFor(live, uint64(scannedShare*float64(live)))
	setPercent(int(goal*backstopPercent/max(t.start.live, runtimeHeapMin)) - 100)
	if sumMetrics(objectBytes) > goal {
		runtime.GC()
	}
	before := t.allocated
	t.allocated = sumMetrics(allocatedBytes)
	if t.allocated-before < quietBytesMax { // It waits for a leader.
		return time.After(quietPeriod)
	}
	return time.After(busyPeriod)
}
