package fsm

import (
	"cmp"

	"github.com/redoubtdb/redoubt/fsm/internal/slotmove"
	"github.com/redoubtdb/redoubt/fsm/slots"
)

// SlotBacklogBytesMax is the backlog at which an export fails, unless the node's memory limit asks for less.
const SlotBacklogBytesMax = 512 << 20

// slotBacklogShare is the inverse of the share of a memory limit that a backlog may take. The values that its writes
// have replaced stay in the copy, and take about as much again.
const slotBacklogShare = 8

// SlotBacklogLimit returns the backlog at which an export of this node fails. It takes no lock.
func (m *Machine) SlotBacklogLimit() int {
	if limit := m.resources.MemoryLimit; limit > 0 {
		return int(min(limit/slotBacklogShare, SlotBacklogBytesMax))
	}
	return SlotBacklogBytesMax
}

// SlotExport produces the batches of a move at its source. Next returns a copy of the slots, and then their changes up
// to the release. Backlog returns the size of the changes that wait, and Close ends the export.
type SlotExport = slotmove.SlotExport

// ExportSlots starts the export of a move whose slots this shard could release now. The caller must close it.
func (m *Machine) ExportSlots(move slots.Move) (*SlotExport, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	_, err := m.nextSlots(slots.Step{Op: slots.OpRelease, Move: &move})
	if err = cmp.Or(err, m.core.Slots.CheckRelease(&move)); err != nil { // The step alone accepts a repeated release.
		return nil, err
	}
	return m.exports.Open(move, m.SlotBacklogLimit())
}
