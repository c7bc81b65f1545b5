package cluster

import (
	"errors"
	"io"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/consensus/logtail"
	"github.com/redoubtdb/redoubt/cluster/internal/dataset/consistency"
	"github.com/redoubtdb/redoubt/cluster/internal/disk/compaction"
	"github.com/redoubtdb/redoubt/cluster/internal/disk/diskspace"
	"github.com/redoubtdb/redoubt/cluster/internal/writes/blocked"
	"github.com/redoubtdb/redoubt/cluster/internal/writes/poison"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// emptyLog is as much of Raft as the capture of a snapshot needs.
type emptyLog struct{ compaction.Raft }

func (emptyLog) AppendedBytes() uint64 { return 0 }

func idleApplier(t *testing.T) *applier {
	machine, store := fsm.New(), raft.NewInmemStore()
	n := &Node{disk: new(diskspace.Monitor), services: services{checker: new(consistency.Checker)}}
	n.compactor = compaction.New(compaction.Config{Raft: emptyLog{}, Machine: machine, Disk: n.disk})
	guard, err := poison.Open(poison.Config{Stable: store, Log: store})
	testenv.Must(t, err)
	a := newApplier(n, machine)
	a.guard = guard
	return a
}

// Raft labels a snapshot with the last entry that it has handed over, and then deletes the log up to there.
func TestNoSnapshotOfAStateThatLacksEntries(t *testing.T) {
	for name, c := range map[string]struct {
		given func(*applier)
		want  error
	}{
		"a sound node":  {func(*applier) {}, nil},
		"a parked node": {func(a *applier) { a.guard.Park([]*raft.Log{{Index: 1, Term: 1}}) }, poison.ErrParked},
		"a failed node": {func(a *applier) { a.fail(io.ErrUnexpectedEOF) }, command.ErrFailed},
		"a failed log":  {func(a *applier) { a.stop(io.ErrUnexpectedEOF) }, command.ErrFailed},
	} {
		a := idleApplier(t)
		c.given(a)
		if s, err := a.Snapshot(); !errors.Is(err, c.want) || (s == nil) != (c.want != nil) {
			t.Errorf("the snapshot of %s gives the error %v, want %v", name, err, c.want)
		}
	}
}

// A node that resumes is no longer parked, but still applies the entries that it has set aside.
func TestSnapshotWaitsForEntriesThatAreBeingApplied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, taken := idleApplier(t), make(chan error, 1)
		a.turn <- struct{}{}
		go func() {
			_, err := a.Snapshot()
			taken <- err
		}()
		synctest.Wait()
		if len(taken) > 0 {
			t.Fatal("a snapshot is taken amid the entries")
		}
		<-a.turn
		testenv.Must(t, <-taken)
	})
}

// A node whose data directory is deleted fails its log, and its memory may then have the only copy of the data.
func TestOnlyATornStateCannotBeExported(t *testing.T) {
	a := idleApplier(t)
	a.n.applier = a
	a.n.logs = logtail.New(raft.NewInmemStore(), logtail.Hooks{})
	a.n.logs.Fail(io.ErrUnexpectedEOF)
	if result := a.Apply(&raft.Log{Index: 1, Term: 1}); result != io.ErrUnexpectedEOF {
		t.Fatalf("an entry of a failed log gives %v", result)
	}
	if err := (dataHost{a.n}).CatchUp(); err != nil {
		t.Errorf("a state that ends between two entries is refused: %v", err)
	}
	a.fail(io.ErrUnexpectedEOF)
	if err := (dataHost{a.n}).CatchUp(); !errors.Is(err, command.ErrFailed) {
		t.Errorf("a torn state gives the error %v, want %v", err, command.ErrFailed)
	}
}

// A concealed entry leaves a whole state, unless the entry itself has failed too.
func TestConcealedEntryIsExportedOnlyIfWhole(t *testing.T) {
	for _, applyErr := range []error{nil, io.ErrUnexpectedEOF} {
		a := idleApplier(t)
		a.n.applier = a
		a.n.blocked = blocked.New(blocked.Config{})
		a.n.fatalOnce.Do(func() {}) // The storage has already stopped the node.
		a.conceal(io.ErrShortWrite)
		a.conceal(io.ErrClosedPipe)
		if !errors.Is(a.concealed, io.ErrShortWrite) {
			t.Errorf("the first cause is replaced by %v", a.concealed)
		}
		a.abandonBatch(applyErr)
		if a.err() == nil {
			t.Error("the applier would take further entries")
		}
		if err := (dataHost{a.n}).CatchUp(); !errors.Is(err, applyErr) {
			t.Errorf("an export gives the error %v, want %v", err, applyErr)
		}
	}
}
