package fsm

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/memory/evict"
)

// inputTimeout is far longer than any input needs, so exceeding it means a hang.
const inputTimeout = time.Minute

// watchdog turns a hang into a panic, so that the fuzzer saves the input.
func watchdog() (stop func() bool) {
	return time.AfterFunc(inputTimeout, func() {
		panic(fmt.Sprintf("an input is at work for %s", inputTimeout))
	}).Stop
}

// FuzzApply applies arbitrary bytes as an entry. It must succeed deterministically or fail with a sentinel error.
func FuzzApply(f *testing.F) {
	p := command.NewProposal(nil)
	p.AddCall(0, words("SET", "k", "v", "PX", "5"))
	p.AddTxn([]command.Watch{{Key: []byte("k"), Version: 1}}, []command.Call{{Args: words("INCR", "n")}, {}})
	f.Add(rawEntry(EntryCalls, testTime, p.Body))
	f.Add(append(AppendEntryHeader(nil, EntryHeader{Kind: EntryExpire, Time: testTime + 10}), 9, 0, 0, 0))
	f.Add(rawEntry(EntryInit, 0, `{"cluster_id":"x","databases":4}`))
	f.Add(rawEntry(EntryMember, 0, `{"id":"n1"}`))
	f.Add(entryOf(testTime, 0, []string{"SETRANGE", "k", "536870911", "x"}, []string{"APPEND", "k", ""}))
	set := entryOf(testTime, 0, []string{"SET", "k", "v"})
	set[1] = byte(EntryCallsOOM)
	f.Add(set)
	f.Add(rawEntry(EntryEvict, 0, evict.Append(nil, 1, 1, "k")))
	f.Add([]byte{1})
	f.Fuzz(func(t *testing.T, data []byte) {
		defer watchdog()()
		a, b := newMachine(), newMachine()
		errA, errB := a.Apply(1, data, nil), b.Apply(1, data, nil)
		if (errA == nil) != (errB == nil) {
			t.Fatalf("%v here, %v there", errA, errB)
		}
		if errA != nil && !errors.Is(errA, ErrEntryCorrupt) && !errors.Is(errA, ErrEntryVersion) && !errors.Is(errA, ErrLevel) {
			t.Fatal(errA)
		}
		if p := a.TakePanic(); p != "" {
			t.Fatal(p)
		}
		if errA == nil && a.Digest() != b.Digest() {
			t.Fatal("the digests differ")
		}
	})
}
