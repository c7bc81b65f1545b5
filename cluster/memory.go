package cluster

// MemoryLimit returns the lowest memory limit of all members, in bytes, or 0 if none knows a limit. A member that is
// down counts with what it announced last. Below fsm.LevelGuards only this node's own limit is known.
func (n *Node) MemoryLimit() int64 {
	least := n.cfg.MemoryLimit
	for _, m := range n.machine.Cluster().Members {
		if m.MemoryLimit > 0 && (least == 0 || m.MemoryLimit < least) {
			least = m.MemoryLimit
		}
	}
	return least
}
