package cluster

import (
	"context"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/writes/poison"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// A parked applier returns committed entries to Raft unapplied, so that the node keeps voting and storing entries. It
// takes no snapshot, so they stay in the log, and it reads them from there when it resumes.

// park sets committed entries aside.
func (a *applier) park(logs []*raft.Log) {
	a.setAside = max(a.setAside, logs[len(logs)-1].Index)
	if a.guard.Park(logs) {
		e := a.guard.Parked()
		a.n.life.Go(func() { a.n.parking.WhileParked(e) })
	}
}

// resume applies the entries that were set aside, if the guard allows it.
func (a *applier) resume() {
	a.turn <- struct{}{}
	defer func() { <-a.turn }()
	from, ok := a.guard.Resume()
	if !ok {
		return
	}
	a.n.log.Warn("this node applies its log again", "index", from)
	for index := from; index <= a.setAside && a.err() == nil; index++ {
		l := new(raft.Log)
		switch err := a.n.logs.GetLog(index, l); {
		case a.n.isStopping():
			a.stop(command.ErrClosed) // The state is behind what Raft takes for applied, so no snapshot may be taken.
		case err != nil:
			a.stop(err)
			a.n.fatal(fmt.Errorf("%w: read entry %d: %w", command.ErrFailed, index, err))
		case l.Type == raft.LogCommand || l.Type == raft.LogConfiguration: // Raft passes no others to a state machine
			a.applyCommitted([]*raft.Log{l})
		}
	}
}

// reached lowers an index that Raft takes for applied to what a parked node has really applied.
func (a *applier) reached(index uint64) uint64 {
	if e := a.guard.Parked(); e != nil {
		return min(index, e.Index-1)
	}
	return index
}

// ParkedEntry describes an entry that a node does not apply, because it has died in it more than once.
type ParkedEntry = poison.Entry

// ApplyProgress is a word of memory that outlives the process. A node whose Storage has none never parks.
type ApplyProgress = poison.Progress

// The operations on a parked entry, under the names that operators use.
const (
	OpVoidEntry  = poison.OpVoidEntry
	OpRetryEntry = poison.OpRetryEntry
)

// ErrVoidTryAgain ends an error of VoidEntry that will pass, such as an election or a node that is not parked yet.
var ErrVoidTryAgain = poison.ErrTryAgain

// RetryEntry makes every parked member that it reaches try its entry again.
func (n *Node) RetryEntry(ctx context.Context) error { return n.parking.RetryEntry(ctx) }

// VoidEntry makes the entry that all members are parked at void, from any node. Members in retire are removed from the
// cluster if they cannot prove that no client saw the entry. It may be repeated after any error.
func (n *Node) VoidEntry(ctx context.Context, index uint64, retire []string) error {
	return n.parking.VoidEntry(ctx, index, retire)
}

func (n *Node) openGuard() (*poison.Guard, error) {
	s := n.cfg.Storage
	return poison.Open(poison.Config{
		Stable: s.FallibleStable(), // The guard writes while the machine is locked.
		Log:    n.logs, Proves: fsm.Level(s.Level()) >= release.LevelGuards, Fail: n.StorageFailed, Progress: s.ApplyProgress(),
	})
}
