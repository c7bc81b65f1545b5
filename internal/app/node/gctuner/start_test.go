package gctuner

import (
	"runtime"
	"testing"
)

func TestStartCollectsGarbageButNotData(t *testing.T) {
	defer takeOver(100)()
	const cycles = "/gc/cycles/total:gc-cycles"
	var tuner tuner
	var data [][]byte
	node := Node{Starting: true}
	// Each byte of the snapshot becomes two in memory.
	load := func(mibs int) {
		for range mibs {
			data = append(data, make([]byte, mib))
			node.SnapshotRead += mib / 2
			tuner.tuneStart(node)
		}
	}
	load(2 * sampleBytesMin / mib)
	runtime.GC()
	before := sumMetrics(cycles)
	load(200)
	node.DataBytes = uint64(len(data)) * mib
	tuner.tuneStart(node)
	if n := sumMetrics(cycles) - before; n != 0 {
		t.Errorf("%d collections while the heap only grew", n)
	}
	for range len(data) * 2 / 3 {
		garbage = make([]byte, mib)
		tuner.tuneStart(node)
	}
	if sumMetrics(cycles) == before {
		t.Error("garbage has exceeded the allowance without a collection")
	}
	runtime.KeepAlive(data)
}
