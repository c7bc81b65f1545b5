package fsm

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/slotdata"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// stagedRecords are the pieces of an element or a log entry that is too large for one batch of a move. They are
// replicated state until the last piece arrives. pieces is append-only, so snapshots can share it.
type stagedRecords struct {
	pieces [][]byte
	bytes  int
}

const (
	fieldStaged = "redoubt-moving"
	// stagedBytesMax leaves room for a key, a field and a value of 512 MiB each.
	stagedBytesMax = math.MaxInt32
)

func (s *stagedRecords) add(piece []byte) {
	s.pieces, s.bytes = append(s.pieces, slices.Clone(piece)), s.bytes+len(piece)
}

func (s *stagedRecords) write(w *rdb.Writer) {
	for _, piece := range s.pieces {
		w.Aux(fieldStaged, "\x00"+store.UnsafeString(piece))
	}
}

// StagedBytes returns the size of the pieces of a move that wait for their last one.
func (m *Machine) StagedBytes() int {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.staged.bytes
}

// importBatch applies the data of a batch to the hidden keys of the move.
func (m *Machine) importBatch(move *slots.Move, data []byte) error {
	if len(data) == 0 {
		return nil
	}
	h, records, err := slotdata.CutHeader(data)
	switch {
	case err != nil:
		return err
	case Level(h.Level) > m.cluster.Level:
		return fmt.Errorf("the source runs at level %d and the target at level %d; upgrade the target", h.Level, m.cluster.Level)
	case len(records) > stagedBytesMax-m.staged.bytes:
		return errors.New("an element of a value is too large to move")
	case h.Incomplete:
		m.staged.add(records)
		return nil
	case len(m.staged.pieces) > 0:
		records, m.staged = slices.Concat(append(m.staged.pieces, records)...), stagedRecords{}
	}
	return slotdata.Apply(&m.core, &move.Slots, h.Level, Level(h.Level).sizeRule(), records)
}

// dropStaleRecords frees what an import that has ended left staged.
func (m *Machine) dropStaleRecords() {
	if s := m.core.Slots; s == nil || s.Import == nil {
		m.staged = stagedRecords{}
	}
}
