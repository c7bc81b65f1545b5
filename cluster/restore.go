package cluster

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/pacer"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
)

const (
	// RestorePartBytesMax limits the part of a backup that one entry carries. Larger entries delay heartbeats.
	RestorePartBytesMax = 256 << 10
	// RestoreBytesMax limits the size of a backup.
	RestoreBytesMax = 1 << 40
	// restoreIdleTimeout is how long a restore may be idle before the leader drops it. It takes space, and its client
	// may be gone.
	restoreIdleTimeout = 2 * time.Minute
	// backupsMax limits concurrent backups, each of which retains the values overwritten since it began.
	backupsMax = 4
)

var errBackups = fmt.Errorf("%d backups are in progress on this node; try again later", backupsMax)

// WriteBackup writes the applied state as an RDB file with checksums and the metadata that a restore needs.
func (n *Node) WriteBackup(w io.Writer) error {
	defer n.backups.Add(-1)
	if n.backups.Add(1) > backupsMax {
		return errBackups
	}
	e, err := n.Export()
	if err != nil {
		return err
	}
	return e.s.WriteBackup(pacer.NewWriter(w, pacerHost{n}), fsm.BackupMeta{
		NodeID: n.cfg.NodeID, Term: e.term, Version: n.cfg.Version, TimeMilli: n.cfg.Clock.Now().UnixMilli(),
	})
}

// RestoreProgress is the progress of a restore on this node.
type RestoreProgress struct {
	// ID identifies the current restore, or is 0. The next two fields are its total and received bytes.
	ID              uint64
	Bytes, Received int64
	// Loaded is set once this node has parsed the complete backup. Problem is set if that failed.
	Loaded  bool
	Problem error
	// Restored is the ID of the last restore that has taken effect.
	Restored uint64
}

// restoreLoader tracks the background loading of a completely received backup.
type restoreLoader struct {
	mu      sync.Mutex
	id      uint64 // the restore that the other fields describe
	loaded  bool
	problem error
	ended   int64 // the log time at which loading finished, or 0
}

// Restoring returns the progress of the current restore.
func (n *Node) Restoring() RestoreProgress {
	current, last := n.machine.Restoring()
	var r RestoreProgress
	if last != nil {
		r.Restored = last.ID
	}
	if current == nil {
		return r
	}
	r.ID, r.Bytes, r.Received = current.ID, current.Bytes, current.Received
	n.restores.mu.Lock()
	defer n.restores.mu.Unlock()
	if n.restores.id == current.ID {
		r.Loaded, r.Problem = n.restores.loaded, n.restores.problem
	}
	return r
}

// Restore runs one step of a restore on the leader. A repeated or out-of-order step has no effect, so retries are safe;
// Restoring shows the result. Clients see no change before RestoreEnd.
func (n *Node) Restore(s fsm.RestoreStep, part []byte) (command.Outcome, error) {
	switch {
	case !n.Leading():
		return command.Refused, command.ErrNotLeader
	case len(part) > RestorePartBytesMax:
		return command.Refused, fmt.Errorf("%w: a part of %d bytes exceeds the maximum of %d", command.ErrTooLarge, len(part), RestorePartBytesMax)
	case s.Bytes > RestoreBytesMax:
		return command.Refused, fmt.Errorf("a backup of %d bytes exceeds the maximum of %d", s.Bytes, int64(RestoreBytesMax))
	case s.Op != fsm.RestoreDrop:
		if err := n.admitRestore(s, len(part)); err != nil {
			return command.Refused, err
		}
	}
	body, err := fsm.AppendRestore(make([]byte, 0, len(part)+restoreHeadBytes), s)
	if err != nil {
		return command.Refused, err
	}
	if err := n.applyRaw(fsm.EntryRestore, append(body, part...), n.LogTime()); err != nil {
		return outcomeOf(err)
	}
	if s.Op == fsm.RestoreEnd {
		n.log.Warn("replaced the data with a backup", "restore", s.ID)
	}
	return command.Applied, nil
}

// restoreCopies is how often a part is on a node's disk: in the log, and in the scratch file where it waits.
const restoreCopies = 2

// admitRestore returns why a step must not be logged.
func (n *Node) admitRestore(s fsm.RestoreStep, partBytes int) error {
	if err := n.machine.CheckRestore(); err != nil {
		return err
	}
	if err := n.disk.awaitCredit(restoreCopies * partBytes); err != nil {
		return err
	}
	switch s.Op {
	case fsm.RestoreBegin:
		if free := int64(n.disk.free.Load()); free > 0 && free < restoreCopies*s.Bytes {
			return fmt.Errorf("a backup of %s needs %s on each node's disk, and the leader has %s free",
				mib(s.Bytes), mib(restoreCopies*s.Bytes), mib(free))
		}
		return n.checkBackupCapacity(s.Bytes) // The keys take about as much as the file, or more.
	case fsm.RestoreEnd:
		return n.prepareBackup(s.ID) // never log an entry that cannot be applied
	}
	return nil
}

// prepareBackup decodes a complete backup, and checks that all members can hold it.
func (n *Node) prepareBackup(id uint64) error {
	memory, err := n.machine.PrepareBackup(id)
	if err != nil {
		return err
	}
	return n.checkBackupCapacity(memory)
}

// restoreHeadBytes is an upper bound on the size of a step without its part.
const restoreHeadBytes = 256

// advanceRestore runs periodically on every node. It prepares a completely received backup, so that the final
// entry applies quickly. The leader also drops an abandoned restore.
func (n *Node) advanceRestore() {
	current, _ := n.machine.Restoring()
	if current == nil || n.machine.Loading() {
		return
	}
	if current.Received == current.Bytes && n.restores.begin(current.ID) {
		n.spawn(func() { n.restores.end(current.ID, n.prepareBackup(current.ID), n.LogTime()) })
	}
	if n.Leading() && n.restores.abandoned(current, n.LogTime()) {
		n.log.Warn("dropping an abandoned restore; the data are unchanged", "restore", current.ID)
		_, _ = n.Restore(fsm.RestoreStep{Op: fsm.RestoreDrop, ID: current.ID}, nil) // the next tick retries a failure
	}
}

func (r *restoreLoader) begin(id uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.id == id {
		return false
	}
	r.id, r.loaded, r.problem, r.ended = id, false, nil, 0
	return true
}

func (r *restoreLoader) end(id uint64, err error, at int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.id != id:
	case errors.Is(err, fsm.ErrNotRestoring): // A snapshot has interrupted it, and may hold the same restore.
		r.id = 0
	default:
		r.loaded, r.problem, r.ended = err == nil, err, at
	}
}

// abandoned reports whether a restore has been idle too long. Loading does not count, because the client waits for it.
func (r *restoreLoader) abandoned(current *fsm.Restoring, now int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	since := current.LastStepAt
	if current.Received == current.Bytes && r.id == current.ID {
		if r.ended == 0 {
			return false
		}
		since = max(since, r.ended)
	}
	return now-since > restoreIdleTimeout.Milliseconds()
}
