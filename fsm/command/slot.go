package command

import "github.com/redoubtdb/redoubt/fsm/slots"

// The results of Spec.Slot that are not slots.
const (
	NoSlot    = -1 // the call has no keys
	CrossSlot = -2 // its keys are in several slots
)

// ErrCrossSlot is Redis's error for a call or transaction with keys in several slots.
const ErrCrossSlot = "CROSSSLOT Keys in request don't hash to the same slot"

// Slot returns the hash slot of a call's keys and shard channels, or NoSlot or CrossSlot. Keys that malformed arguments
// announce but lack are ignored, because the executor rejects such a call. Slot allocates only if KeysFunc does.
func (s *Spec) Slot(args [][]byte) int {
	if s.singleKey && len(args) > 1 {
		return slots.Of(args[1])
	}
	slot := NoSlot
	if s.KeysFunc != nil {
		for _, ref := range s.funcKeys(args) {
			slot = JoinSlots(slot, slots.Of(args[ref.Pos]))
		}
		return slot
	}
	for i := range s.Keys {
		k := &s.Keys[i]
		first, last, ok := k.Index, k.Index, true
		if k.Last != 0 || !k.plain() {
			if first = k.begin(args); first == 0 {
				continue
			}
			first, last, ok = k.find(args, first)
		}
		for ; ok && first <= last && last < len(args); first += max(k.Step, 1) {
			slot = JoinSlots(slot, slots.Of(args[first]))
		}
	}
	return slot
}

// SingleKey reports whether the first argument is always the only key, so that no call can span slots.
func (s *Spec) SingleKey() bool { return s.singleKey }

// hasSingleKey reports whether the first argument is always the only key.
func (s *Spec) hasSingleKey() bool {
	return s.KeysFunc == nil && len(s.Keys) == 1 && s.Keys[0].Index == 1 && s.Keys[0].Last == 0 && s.Keys[0].plain()
}

// JoinSlots combines two results of Spec.Slot, as for the calls of a transaction.
func JoinSlots(a, b int) int {
	switch {
	case a == NoSlot:
		return b
	case b == NoSlot || a == b:
		return a
	}
	return CrossSlot
}
