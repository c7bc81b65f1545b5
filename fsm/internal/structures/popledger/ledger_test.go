package popledger

import "testing"

func noSlot() int { return 0 }

func owes(l *Ledger, key Key, number uint64) bool {
	r, _ := l.Owed(key, number, 0)
	return r != nil
}

func TestFullLedgerForgetsTheKeyThatWasPoppedLongestAgo(t *testing.T) {
	var l Ledger
	for hash := range uint64(keysMax) {
		l.NotePop(Key{Hash: hash}, 1, noSlot)
	}
	l.NotePop(Key{Hash: 0}, 2, noSlot)
	l.NotePop(Key{Hash: keysMax}, 3, noSlot)
	if !owes(&l, Key{Hash: 0}, 1) || owes(&l, Key{Hash: 1}, 1) || !owes(&l, Key{Hash: 2}, 1) {
		t.Error("another key than the second was forgotten")
	}
}

func TestForgottenReturnCannotBeRepeated(t *testing.T) {
	var l Ledger
	var key Key
	for range returnsMax + 2 {
		number := l.NotePop(key, 1, noSlot)
		r, _ := l.Owed(key, number, 0)
		l.NoteReturn(r, Return{Number: number})
	}
	last := l.NotePop(key, 1, noSlot)
	var loaded Ledger
	l.Each(func(record []byte) {
		if !loaded.Load(record) || new(Ledger).Load(record[:len(record)-1]) {
			t.Error("a whole record is refused, or a short one is taken")
		}
	})
	for number := range last + 2 {
		if owes(&loaded, key, number) != (number == last) || loaded.returns > returnsMax {
			t.Fatalf("pop %d of %d is judged wrongly, with %d returns", number, last, loaded.returns)
		}
	}
}
