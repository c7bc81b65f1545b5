package cluster

import (
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/tick"
)

// cronPeriod is the period of background work.
const cronPeriod = tick.Busy

// cron does the periodic work that writes to the log or the disk, and may therefore block.
func (n *Node) cron() {
	n.checkTransferStuck()
	n.saveClusterID()
	n.saveLevel()
	n.restorer.Advance()
	if n.Leading() {
		n.expirer.Cycle()
		n.checker.Checkpoint()
	}
}

func (n *Node) writesInflight() bool { return n.proposer.InflightBytes() > 0 }

// watchdog detects hangs, so it must never wait for Raft or the disk.
func (n *Node) watchdog() {
	n.checkStall()
	n.slowDisk.Check()
	n.checkLogEnd()
	n.proposer.expireLate()
	// Raft reports the end of a leadership only after it has saved the next term, which a slow disk delays.
	if l := n.serving.Load(); l != nil && n.raft.State() != raft.Leader {
		n.stepDown(l)
	}
}

// checkStall stops the node if a disk write hangs. A leader with a stalled disk would otherwise lead forever
// (hashicorp/raft #503, #612, #614).
func (n *Node) checkStall() {
	op, waiting, ok := n.cfg.Storage.Stalled()
	if ok && waiting > n.cfg.StallLimit {
		n.fatal(fmt.Errorf("%w: the disk has not finished %s for %s", command.ErrFailed, op, waiting.Round(time.Millisecond)))
	}
}

// checkTransferStuck stops the node if Raft keeps refusing entries because of a leadership transfer that is long over
// (hashicorp/raft #696). Only a restart gives up leadership in that state.
func (n *Node) checkTransferStuck() {
	if !n.Leading() || n.transferring.Load() || !n.transferFailed.Load() {
		n.transferStuckSince = time.Time{}
		return
	}
	err := n.applyRaw(fsm.EntryTick, nil, n.LogTime())
	if !errors.Is(err, raft.ErrLeadershipTransferInProgress) {
		n.transferFailed.Store(false)
	}
	n.transferStuck(err, &n.transferStuckSince)
}

// transferStuck tracks in since how long Raft has been refusing entries because of a transfer, and stops the node once
// that is too long. Raft's flag may be left over from an earlier term, which blocks even a term's first entry.
func (n *Node) transferStuck(err error, since *time.Time) bool {
	if !errors.Is(err, raft.ErrLeadershipTransferInProgress) {
		*since = time.Time{}
		return false
	}
	now := n.cfg.Clock.Now()
	if since.IsZero() {
		*since = now
	}
	if now.Sub(*since) <= 2*n.cfg.Profile.Election {
		return false
	}
	n.fatal(fmt.Errorf("%w: a finished leadership transfer still blocks writes (hashicorp/raft #696); restart the node to give up leadership", command.ErrFailed))
	return true
}

// saveClusterID stores the cluster ID in the data directory as soon as the log has supplied it.
func (n *Node) saveClusterID() {
	if n.cfg.Storage.ClusterID() != "" {
		return
	}
	id := n.machine.Cluster().ID
	if id == "" || n.superseded(id) {
		return
	}
	if err := n.cfg.Storage.SetClusterID(id); err != nil {
		n.fatal(fmt.Errorf("%w: record the cluster id: %w", command.ErrFailed, err))
	}
}

// saveLevel stores the cluster's level in the data directory, so that an older build refuses to start on it.
func (n *Node) saveLevel() {
	at := n.machine.Level()
	if n.cfg.Storage.Level() >= uint32(at) {
		return
	}
	if err := n.cfg.Storage.SetLevel(uint32(at)); err != nil {
		n.fatal(fmt.Errorf("%w: record the cluster's level: %w", command.ErrFailed, err))
	}
}

// logEndTicks is how many consecutive checks must fail, because the two indexes are not read atomically.
const logEndTicks = 4

// checkLogEnd stops the node if Raft's last index is beyond the end of the log, which happens after installing a
// snapshot that conflicts with the log's tail (hashicorp/raft #697). A restart repairs that.
func (n *Node) checkLogEnd() {
	last, err := n.logs.LastIndex()
	if err != nil {
		return
	}
	believed := n.raft.LastIndex()
	if believed <= max(last, n.snapshotIndex()) {
		n.logEndMismatches = 0
		return
	}
	if n.logEndMismatches++; n.logEndMismatches >= logEndTicks {
		n.fatal(fmt.Errorf("%w: the log ends at %d but Raft expects %d, because a snapshot has replaced its end (hashicorp/raft #697); restart the node to recover", command.ErrFailed, last, believed))
	}
}
