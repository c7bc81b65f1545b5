package cluster

// This file keeps the names of release 0.1.0 for the programs that use them.

import (
	"context"

	"github.com/redoubtdb/redoubt/cluster/internal/members/addrbook"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// Deprecated: Use [command.ErrClosed].
var ErrClosed = command.ErrClosed

// Deprecated: Use [command.ErrFailed].
var ErrFailed = command.ErrFailed

// Deprecated: Use [command.ErrLeaderUnknown].
var ErrLeaderUnknown = command.ErrLeaderUnknown

// Deprecated: Use [command.ErrLeadershipLost].
var ErrLeadershipLost = command.ErrLeadershipLost

// Deprecated: Use [command.ErrNotConfirmed].
var ErrNotConfirmed = command.ErrNotConfirmed

// Deprecated: Use [command.ErrNotLeader].
var ErrNotLeader = command.ErrNotLeader

// Deprecated: Use [command.ErrQueueFull].
var ErrQueueFull = command.ErrQueueFull

// Deprecated: Use [command.ErrReadTimeout].
var ErrReadTimeout = command.ErrReadTimeout

// Deprecated: Use [command.ErrTooLarge].
var ErrTooLarge = command.ErrTooLarge

// Deprecated: Use [command.ErrWriteTimeout].
var ErrWriteTimeout = command.ErrWriteTimeout

// Deprecated: Use [command.ErrTransferInProgress].
var ErrHandingOver = command.ErrTransferInProgress

// Deprecated: Use [command.ErrDiskFull].
var ErrNoRoom = command.ErrDiskFull

// Deprecated: Use [ErrLogGap].
var ErrMisfit = ErrLogGap

// These sizes are in bytes.
//
// Deprecated: They describe release 0.1.0, and a node does not read them.
const (
	DiskReserveDefault = 64 << 20  // the free space below which the disk counts as low
	LogBytesGoal       = 512 << 20 // the size of the log that triggers a snapshot
	TrailingBytesGoal  = 128 << 20 // the part of the log that is kept behind a snapshot
)

// TwoAlone is the warning of release 0.1.0 for a cluster of two voters.
//
// Deprecated: Use [TwoVotersWarning].
const TwoAlone = "two voting nodes keep two copies of the data, but while either is down the other refuses writes: " +
	"add a third node, or a witness on any small machine (--witness)"

// BookEntry is what is known about one node's address.
//
// Deprecated: Take the entries from the Nodes of a [BookState].
type BookEntry = addrbook.Entry

// Deprecated: Use [Stats].
type Figures = Stats

// Deprecated: Use [RestoreProgress].
type Restoring = RestoreProgress

// Comparison is the result of the last consistency check.
//
// Deprecated: Use [CheckResult].
type Comparison struct {
	Index   uint64
	Digest  string
	Differs []string
}

// DiskEnough returns the free bytes at which a node of release 0.1.0 takes writes again.
//
// Deprecated: Ask [Node.WriteError] whether a node takes writes.
func DiskEnough(reserve uint64) uint64 { return reserve + reserve/4 }

// Deprecated: Use [Supersedes].
func Succeeds(id, other string) bool { return Supersedes(id, other) }

// Deprecated: Use [Node.ProbeReplicas].
func (n *Node) AskReplicas() { n.ProbeReplicas() }

// Deprecated: Use [Node.Stats].
func (n *Node) Figures() Figures { return n.Stats() }

// Deprecated: Use [Node.Bootstrap].
func (n *Node) Found() error { return n.Bootstrap() }

// Deprecated: Use [Node.SetDiscovered].
func (n *Node) Gather(ids []string) { n.SetDiscovered(ids) }

// Deprecated: Use [Node.TransferInProgress].
func (n *Node) HandingOver() bool { return n.TransferInProgress() }

// Deprecated: Use [Node.WriteError].
func (n *Node) RefuseWrites() error { return n.WriteError() }

// Deprecated: Use [Node.AnnounceTo].
func (n *Node) Seek(raftAddr string) { n.AnnounceTo(raftAddr) }

// Deprecated: Use [Node.AcquireLeadership].
func (n *Node) Takeover(ctx context.Context) error { return n.AcquireLeadership(ctx) }

// Comparison returns the result of the last consistency check.
//
// Deprecated: Use [Node.CheckResult].
func (n *Node) Comparison() Comparison {
	r := n.CheckResult()
	return Comparison{Index: r.Index, Digest: r.Digest, Differs: r.Diverged}
}

// Importing reports whether an import is running, and whether its first copy is complete.
//
// Deprecated: Use [Node.Import].
func (n *Node) Importing() (importing, synced bool) {
	state := n.machine.Import()
	return state != nil, state != nil && state.Synced
}
