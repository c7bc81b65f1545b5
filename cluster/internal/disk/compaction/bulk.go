package compaction

import "time"

const (
	// bulkBytesMin is how much the log must grow between two checks to count as a bulk load.
	bulkBytesMin = 1 << 20
	// bulkPause is how long a bulk load may pause before it counts as finished.
	bulkPause = 5 * time.Second
	// bulkGrowthMax is the factor by which a bulk load raises the log size that triggers a snapshot.
	bulkGrowthMax = 4
)

// bulkLoad detects that the log is filling quickly with new data, as in an import. A snapshot would then be about as
// large as the log that it replaces, and out of date before it is complete, so it is better taken afterwards.
type bulkLoad struct {
	logged, memory int64 // at the last check
	until          time.Time
}

// observe takes the bytes appended to the log so far and the size of the data, and reports whether a load is running.
func (b *bulkLoad) observe(now time.Time, logged, memory int64) bool {
	if added := logged - b.logged; added >= bulkBytesMin && memory-b.memory >= added*3/4 {
		b.until = now.Add(bulkPause)
	}
	b.logged, b.memory = logged, memory
	return now.Before(b.until)
}
