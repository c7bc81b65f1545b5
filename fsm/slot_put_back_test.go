package fsm

import "testing"

func TestOnlyTheMoveOfItsSlotPreventsAPutBack(t *testing.T) {
	m, peer := foundedMachine(t)
	applyUnit(t, m, appendLine(nil, "RPUSH q job"))
	applyUnit(t, m, appendLine(nil, "BLPOP q 0"))
	popped := m.core.Index
	peer.take(slotsOfKeys("other"))
	peer.sweepAll()
	if !m.PopUnseen([]byte("q"), popped, 0) {
		t.Error("the move of another slot has made the pop final")
	}
	peer.release(slotsOfKeys("q"))
	if m.PopUnseen([]byte("q"), popped, 0) {
		t.Error("the pop can be put back at a shard that has given its slot away")
	}
}
