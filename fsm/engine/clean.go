package engine

import (
	"github.com/redoubtdb/redoubt/fsm/internal/memory/defrag"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/segment"
	"github.com/redoubtdb/redoubt/internal/base/process/heaproom"
)

// Replaced items leave dead space in their segments, which the budget does not count (docs/adr/0063). The cleaner runs
// after each entry and between the calls of a long one, and allows less dead space the fuller the node is.

// These are shares of the live items, in percent. At 20 % a write moves about two items, and at 5 % about ten.
const (
	pacedWasteMax = 20
	pacedWasteMin = 5
	firmWasteMax  = 1000
	firmWasteMin  = 8
)

// Under writes a smaller dataset may have busyWasteBytes of dead space, but at most busyWasteMax percent. Its writes
// then move few items, and it takes no more memory than the garbage of a heap of objects would.
const (
	busyWasteBytes = 64 << 20
	busyWasteMax   = 100
)

// These are shares of the heap's limit, in percent. Dead space may usually take half of what the data leave of
// pacedHeapPercent. It may never take the heap beyond firmHeapPercent, unless it is at its minimum.
const (
	pacedHeapPercent = 85
	firmHeapPercent  = 92
)

const (
	// cleanedDatabasesMax is how many databases are looked at in one go. If there are more, they take turns.
	cleanedDatabasesMax = 64
	// catchUpBytes is the dead space of a database that one call of CatchUp reclaims, in about 0.2 ms.
	catchUpBytes = segment.Bytes
)

// cleaningPolicy returns the policy for a moment at which a command takes the given bytes beside the data.
func (m *State) cleaningPolicy(working int64) segment.Policy {
	limit, data := heaproom.Watched()
	data = max(data, m.DBs[0].Total.Bytes)
	onePercent := data/100 + 1
	paced := min(max(busyWasteBytes/onePercent, pacedWasteMax), busyWasteMax)
	if limit == 0 {
		return segment.Policy{Paced: paced, Firm: firmWasteMax}
	}
	room := func(percent int64) int64 { return limit/100*percent - data }
	return segment.Policy{
		Paced: min(max(room(pacedHeapPercent)/2/onePercent, pacedWasteMin), paced),
		Firm:  min(max((room(firmHeapPercent)-working)/onePercent, firmWasteMin), firmWasteMax),
	}
}

// Clean reclaims dead space in proportion to what has been replaced. No executor may be running.
func (m *State) Clean() { m.clean(m.cleaningPolicy(0), cleanedDatabasesMax) }

// CatchUp is Clean for the dead space that remains when no writes come, as after a snapshot. It reports whether there
// was any.
func (m *State) CatchUp() bool {
	p := m.cleaningPolicy(0)
	if m.Seq == m.Heap.caughtUpAt {
		p.Paced = min(p.Paced, pacedWasteMax)
	}
	m.Heap.caughtUpAt = m.Seq
	p.ExtraBytes = catchUpBytes
	cleaned := m.clean(p, cleanedDatabasesMax)
	m.noteMoved(m.Heap.defrag.CatchUp(m.dataset()))
	return cleaned || m.Heap.defrag.Running()
}

func (m *State) dataset() defrag.Dataset {
	database := func(index int) defrag.Database { return m.DBs[index].Movable() }
	return defrag.Dataset{Bytes: m.DBs[0].Total.Bytes, Databases: len(m.DBs), Database: database}
}

func (m *State) noteMoved(bytes int64) {
	if m.Heap.written += bytes; m.Heap.written >= relieveBytes {
		m.relieve(0)
	}
}

// cleanInCall makes room for a running executor. A snapshot that has just been given up has left dead space behind, and
// the items around it are of an older generation, which no executor modifies in place.
func (m *State) cleanInCall(working int64) {
	p := m.cleaningPolicy(working)
	p.OnlyCopied = true
	m.clean(p, len(m.DBs))
}

func (m *State) clean(p segment.Policy, databases int) (cleaned bool) {
	if cleaningPeriod > 1 && m.Seq%cleaningPeriod != 0 {
		return false
	}
	moved := func(bytes int64) {
		cleaned = true
		m.noteMoved(bytes)
	}
	for range min(databases, len(m.DBs)) {
		if m.Heap.cleanedDB++; m.Heap.cleanedDB >= len(m.DBs) {
			m.Heap.cleanedDB = 0
		}
		ks := m.DBs[m.Heap.cleanedDB]
		ks.Clean(m.Hash, p, moved)
		m.Heap.defrag.Note(ks.Movable().TakeTurnover())
	}
	return cleaned
}
