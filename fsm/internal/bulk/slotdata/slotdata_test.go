package slotdata

import (
	"errors"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// Whole moves need the commands, and are tested in package fsm.

func journalOf(key string, bytesMax int) *Journal {
	slot := slots.Of([]byte(key))
	return &Journal{Slots: slots.Range(slot, slot), BytesMax: bytesMax}
}

func TestJournalRecordsACallThatChangesAnyOfItsKeys(t *testing.T) {
	for _, keys := range [][]string{{"moving", "other"}, {"other", "moving"}} {
		j := journalOf("moving", 100)
		j.BeginCall(new(engine.Tx))
		for _, key := range keys {
			j.Changing(key)
		}
		if !j.changed {
			t.Errorf("a call that changes %q is left out", keys)
		}
	}
}

// The move must fail even if the changes that were too many are rolled back, since later ones are not recorded.
func TestJournalThatHasOverflowedStaysFailed(t *testing.T) {
	size := len(appendKey(nil, recordRemove, 0, "k"))
	for bytesMax, want := range map[int]error{size: nil, size - 1: ErrBacklog} {
		j := journalOf("k", bytesMax)
		j.Savepoint()
		j.Dropping(0, "k")
		j.Dropping(0, "k")
		j.Rollback()
		j.Dropping(0, "k")
		if c, err := j.Take(); !errors.Is(err, want) || (len(c.Records) == size) != (want == nil) {
			t.Errorf("with room for %d bytes: %q, %v", bytesMax, c.Records, err)
		}
	}
}

func TestImportBatchThatPanicsFails(t *testing.T) {
	broken, all := &engine.State{Data: engine.Data{DBs: []*store.Keyspace{nil}}}, slots.All()
	var sizes store.SizeRule
	err := Apply(broken, &all, 0, sizes, appendKey(nil, recordRemove, 0, "k"))
	if !errors.Is(err, errMalformed) || broken.LastPanic.Load() == nil {
		t.Errorf("got %v", err)
	}
}
