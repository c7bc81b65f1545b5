package cluster

import (
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/consensus/watchdog"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// cron does the periodic work that writes to the log or the disk, and may therefore block.
func (n *Node) cron() {
	n.applier.messages.Review(n.view.Servers())
	n.transfers.CheckStuck(func() error { return n.applyRaw(fsm.EntryTick, nil, n.LogTime()) })
	n.saveClusterID()
	n.saveLevel()
	n.restorer.Advance()
	if n.Leading() {
		n.expirer.Cycle()
	}
	if n.Leading() || n.isOutvoted() && (dataHost{n}).Elected() { // If nobody can take over, a comparison may cure it.
		n.checker.Checkpoint()
	}
}

func (n *Node) writesInflight() bool { return n.proposer.InflightBytes() > 0 }

// checkHangs detects hangs, so it must never wait for Raft or the disk.
func (n *Node) checkHangs(dog *watchdog.Watchdog) {
	dog.Check()
	n.slowDisk.Check(n.cfg.WriteTimeout())
	n.proposer.expireLate()
	n.watchAbsence()
	if _, err := n.updateBrake(); err != nil {
		n.fatal(fmt.Errorf("%w: change Raft's timeouts: %w", command.ErrFailed, err))
	}
	// Raft reports the end of a leadership only after it has saved the next term, which a slow disk delays.
	if l := n.serving.Load(); l != nil && n.raft.State() != raft.Leader {
		n.stepDown(l)
	}
}

// saveClusterID stores the cluster ID in the data directory as soon as the log has supplied it.
func (n *Node) saveClusterID() {
	if n.cfg.Storage.ClusterID() != "" {
		return
	}
	c := n.machine.Cluster()
	// A recovery begins a new term. So once the current term is applied, a later generation is a rival cluster.
	mayChange := c.LeadTerm != n.raft.CurrentTerm() && n.generations.MayBeReplaced(c.ID)
	if c.ID == "" || mayChange {
		return
	}
	if err := n.cfg.Storage.SetClusterID(c.ID); err != nil {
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
