package fsm

import (
	"strings"
	"testing"
)

func TestReservedMemoryIsNotHeld(t *testing.T) {
	f := newFed(t, "MAXBYTES 1mb")
	if m := f.m; m.FeedMemory() < 1<<20 || m.Memory() != MemoryBase+m.FeedMemory() || m.HeldMemory() > MemoryBase+4096 {
		t.Errorf("empty: %d bytes, %d of feeds, %d held", m.Memory(), m.FeedMemory(), m.HeldMemory())
	}
	for range 1100 {
		f.do("SET k " + strings.Repeat("x", 1000))
	}
	if unfilled := f.m.Memory() - f.m.HeldMemory(); unfilled < 0 || unfilled > 64<<10 {
		t.Errorf("full: %d bytes are not held", unfilled)
	}
	f.do("FT.CREATE i PREFIX 1 h SCHEMA t TAG", "HSET h t a")
	keys := f.m.Memory() - f.m.FeedMemory() - f.m.IndexMemory() - MemoryBase
	if got, want := f.m.WithIndexes(keys), keys+f.m.IndexMemory(); got < want-1 || got > want {
		t.Errorf("all keys would take %d bytes with their indexes, not %d", got, want)
	}
}

func TestWhenAGroupIsSlow(t *testing.T) {
	slowAfter := func(f *fed, millis int64) bool { return f.m.FeedStatus(testTime + millis)[0].Groups[0].Slow }
	f := newFed(t, "MAXAGE 100")
	f.do("XGROUP CREATE "+fedStream+" g $", "SET k v")
	if slowAfter(f, 49_000) || !slowAfter(f, 51_000) {
		t.Error("half of MAXAGE is not the threshold")
	}
	f = newFed(t, "MAXBYTES 64kb")
	f.do("XGROUP CREATE " + fedStream + " g $")
	for range 40 {
		f.do("SET k " + strings.Repeat("x", 1000))
	}
	if !slowAfter(f, 0) {
		t.Error("more than half of MAXBYTES is not slow")
	}
	f.do("FEED SCAN f")
	if slowAfter(f, 59_000) || !slowAfter(f, 61_000) {
		t.Error("during a scan, a minute is not the threshold")
	}
}
