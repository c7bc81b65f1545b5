package fsm

import (
	"github.com/redoubtdb/redoubt/fsm/internal/bulk/slotmove"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// StagedBytes returns the size of the pieces of a move that wait for their last one.
func (m *machine) StagedBytes() int {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.staged.Bytes()
}

// dropStaleRecords frees what an import that has ended left staged.
func (m *machine) dropStaleRecords() {
	if s := m.core.Slots; s == nil || s.Import == nil {
		m.staged = slotmove.Pieces{}
	}
}

// importBatch applies the data of a batch to the hidden keys of the move.
func (m *machine) importBatch(step *slots.Step, data []byte) error {
	if err := m.feeds().CheckHandover(step.Batch.Feeds); err != nil {
		return err
	}
	return m.staged.Import(&m.core, step.Move, data, func(level uint32) store.SizeRule { return Level(level).sizeRule() })
}
