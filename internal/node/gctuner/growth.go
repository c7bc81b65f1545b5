package gctuner

import "math"

// growthMax limits the estimated growth to this multiple of the live heap, in case the dataset's size misleads.
const growthMax = 2

// baseline holds sizes in bytes as of one collection.
//
// The runtime counts every allocation against the garbage allowance. While a dataset is being loaded most of them are
// new keys, so collections free little, and each costs a cache miss for every key. The tuner therefore estimates the
// current size of a large live heap from the growth of the dataset, and grants the allowance on top of that.
type baseline struct {
	cycle               uint64
	live, scanned, data uint64
}

// update takes a new baseline if a collection has finished since the last one. It also does so if the dataset has
// grown far more than the heap: a snapshot counts as data only once it is loaded, but was alive before.
func (b *baseline) update(data, heap uint64) {
	replaced := data > b.data+growthMax*(max(heap, b.live)-b.live)
	if cycle := sumMetrics("/gc/cycles/total:gc-cycles"); cycle != b.cycle || b.data == 0 || replaced {
		*b = baseline{cycle, liveBytes(), sumMetrics(scannedBytes), data}
	}
}

func (b baseline) large() bool { return b.live >= largeHeapMin }

// estimate returns the live bytes and the garbage allowance for the current size of the dataset.
func (b baseline) estimate(data uint64) (live, allowance float64) {
	growth := 0.0
	if b.large() && data > b.data {
		// The dataset's size may overstate its share of the heap. Its growth is then taken to overstate by as much.
		growth = min(float64(data-b.data)/float64(max(b.live, b.data)), growthMax)
	}
	return float64(b.live) * (1 + growth), float64(headroomFor(b.live, b.scanned)) * (1 + growth)
}

// percent returns the GOGC value for the current size of the dataset.
func (b baseline) percent(data uint64) int {
	if !b.large() {
		return percentFor(b.live, b.scanned)
	}
	live, allowance := b.estimate(data)
	return int(math.Round(((live+allowance)/float64(b.live) - 1) * backstopPercent))
}
