package cluster

import (
	"errors"
	"io"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/disk/compaction"
	"github.com/redoubtdb/redoubt/cluster/internal/disk/diskspace"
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
	n := new(Node)
	n.compactor = compaction.New(compaction.Config{Raft: emptyLog{}, Machine: machine, Disk: new(diskspace.Monitor)})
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
