package info

import (
	"runtime/metrics"
	"sync"

	"github.com/redoubtdb/redoubt/resp/stats"
)

// Sampler holds the rates and peaks that the server samples periodically. The zero value is ready for use.
type Sampler struct {
	mu                            sync.Mutex
	ops, in, out, replIn, replOut stats.Rate
	peakHeap, peakData            int64
}

// Rates are commands and bytes per second.
type Rates struct{ Ops, In, Out, ReplIn, ReplOut float64 }

// SampleRates notes the counters and the imported bytes at a time in nanoseconds.
func (s *Sampler) SampleRates(st *stats.Counters, imported, now int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ops.Sample(st.Commands.Load(), now)
	s.in.Sample(st.BytesIn.Load(), now)
	s.out.Sample(st.BytesOut.Load(), now)
	s.replIn.Sample(imported, now)
	s.replOut.Sample(st.ReplOut.Load(), now)
}

// Rates returns the averages of the recent samples.
func (s *Sampler) Rates() Rates {
	s.mu.Lock()
	defer s.mu.Unlock()
	return Rates{s.ops.PerSecond(), s.in.PerSecond(), s.out.PerSecond(), s.replIn.PerSecond(), s.replOut.PerSecond()}
}

// heapStats are the Go runtime's memory statistics, in bytes.
type heapStats struct {
	used     int64 // objects, including garbage that has not been swept
	active   int64 // spans that hold objects
	resident int64 // mapped and not released to the kernel
	peak     int64 // of used, as sampled
}

// SampleMemory measures the heap and updates the peaks.
func (s *Sampler) SampleMemory(d Dataset) Memory {
	classes := []metrics.Sample{
		{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/unused:bytes"},
		{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"},
	}
	metrics.Read(classes)
	size := func(i int) int64 { return int64(classes[i].Value.Uint64()) }
	s.mu.Lock()
	defer s.mu.Unlock()
	s.peakHeap, s.peakData = max(s.peakHeap, size(0)), max(s.peakData, d.Used)
	heap := heapStats{used: size(0), active: size(0) + size(1), resident: size(2) - size(3), peak: s.peakHeap}
	return Memory{Dataset: d, dataset: d.Used - d.Empty - d.Feeds, peak: s.peakData, heap: heap}
}
