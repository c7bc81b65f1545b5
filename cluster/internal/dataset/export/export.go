// Package export writes a node's applied state as an RDB file, for Redis replicas, SAVE and backups (docs/adr/0024,
// docs/adr/0025). It works on any node and changes nothing. Everything here is safe for concurrent use.
package export

import (
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/pacer"
	"github.com/redoubtdb/redoubt/fsm"
)

// ErrNoData means that this node does not have a complete copy of the cluster's data.
var ErrNoData = errors.New("this node does not have the cluster's data yet")

// Host is the node whose data are exported.
type Host interface {
	// CatchUp waits until a leader has applied every acknowledged write. It fails if the state is half changed.
	CatchUp() error
	// ConfirmCurrent waits briefly for proof that this node has applied every write acknowledged before the call.
	ConfirmCurrent() error
	// TermOf returns the term of a recently applied entry, or 0 if it is unknown.
	TermOf(index uint64) uint64
}

// Config configures an Exporter. All fields are required.
type Config struct {
	Host          Host
	Machine       *fsm.Machine
	Pacer         pacer.Host
	Clock         api.Clock
	Self, Version string // the node's ID and build
}

// Exporter captures a node's data.
type Exporter struct {
	cfg     Config
	backups atomic.Int32 // backups being written
}

// New returns an Exporter.
func New(cfg Config) *Exporter { return &Exporter{cfg: cfg} }

// Export is a copy-on-write view of the data at one log index. It is written in the snapshot format, an RDB file that
// both Redis and Redoubt can load. Values that are overwritten later stay in memory as long as it is referenced.
type Export struct {
	term  uint64
	s     *fsm.Snapshot
	pacer pacer.Host
}

// Export captures the applied state on any node, pausing writes for microseconds. On the leader it includes every
// acknowledged write. On a follower it may lag; see Export.Index.
func (x *Exporter) Export() (*Export, error) {
	s, err := x.capture()
	if err == nil {
		s, err = s.Visible()
	}
	if err != nil {
		return nil, err
	}
	return &Export{term: x.cfg.Host.TermOf(s.Index()), s: s, pacer: x.cfg.Pacer}, nil
}

// capture returns the whole state, including the users and settings, which only a backup may have.
func (x *Exporter) capture() (*fsm.Snapshot, error) {
	if err := x.cfg.Host.CatchUp(); err != nil {
		return nil, err
	}
	if im := x.cfg.Machine.Import(); x.cfg.Machine.Cluster().ID == "" || im != nil && !im.Synced {
		return nil, ErrNoData
	}
	return x.cfg.Machine.Snapshot(), nil
}

// Index returns the index of the last entry that the data reflect.
func (e *Export) Index() uint64 { return e.s.Index() }

// HasModuleValues reports whether a key has a type that Redis has in a module, such as JSON.
func (e *Export) HasModuleValues() bool { return e.s.HasModuleValues() }

// Term returns the term of the entry at Index, or 0 if a concurrent compaction removed it.
func (e *Export) Term() uint64 { return e.term }

// Keys counts the keys of all databases.
func (e *Export) Keys() int { return e.s.Keys() }

// WriteTo writes the RDB file in pieces of less than 128 KiB, paced like a snapshot (docs/adr/0015). The output is the
// same every time, so writing to io.Discard measures it.
func (e *Export) WriteTo(w io.Writer) (int64, error) {
	size, err := e.s.WriteTo(pacer.NewWriter(w, e.pacer))
	if err != nil {
		return size, fmt.Errorf("write the data of index %d: %w", e.Index(), err)
	}
	return size, nil
}

// backupsMax limits concurrent backups, each of which retains the values overwritten since it began.
const backupsMax = 4

var errBackups = fmt.Errorf("%d backups are in progress on this node; try again later", backupsMax)

// WriteBackup writes the applied state as an RDB file with checksums and the metadata that a restore needs. A node
// without a leader writes one too, because its copy may be the last. The metadata then say so.
func (x *Exporter) WriteBackup(w io.Writer) error {
	defer x.backups.Add(-1)
	if x.backups.Add(1) > backupsMax {
		return errBackups
	}
	meta := fsm.BackupMeta{NodeID: x.cfg.Self, Version: x.cfg.Version}
	if err := x.cfg.Host.ConfirmCurrent(); err != nil {
		meta.Unconfirmed = err.Error()
	} else {
		meta.Confirmed = true
	}
	s, err := x.capture()
	if err != nil {
		return err
	}
	meta.Term, meta.TimeMilli = x.cfg.Host.TermOf(s.Index()), x.cfg.Clock.Now().UnixMilli()
	return s.WriteBackup(pacer.NewWriter(w, x.cfg.Pacer), meta)
}
