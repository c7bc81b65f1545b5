package slotmove

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/bulk/slotdata"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// Pieces are the pieces of an element or a log entry that is too large for one batch of a move. They are
// replicated state until the last piece arrives. pieces is append-only, so snapshots can share it.
type Pieces struct {
	pieces [][]byte
	bytes  int
}

const (
	// Field is the AUX field of a snapshot that has one piece.
	Field = "redoubt-moving"
	// stagedBytesMax leaves room for a key, a field and a value of 512 MiB each.
	stagedBytesMax = math.MaxInt32
)

// Bytes returns the size of the pieces.
func (s *Pieces) Bytes() int { return s.bytes }

// Add keeps a copy of a piece.
func (s *Pieces) Add(piece []byte) {
	s.pieces, s.bytes = append(s.pieces, slices.Clone(piece)), s.bytes+len(piece)
}

// Write writes each piece as a Field of a snapshot.
func (s *Pieces) Write(w *rdb.Writer) {
	for _, piece := range s.pieces {
		w.Aux(Field, "\x00"+store.UnsafeString(piece))
	}
}

// Import applies the data of a batch to the hidden keys of the move. sizes returns the encoding limits of a level.
func (s *Pieces) Import(to *engine.State, move *slots.Move, data []byte, sizes func(uint32) store.SizeRule) error {
	if len(data) == 0 {
		return nil
	}
	h, records, err := slotdata.CutHeader(data)
	switch {
	case err != nil:
		return err
	case h.Level > to.Level:
		return fmt.Errorf("the source runs at level %d and the target at level %d; upgrade the target",
			h.Level, to.Level)
	case len(records) > stagedBytesMax-s.bytes:
		return errors.New("an element of a value is too large to move")
	case h.Incomplete:
		s.Add(records)
		return nil
	case len(s.pieces) > 0:
		records, *s = slices.Concat(append(s.pieces, records)...), Pieces{}
	}
	return slotdata.Apply(to, &move.Slots, h.Level, sizes(h.Level), records)
}
