// Package heaproom keeps a large allocation from taking the process past its memory limit. Go lets garbage fill the
// heap up to GOMEMLIMIT, and starts a collection only after an allocation has crossed it. One that is larger than the
// margin between GOMEMLIMIT and the container's limit then gets the process killed, although most of the heap is
// garbage.
//
// Any goroutine may call it. It has no effect that a program can observe, except on time and memory.
package heaproom

import (
	"runtime"
	"runtime/metrics"
)

// marginShare is the fraction of GOMEMLIMIT by which an allocation may safely exceed it.
const marginShare = 32

// Make collects garbage if that is needed to allocate the given bytes within GOMEMLIMIT. It takes about a microsecond
// otherwise.
func Make(bytes int64) {
	s := []metrics.Sample{
		{Name: "/gc/gomemlimit:bytes"}, {Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"}, {Name: "/memory/classes/heap/free:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/gc/heap/live:bytes"},
	}
	metrics.Read(s)
	value := func(i int) int64 { return int64(s[i].Value.Uint64()) }
	limit, inUse, sinceCollection := value(0), value(1)-value(2)-value(3), value(4)-value(5)
	// Without new objects, the last collection has found most of what this one would.
	if margin := limit / marginShare; inUse+bytes-margin > limit && sinceCollection > min(margin, bytes/4) {
		runtime.GC()
	}
}

// Tight reports whether more than two thirds of GOMEMLIMIT were in use after the last collection.
func Tight() bool {
	s := []metrics.Sample{{Name: "/gc/gomemlimit:bytes"}, {Name: "/gc/heap/live:bytes"}}
	metrics.Read(s)
	return s[1].Value.Uint64() > s[0].Value.Uint64()/3*2
}

// Live returns the bytes that the last collection has found in use.
func Live() int64 {
	s := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(s)
	return int64(s[0].Value.Uint64())
}
