package clusterclient

import (
	"encoding/binary"
	"encoding/json"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/slots"
)

// ReplaySlots returns a shard's slot state after a command entry of its log, without touching any key. It serves to
// foresee which slots a log holds, and lets each sweep delete all garbage. It ignores entries that it cannot read.
func ReplaySlots(s *slots.State, shard string, entry []byte) *slots.State {
	h, body, err := fsm.DecodeEntry(entry)
	if err != nil {
		return s
	}
	var step slots.Step
	switch h.Kind {
	case fsm.EntrySlots: // See fsm.AppendSlots.
		size, n := binary.Uvarint(body)
		if n <= 0 || size > uint64(len(body)-n) || json.Unmarshal(body[n:][:size], &step) != nil {
			return s
		}
	case fsm.EntryRecover:
		var r fsm.Recovery
		if json.Unmarshal(body, &r) != nil {
			return s
		}
		step = slots.Step{Op: slots.OpFence, Incarnation: r.Incarnation}
	default:
		return s
	}
	if step.Op == slots.OpSweep {
		step.Slots = slots.All()
	}
	next, _ := s.Apply(shard, h.Time, step) // A step that is refused changes nothing.
	return next
}
