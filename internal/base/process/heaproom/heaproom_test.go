package heaproom

import (
	"runtime"
	"runtime/debug"
	"testing"
)

var sink []byte

func TestMakeCollectsOnlyWhenThatHelps(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(256 << 20))
	collects := func(bytes int64) bool {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		Make(bytes)
		runtime.ReadMemStats(&after)
		return after.NumForcedGC > before.NumForcedGC
	}
	runtime.GC()
	sink = make([]byte, 100<<20)
	sink = nil
	if collects(50 << 20) {
		t.Error("collected although the allocation fits")
	}
	if !collects(200 << 20) {
		t.Error("left the garbage in the way")
	}
	if collects(300 << 20) {
		t.Error("collected again without new objects")
	}
}

func TestTightCountsOnlyLiveObjects(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(120 << 20))
	sink = make([]byte, 100<<20)
	runtime.GC()
	if !Tight() {
		t.Error("a full heap is not tight")
	}
	sink = nil
	runtime.GC()
	if Tight() {
		t.Error("an empty heap is tight")
	}
}
