package storage

import (
	"runtime"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestSealedSegmentsHoldNoMemory(t *testing.T) {
	const entries, entryBytes = 16, 3 << 20
	live := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // The second one empties the pools.
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	d := mustOpen(t, testOptions(tempDir(t), "wal"))
	defer mustClose(t, d)
	setTerm(t, d, 1)
	data, before := make([]byte, entryBytes), live()
	for index := uint64(1); index <= entries; index++ {
		e := entry(index, 1)
		e.Data = data
		testenv.Must(t, d.Log().StoreLog(e))
	}
	if grown := live() - before; grown > 4*entryBytes {
		t.Errorf("a log of %d bytes holds %d in memory", entries*entryBytes, grown)
	}
}
