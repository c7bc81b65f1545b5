package gctuner

import (
	"math"
	"time"
)

const (
	// growthHeapMin is the smallest live heap whose growth is followed. Smaller ones are collected quickly enough.
	growthHeapMin = 192 << 20
	// growthMax limits the estimated growth to this multiple of the live heap, in case the dataset's size misleads.
	growthMax = 2
	// earliestStart is the share of its allowance after which the runtime may start a collection.
	earliestStart = 0.7
	// latestStart leaves some of the allowance for the garbage that arises during a collection.
	latestStart = 0.9
	// growthPeriod is how often the estimate is updated on a busy node.
	growthPeriod = 250 * time.Millisecond
)

// baseline holds sizes in bytes as of one collection.
//
// The runtime counts every allocation against the garbage allowance. While a dataset is being loaded most of them are
// new keys, so collections free little, and each costs a cache miss for every key. The tuner therefore estimates the
// current live heap from the growth of the dataset, and grants the allowance on top of that.
type baseline struct {
	cycle               uint64
	live, scanned, data uint64
}

// update takes a new baseline if a collection has finished since the last one.
func (b *baseline) update(data uint64) {
	if cycle := sumMetrics("/gc/cycles/total:gc-cycles"); cycle != b.cycle || b.data == 0 {
		*b = baseline{cycle, liveBytes(), sumMetrics(scannedBytes), data}
	}
}

// percent returns the GOGC value for the current sizes of the dataset and of all heap objects, live or dead.
func (b baseline) percent(data, heap uint64) int {
	percent := percentFor(b.live, b.scanned)
	if b.live < growthHeapMin || data <= b.data {
		return percent
	}
	// The dataset's size may overstate its share of the heap. Its growth is then taken to overstate by as much.
	growth := min(float64(data-b.data)/float64(max(b.live, b.data)), growthMax)
	extra := growth * float64(100+percent)
	// The runtime starts early by a share of extra too, so growth alone would start a collection. This makes up for
	// that, but the runtime may also start late, so it ends before the allowance is used up.
	if garbage := float64(heap)/float64(b.live)/(1+growth) - 1; 100*garbage < latestStart*float64(percent) {
		extra /= earliestStart
	}
	return percent + int(math.Round(extra))
}
