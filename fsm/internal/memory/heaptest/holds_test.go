package heaptest

import (
	"errors"
	"io"
	"testing"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/process/heaproom"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// All data are overwritten twenty times, each time under a new snapshot.
func TestSnapshotsAreGivenUpBeforeTheyFillTheHeap(t *testing.T) {
	n := newNode(t)
	setup, _ := n.encode(shape{}.expand("SETRANGE s 1000000 x;«4×BITOP NOT k# s;»"))
	overwrite, _ := n.encode(shape{}.expand("«4×BITOP NOT k# s;»"))
	n.put(fsm.EntryBudget, fsm.Budget{Peak: 1 << 30})
	n.apply(setup)
	limit := settledHeap() + 24<<20
	defer heaproom.Watch(limit, n.Memory)()
	kept := n.Snapshot()
	kept.Keep()
	var all []*fsm.Snapshot
	for range 20 {
		all = append(all, n.Snapshot())
		n.apply(overwrite)
	}
	if heap := settledHeap(); heap > limit+limit/10 {
		t.Errorf("the heap has %s, with a limit of %s", mib(heap), mib(limit))
	}
	if _, err := all[1].WriteTo(io.Discard); !errors.Is(err, fsm.ErrSnapshotReleased) {
		t.Errorf("an early snapshot: %v", err)
	}
	_, err := kept.WriteTo(io.Discard)
	testenv.Must(t, err)
}
