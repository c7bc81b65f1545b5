package heaproom

import (
	"fmt"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"
)

// These are shares of the heap's limit, in percent.
const (
	// From holesPercent on, holes count as a reason why the heap is full.
	holesPercent = 10
	// A shortage lasts from shortPercent, which garbage alone never reaches, until the heap is below relievedPercent.
	shortPercent    = 98
	relievedPercent = 90
	// Deletes of shrunkPercent call for a recheck even without a shortage, because Room does not show them before that.
	shrunkPercent = 3
)

// recheckPeriod is the time between collections during a shortage. A node that refuses writes would hardly have any,
// and would not see that deletes have brought memory back.
const recheckPeriod = 2 * time.Second

// Defrag is what the defragmenter reports to INFO.
var Defrag struct {
	Running atomic.Bool
	Moves   atomic.Int64
}

// Holes returns the bytes of the free slots in spans that are in use, and the number of collections so far.
func Holes() (bytes int64, collections uint64) {
	h := readHeap()
	return h.holes, h.cycles
}

// SizeClasses returns the sizes in bytes to which the runtime rounds small objects, in ascending order.
func SizeClasses() (sizes []int) {
	s := []metrics.Sample{{Name: "/gc/heap/allocs-by-size:bytes"}}
	metrics.Read(s)
	bounds := s[0].Value.Float64Histogram().Buckets
	for _, above := range bounds[1 : len(bounds)-1] {
		sizes = append(sizes, int(above)-1)
	}
	return sizes
}

// pinned returns the memory that a collection would not free.
func (h heapSizes) pinned() int64 { return h.inUse - max(h.objects-h.live, 0) }

// Fragmentation describes a heap with many holes, in bytes. It is the zero value for any other heap.
type Fragmentation struct {
	Holes, Limit int64
	// Room is what the heap can still grow by, unless it is Short.
	Room  int64
	Short bool
}

// Advice explains a shortage to an operator. It follows the name of the node.
func (f Fragmentation) Advice() string {
	return fmt.Sprintf("its memory is full, because %d of its heap's %d MiB are gaps between values that cannot be moved; "+
		"writes that need memory get OOM until that is back, and no key is evicted for it: delete keys, or restart the "+
		"node, which closes the gaps", f.Holes>>20, f.Limit>>20)
}

// shortage is the state of Fragmented.
type shortage struct {
	mu         sync.Mutex
	short      bool
	dataPeak   int64 // in bytes, since the last recheck
	rechecking atomic.Bool
}

// Fragmented returns the state of a heap that has a GOMEMLIMIT.
func Fragmented() Fragmentation {
	if w := current.Load(); w != nil {
		return w.fragmented()
	}
	return Fragmentation{}
}

func (w *watch) fragmented() Fragmentation {
	s := &w.shortage
	s.mu.Lock()
	defer s.mu.Unlock()
	h, percent := w.read(), w.limit/100
	if h.goLimit > w.limit || h.holes < holesPercent*percent {
		s.short = false
		return Fragmentation{}
	}
	s.short = h.pinned() >= shortPercent*percent || (s.short && h.pinned() >= relievedPercent*percent)
	data := w.dataBytes()
	s.dataPeak = max(s.dataPeak, data)
	shrunk := s.dataPeak-data >= shrunkPercent*percent
	if (s.short || shrunk) && s.rechecking.CompareAndSwap(false, true) {
		s.dataPeak = data
		time.AfterFunc(recheckPeriod, func() {
			w.collect()
			s.rechecking.Store(false)
		})
	}
	return Fragmentation{Holes: h.holes, Limit: w.limit, Room: w.limit - h.pinned(), Short: s.short}
}
