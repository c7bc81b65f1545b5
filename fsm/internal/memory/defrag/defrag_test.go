package defrag

import (
	"runtime"
	"runtime/debug"
	"testing"
	"unsafe"

	"github.com/redoubtdb/redoubt/internal/base/process/heaproom"
)

// Objects that are allocated in a row fill whole spans, once they have filled the holes of their class.
func TestSpansAreThoseOfTheRuntime(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	const spans = 40
	for _, class := range classes {
		if class.bytes < 32 || class.slots == 1 {
			continue
		}
		objects, counts, full := make([][]byte, spans*class.slots), map[uintptr]int{}, 0
		for i := range objects {
			objects[i] = make([]byte, class.bytes-1)
			base, found := spanOf(Allocation{uintptr(unsafe.Pointer(&objects[i][0])), class.bytes - 1})
			if found == nil || *found != class {
				t.Fatalf("an object of %+v is in a span of %+v", class, found)
			}
			// A span of small objects gives a few slots to the collector's marks.
			if counts[base]++; counts[base] == class.slots-class.slots/16 {
				full++
			}
		}
		if full < spans/2 {
			t.Errorf("%+v: %d of %d spans are full", class, full, len(counts))
		}
		runtime.KeepAlive(objects)
	}
}

// stuck has one string in each of its spans, and a move changes nothing.
type stuck struct{ moves int }

const stuckKeys = 5000

func (*stuck) TakeTurnover() int64 { return 0 }

func (s *stuck) Move(hash uint64) Allocation {
	s.moves++
	return Allocation{uintptr(hash) * pageBytes, 2048}
}

func (*stuck) Allocations(from uint64, yield func(uint64, Allocation) bool) {
	for hash := from; hash < stuckKeys && yield(hash, Allocation{uintptr(hash) * pageBytes, 2048}); hash++ {
	}
}

func TestPassesThatGainNothingEnd(t *testing.T) {
	defer heaproom.Watch(1<<40, func() int64 { return 0 })()
	var d Defragmenter
	db := new(stuck)
	d.Note(1 << 30)
	for range 1000 {
		d.CatchUp(Dataset{Bytes: stuckKeys * 2048, Databases: 1, Database: func(int) Database { return db }})
	}
	if d.Running() || db.moves == 0 || db.moves > 2*stuckKeys {
		t.Errorf("running: %t, after %d moves", d.Running(), db.moves)
	}
}
