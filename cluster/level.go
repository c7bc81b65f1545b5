package cluster

import (
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// raiseLevel raises the cluster's level to the highest one that all members support. A member that is down counts with
// its last reported level.
func (n *Node) raiseLevel(servers []raft.Server) error {
	least := n.cfg.Level
	for _, s := range servers {
		m, known := n.machine.Member(string(s.ID))
		if !known {
			return nil
		}
		least = min(least, m.Level)
	}
	if least = least.Unsharded(); least <= n.machine.Level() || !n.cfg.AutoFinalize() {
		return nil
	}
	if err := n.applyRaw(fsm.EntryLevel, fsm.AppendLevel(nil, least), n.LogTime()); err != nil {
		return err
	}
	n.log.Info("all nodes are upgraded; raised the cluster level", "level", least)
	return nil
}

// checkLevel refuses a node whose build is too old to apply the cluster's log.
func (n *Node) checkLevel(m fsm.Member) error {
	at := n.machine.Level()
	if l := n.shardingTerm.Load(); l != nil && l == n.serving.Load() {
		at = max(at, fsm.LevelShards)
	}
	if m.Level < at {
		return fmt.Errorf("%w: node %s runs a build (%s) of level %d, but the cluster requires level %d: upgrade the node", ErrRefusedOp, m.ID, m.Version, m.Level, at)
	}
	return nil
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
