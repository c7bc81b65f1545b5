package cluster

import (
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// A parked applier returns committed entries to Raft unapplied, so that the node keeps voting and storing entries. It
// takes no snapshot, so they stay in the log, and it reads them from there when it resumes.

// park sets committed entries aside.
func (a *applier) park(logs []*raft.Log) {
	a.setAside = max(a.setAside, logs[len(logs)-1].Index)
	if a.guard.Park(logs) {
		e := a.guard.Parked()
		a.n.spawn(func() { a.n.whileParked(e) })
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
			a.fail(command.ErrClosed) // The state is behind what Raft takes for applied, so no snapshot may be taken.
		case err != nil:
			a.fail(err)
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
