package cluster

import (
	"io"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/dataset/consistency"
	"github.com/redoubtdb/redoubt/cluster/internal/dataset/export"
	"github.com/redoubtdb/redoubt/cluster/internal/dataset/restore"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// Snapshot takes a snapshot and compacts the log. It succeeds if there is nothing new.
func (n *Node) Snapshot() error { return n.compactor.Snapshot() }

// LastSnapshot is when the newest snapshot of this process was finished, or zero.
func (n *Node) LastSnapshot() time.Time { return n.compactor.Stats().LastAt }

// ErrNoData means that this node does not have a complete copy of the cluster's data.
var ErrNoData = export.ErrNoData

// Export is a copy-on-write view of the data at one log index. Its WriteTo writes an RDB file that both Redis and
// Redoubt can load. Values that are overwritten later stay in memory as long as it is referenced.
type Export = export.Export

// Export captures the applied state on any node, pausing writes for microseconds. On the leader it includes every
// acknowledged write. On a follower it may lag; see Export.Index.
func (n *Node) Export() (*Export, error) {
	if err := n.Outvoted(); err != nil {
		return nil, err
	}
	return n.exporter.Export()
}

// WriteBackup writes the applied state as an RDB file with checksums and the metadata that a restore needs.
func (n *Node) WriteBackup(w io.Writer) error {
	if err := n.Outvoted(); err != nil {
		return err
	}
	return n.exporter.WriteBackup(w)
}

const (
	// RestorePartBytesMax limits the part of a backup that one entry carries.
	RestorePartBytesMax = restore.PartBytesMax
	// RestoreBytesMax limits the size of a backup.
	RestoreBytesMax = restore.BytesMax
)

// RestoreProgress is the progress of a restore on this node.
type RestoreProgress = restore.Progress

// Restoring returns the progress of the current restore.
func (n *Node) Restoring() RestoreProgress { return n.restorer.Progress() }

// Restore runs one step of a restore on the leader. A repeated or out-of-order step has no effect, so retries are safe;
// Restoring shows the result. Clients see no change before RestoreEnd.
func (n *Node) Restore(s fsm.RestoreStep, part []byte) (command.Outcome, error) {
	return n.restorer.Step(s, part)
}

// CheckResult is the result of the last consistency check: the checkpoint's index, this node's digest, and the current
// members whose digest differed.
type CheckResult = consistency.Result

// CheckResult returns the last result. Its index is 0 before the first check.
func (n *Node) CheckResult() CheckResult { return n.checker.Result() }
