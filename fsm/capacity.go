package fsm

import (
	"io"
	"math"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/bulk/slotmove"
	"github.com/redoubtdb/redoubt/fsm/internal/bulk/spool"
	"github.com/redoubtdb/redoubt/fsm/internal/memory/rdbsize"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/segment"
	"github.com/redoubtdb/redoubt/internal/base/process/heaproom"
)

// Restores and snapshots replace the whole dataset. A node with a memory limit may have no room for both, so it drops
// the old keys before it loads the new ones, and serves no reads in between. That choice is local: every node has the
// same state afterwards (docs/adr/0042).

// Resources describes the process in which a machine runs. None of it changes the replicated state.
type Resources struct {
	// MemoryLimit is the memory that the process may use, in bytes. Zero means that no limit is known.
	MemoryLimit int64
	// MachineMemory is that of the machine, or 0. Without a limit, it bounds the search indexes.
	MachineMemory int64
	// NewScratch creates the file in which the parts of a restore wait. If it is nil they wait in memory.
	NewScratch func() (ScratchFile, error)
	// OnOverCapacity, if not nil, is called when the keys that were loaded from a snapshot exceed the Capacity. read is
	// how many bytes of the snapshot they came from. Loading continues.
	OnOverCapacity func(memory, read int64)
	// NewYield, if not nil, returns a function that a large read calls between small parts of its work. It may sleep.
	NewYield func() func()
}

// ScratchFile is an io.ReaderAt and io.WriterAt that need not survive the process. It is never closed, and must free
// its space when it is garbage collected.
type ScratchFile = spool.File

// SetResources must be called before the first entry or snapshot, and again when the memory limit changes.
func (m *machine) SetResources(r Resources) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.resources.Store(&r)
	m.search.Limit(r.MemoryLimit)
	m.compiler.SetMemoryLimit(r.MemoryLimit)
	before := m.search.Capacity
	m.limitIndexes()
	if m.search.Capacity != before && m.core.Indexes != nil && !m.failed {
		m.search.Refit(&m.core, before)
		m.publish()
	}
}

const (
	// Data may take capacityPercent of a memory limit, less overheadBytes for the log's tail, the messages in flight
	// and the runtime. The rest is for garbage and for the kernel.
	capacityPercent = 85
	overheadBytes   = 80 << 20
	// peakPercent of the limit may be data for a moment. It covers two datasets of the 40 % that the docs advise.
	peakPercent = 82
	// A dataset of less than 1/negligibleShare of the limit is not worth dropping early.
	negligibleShare = 16
)

// Capacity returns the most data, as Memory counts them, that a node with the given memory limit can load and hold. It
// is above any sensible maxmemory, since it leaves no room for snapshots under writes.
func Capacity(limit int64) int64 { return max(limit/2, limit/100*capacityPercent-overheadBytes) }

// PeakCapacity returns the most data that a node with the given memory limit can hold for a moment.
func PeakCapacity(limit int64) int64 { return limit / 100 * peakPercent }

// Clean reclaims a little of the memory of replaced items, and reports whether there may be more. Writes do that as
// they go, so it is for what remains when they pause. It holds the lock for a fraction of a millisecond.
func (m *machine) Clean() (more bool) {
	if m.usage.bytes.Load() < segment.Bytes && !heaproom.Defrag.Running.Load() {
		return false // An empty node need not disturb its readers.
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.core.CatchUp()
}

// Loading reports that the old keys have been dropped and the new ones are not loaded yet. It stays true if loading
// fails, after which the node must stop. It takes no lock.
func (m *machine) Loading() bool { return m.loading.Load() }

// holdsMuch reports whether the keys take a share of a known memory limit that matters. The caller holds the lock.
func (m *machine) holdsMuch() bool {
	limit := m.resources.Load().MemoryLimit
	return limit > 0 && m.core.DBs[0].Total.Bytes > limit/negligibleShare
}

// beginLoading drops the keys. Reads and snapshots fail until endLoading. The caller holds the lock. Not every node
// calls it, so it must drop nothing that a restore keeps.
func (m *machine) beginLoading() {
	if m.holdsMuch() {
		m.snapshots.Release()
	}
	m.exports.Fail(slotmove.ErrReplaced)
	m.failed = true
	m.loading.Store(true)
	m.core.DBs, m.writeTx = engine.NewDatabases(len(m.core.DBs)), engine.Tx{}
	setOwned(m.core.DBs, m.core.Slots)
	m.publish()
}

// endLoading follows the replacement of the keys, whether or not they were dropped first. The caller holds the lock.
func (m *machine) endLoading() {
	if m.loading.Swap(false) {
		m.failed = m.core.Events.Concealed
	}
}

// readRefusal is the reply to reads while failed is set.
func (m *machine) readRefusal() string {
	if m.Loading() {
		return "LOADING Redis is loading the dataset in memory"
	}
	return "CLUSTERDOWN this node could not apply the log and is stopping; the read was not served"
}

// MeasureRDB returns what Memory would be with the keys of an RDB file, and with the indexes that a backup defines. It
// holds one value at a time, and fails with rdb.ErrValueTooLarge at one of more than valueBytesMax. It leaves out
// values of unsupported types, and keys that expire at or before now.
func MeasureRDB(src io.Reader, now, valueBytesMax int64) (int64, error) {
	return rdbsize.Measure(src, MemoryBase, now, clampToInt(valueBytesMax))
}

func clampToInt(n int64) int { return int(min(n, math.MaxInt)) }
