package fsm

import (
	"errors"
	"strconv"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/entries/units"
)

// Reading ahead sees calls before they are checked. It must tolerate them all, and change nothing.
func TestPrefetchChangesNothing(t *testing.T) {
	fill := []string{"MSET"}
	for i := range units.PrefetchKeysMin {
		fill = append(fill, strconv.Itoa(i), "1")
	}
	var body []byte
	for _, db := range []int{0, 1, 2, -1} { // full, empty, and two that do not exist
		txn := []command.Call{{}}
		for i := range 70 {
			args := words("INCR", strconv.Itoa(i*1000))
			body, txn = command.AppendCall(body, db, args), append(txn, command.Call{DB: db, Args: args})
		}
		body = command.AppendTxn(command.AppendTxn(body, nil, txn), nil, nil)
		body = command.AppendCall(body, db, words("DBSIZE"))
	}
	filling := command.AppendCall(nil, 0, words(fill...))
	plain, prefetching := newMachine(), newMachine()
	applyNext(t, plain, rawEntry(EntryInit, testTime, genesis(t, 2)))
	applyNext(t, plain, append(rawEntry(EntryCalls, testTime, filling), body...))
	applyNext(t, prefetching, rawEntry(EntryInit, testTime, genesis(t, 2)))
	applyNext(t, prefetching, rawEntry(EntryCalls, testTime, filling))
	applyNext(t, prefetching, rawEntry(EntryCalls, testTime, body))
	if plain.reader.Prefetches() || !prefetching.reader.Prefetches() {
		t.Fatal("only the second machine should prefetch")
	}
	if plain.Digest() != prefetching.Digest() {
		t.Error("the states differ")
	}
	cut := rawEntry(EntryCalls, testTime, body[:len(body)-1])
	if err := prefetching.Apply(prefetching.Index()+1, cut, nil); !errors.Is(err, ErrEntryCorrupt) {
		t.Errorf("a truncated entry returned %v", err)
	}
}
