package fsm

import (
	"fmt"
	"testing"
)

// A full cache that has moved away cannot be evicted until it is deleted. Meanwhile writes get some grace, and no more.
func TestWritesGoOnWhileAMovedCacheAwaitsDeletion(t *testing.T) {
	r, p := foundedReplicas(t)
	m := r.m[0]
	r.run("SETRANGE", "{a}cache", "1000000", "x")
	nameCache(t, m, m.Memory(), "{a}*")
	countCache(m)
	if room := m.RoomForSlots(); room < 1_000_000 {
		t.Errorf("the cache makes room for %d bytes", room)
	}
	p.release(slotsOfKeys("a"))
	countCache(m)
	r.run("SETRANGE", "job", "10000", "x")
	if over, _ := m.OverMaxmemory(); over || m.RoomForSlots() > 0 {
		t.Errorf("writes are refused: %t; there is room for %d bytes of slots", over, m.RoomForSlots())
	}
	r.run("SETRANGE", "job", "500000", "x")
	if over, evictable := m.OverMaxmemory(); !over || evictable {
		t.Errorf("far above maxmemory: over %t, evictable %t", over, evictable)
	}
}

func TestSlotOfIndexedKeysHasTheWholeIndex(t *testing.T) {
	r, _ := foundedReplicas(t)
	m := r.m[0]
	r.run("FT.CREATE", "ix", "PREFIX", "1", "{a}", "SCHEMA", "t", "TEXT")
	r.run("SETRANGE", "{b}queue", "5000000", "x")
	for i := range 1000 {
		r.run("HSET", fmt.Sprint("{a}", i), "t", fmt.Sprintf("one%d two%[1]d three%[1]d", i))
	}
	r.run("FT.SEARCH", "ix", "one1")
	keys, index := m.SlotUsage(slotsOfKeys("a"))[0].Bytes, m.IndexMemory()
	if got := m.SlotMemory(slotsOfKeys("a")) - keys; index < keys/2 || got < index*8/10 || got > index*11/10 {
		t.Errorf("keys of %d bytes get %d bytes of an index of %d", keys, got, index)
	}
}
