// Package watchdog stops a node in the states from which hashicorp/raft does not recover by itself: a disk write that
// hangs, and a log that ends before Raft believes it does.
package watchdog

import (
	"fmt"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// Host is the node that is watched. No method may wait for Raft or the disk.
type Host interface {
	// Stalled is that of cluster.Storage.
	Stalled() (op string, waiting time.Duration, ok bool)
	// LogEnd returns the last index in the log, and RaftEnd the one that Raft believes in.
	LogEnd() (uint64, error)
	RaftEnd() uint64
	// SnapshotIndex returns the index of the newest snapshot, or 0.
	SnapshotIndex() uint64
	// Fail stops the node.
	Fail(err error)
}

// Watchdog belongs to one goroutine.
type Watchdog struct {
	host             Host
	stallLimit       time.Duration
	logEndMismatches int
}

// New returns a watchdog that allows one disk write to take stallLimit.
func New(stallLimit time.Duration, host Host) *Watchdog {
	return &Watchdog{host: host, stallLimit: stallLimit}
}

// Check must be called periodically.
func (w *Watchdog) Check() {
	w.checkStall()
	w.checkLogEnd()
}

// checkStall stops the node if a disk write hangs. A leader with a stalled disk would otherwise lead forever
// (hashicorp/raft #503, #612, #614).
func (w *Watchdog) checkStall() {
	op, waiting, ok := w.host.Stalled()
	if ok && waiting > w.stallLimit {
		w.host.Fail(fmt.Errorf("%w: the disk has not finished %s for %s", command.ErrFailed, op,
			waiting.Round(time.Millisecond)))
	}
}

// logEndTicks is how many consecutive checks must fail, because the two indexes are not read atomically.
const logEndTicks = 4

// checkLogEnd stops the node if Raft's last index is beyond the end of the log, which happens after installing a
// snapshot that conflicts with the log's tail (hashicorp/raft #697). A restart repairs that.
//
// Raft also believes in too long a log while it replaces a deposed leader's entries, from the cut until it has stored
// the new ones. That takes several syncs. So a look counts only if no entry follows the snapshot, as after its
// installation, and the disk is not writing. checkStall limits how long one write may take.
func (w *Watchdog) checkLogEnd() {
	last, err := w.host.LogEnd()
	if err != nil {
		return
	}
	believed, snapshot := w.host.RaftEnd(), w.host.SnapshotIndex()
	_, writing, _ := w.host.Stalled()
	if believed <= snapshot || last > snapshot || writing > 0 {
		w.logEndMismatches = 0
		return
	}
	if w.logEndMismatches++; w.logEndMismatches >= logEndTicks {
		w.host.Fail(fmt.Errorf("%w: the log ends at %d but Raft expects %d, because a snapshot has replaced its end "+
			"(hashicorp/raft #697); restart the node to recover", command.ErrFailed, last, believed))
	}
}
