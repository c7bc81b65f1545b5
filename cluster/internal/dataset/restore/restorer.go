// Package restore replaces a cluster's data with a backup that arrives through the log in parts (docs/adr/0025).
//
// The leader checks each step before it logs it, so that no entry is committed that a member could not apply or hold.
// Every node loads the complete backup in the background. A Restorer is safe for concurrent use.
package restore

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/dataset/capacity"
	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
)

const (
	// PartBytesMax limits the part of a backup that one entry carries. Larger entries delay heartbeats.
	PartBytesMax = 256 << 10
	// BytesMax limits the size of a backup.
	BytesMax = 1 << 40
	// idleTimeout is how long a restore may be idle before the leader drops it. It takes space, and its client
	// may be gone.
	idleTimeout = 2 * time.Minute
)

// Progress is the progress of a restore on this node.
type Progress struct {
	// ID identifies the current restore, or is 0. The next two fields are its total and received bytes.
	ID              uint64
	Bytes, Received int64
	// Loaded is set once this node has parsed the complete backup. Problem is set if that failed.
	Loaded  bool
	Problem error
	// Restored is the ID of the last restore that has taken effect.
	Restored uint64
}

// Host is the node that restores.
type Host interface {
	// Leading reports whether the node serves as the leader.
	Leading() bool
	// LogTime returns the log's time in Unix milliseconds.
	LogTime() int64
	// Append logs an entry and waits until it is applied. Its error is one for api.OutcomeOf.
	Append(kind fsm.EntryKind, body []byte) error
	// AwaitDisk waits until the given bytes may be logged, or returns why they may not.
	AwaitDisk(bytes int) error
	// DiskSpace returns the free bytes on the node's disk, or 0 if they are unknown, and whether space is low.
	DiskSpace() (free uint64, low bool)
}

// Config configures a Restorer. All fields are required.
type Config struct {
	Host     Host
	Machine  *fsm.Machine
	Capacity *capacity.Limits
	Group    *lifecycle.Group
	Log      *slog.Logger
}

// Restorer is one node's part in restores.
type Restorer struct {
	cfg    Config
	loader loader
}

// New returns a Restorer.
func New(cfg Config) *Restorer { return &Restorer{cfg: cfg} }

// loader tracks the background loading of a completely received backup.
type loader struct {
	mu      sync.Mutex
	id      uint64 // the restore that the other fields describe
	loaded  bool
	problem error
	ended   int64 // the log time at which loading finished, or 0
}

// Progress returns the progress of the current restore.
func (rs *Restorer) Progress() Progress {
	current, last := rs.cfg.Machine.Restoring()
	var r Progress
	if last != nil {
		r.Restored = last.ID
	}
	if current == nil {
		return r
	}
	r.ID, r.Bytes, r.Received = current.ID, current.Bytes, current.Received
	rs.loader.mu.Lock()
	defer rs.loader.mu.Unlock()
	if rs.loader.id == current.ID {
		r.Loaded, r.Problem = rs.loader.loaded, rs.loader.problem
	}
	return r
}

// Step runs one step of a restore on the leader. A repeated or out-of-order step has no effect, so retries are safe;
// Progress shows the result. Clients see no change before RestoreEnd.
func (rs *Restorer) Step(s fsm.RestoreStep, part []byte) (command.Outcome, error) {
	switch {
	case !rs.cfg.Host.Leading():
		return command.Refused, command.ErrNotLeader
	case len(part) > PartBytesMax:
		return command.Refused, fmt.Errorf("%w: a part of %d bytes exceeds the maximum of %d",
			command.ErrTooLarge, len(part), PartBytesMax)
	case s.Bytes > BytesMax:
		return command.Refused, fmt.Errorf("a backup of %d bytes exceeds the maximum of %d",
			s.Bytes, int64(BytesMax))
	case s.Op != fsm.RestoreDrop:
		if err := rs.admit(s, len(part)); err != nil {
			return command.Refused, err
		}
	}
	body, err := fsm.AppendRestore(make([]byte, 0, len(part)+headBytes), s)
	if err != nil {
		return command.Refused, err
	}
	if err := rs.cfg.Host.Append(fsm.EntryRestore, append(body, part...)); err != nil {
		return api.OutcomeOf(err)
	}
	if s.Op == fsm.RestoreEnd {
		rs.cfg.Log.Warn("replaced the data with a backup", "restore", s.ID)
	}
	return command.Applied, nil
}

// diskCopies is how often a part is on a node's disk: in the log, and in the scratch file where it waits.
const diskCopies = 2

// admit returns why a step must not be logged.
func (rs *Restorer) admit(s fsm.RestoreStep, partBytes int) error {
	if err := rs.cfg.Machine.CheckRestore(); err != nil {
		return err
	}
	if err := rs.cfg.Host.AwaitDisk(diskCopies * partBytes); err != nil {
		return err
	}
	switch s.Op {
	case fsm.RestoreBegin:
		space, _ := rs.cfg.Host.DiskSpace()
		if free := int64(space); free > 0 && free < diskCopies*s.Bytes {
			return fmt.Errorf("a backup of %s needs %s on each node's disk, and the leader has %s free",
				capacity.MiB(s.Bytes), capacity.MiB(diskCopies*s.Bytes), capacity.MiB(free))
		}
		return rs.cfg.Capacity.CheckBackup(s.Bytes) // The keys take about as much as the file, or more.
	case fsm.RestoreEnd:
		return rs.prepareBackup(s.ID) // never log an entry that cannot be applied
	}
	return nil
}

// prepareBackup decodes a complete backup, and checks that all members can hold it.
func (rs *Restorer) prepareBackup(id uint64) error {
	memory, err := rs.cfg.Machine.PrepareBackup(id)
	if err != nil {
		return err
	}
	return rs.cfg.Capacity.CheckBackup(memory)
}

// headBytes is an upper bound on the size of a step without its part.
const headBytes = 256

// Advance runs periodically on every node. It prepares a completely received backup, so that the final
// entry applies quickly. The leader also drops an abandoned restore.
func (rs *Restorer) Advance() {
	current, _ := rs.cfg.Machine.Restoring()
	if current == nil || rs.cfg.Machine.Loading() {
		return
	}
	if current.Received == current.Bytes && rs.loader.begin(current.ID) {
		rs.cfg.Group.Go(func() { rs.loader.end(current.ID, rs.prepareBackup(current.ID), rs.cfg.Host.LogTime()) })
	}
	if rs.cfg.Host.Leading() && rs.loader.abandoned(current, rs.cfg.Host.LogTime()) {
		rs.cfg.Log.Warn("dropping an abandoned restore; the data are unchanged", "restore", current.ID)
		_, _ = rs.Step(fsm.RestoreStep{Op: fsm.RestoreDrop, ID: current.ID}, nil) // the next tick retries a failure
	}
}

func (r *loader) begin(id uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.id == id {
		return false
	}
	r.id, r.loaded, r.problem, r.ended = id, false, nil, 0
	return true
}

func (r *loader) end(id uint64, err error, at int64) {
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
func (r *loader) abandoned(current *fsm.Restoring, now int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	since := current.LastStepAt
	if current.Received == current.Bytes && r.id == current.ID {
		if r.ended == 0 {
			return false
		}
		since = max(since, r.ended)
	}
	return now-since > idleTimeout.Milliseconds()
}
