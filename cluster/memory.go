package cluster

import "github.com/redoubtdb/redoubt/fsm"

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

// These are shares of the smallest member's memory limit, in percent (docs/adr/0041).
const (
	// peakPercentMax bounds Budget.Peak on large nodes, which need room for the garbage collector too.
	peakPercentMax = 80
	// commandPercent is what commands may allocate when the data are at their bound.
	commandPercent = 10
	// maxmemoryPercentMax is the most that maxmemory can raise the bound of the data to.
	maxmemoryPercentMax = 75
)

// budgetFor returns the budget for members whose lowest memory limit is limit. A maxmemory above that limit cannot have
// been chosen for them, so it does not count.
func budgetFor(limit, maxmemory int64) fsm.Budget {
	if limit == 0 {
		return fsm.Budget{}
	}
	percent := limit / 100
	data := min(fsm.Capacity(limit), peakPercentMax*percent) - commandPercent*percent
	if maxmemory < limit {
		data = max(data, min(maxmemory, maxmemoryPercentMax*percent))
	}
	return fsm.Budget{Data: data, Peak: data + commandPercent*percent}
}

// syncBudget logs the budget if the members' limits or this leader's maxmemory call for another one.
func (n *Node) syncBudget() error {
	limit := n.MemoryLimit()
	b := budgetFor(limit, n.MaxMemory())
	if n.machine.Level() < fsm.LevelGuards || b == n.machine.Budget() {
		return nil
	}
	if err := n.applyJSON(fsm.EntryBudget, b); err != nil {
		return err
	}
	log := n.log.With("lowest_memory_limit", limit, "data_bytes", b.Data, "peak_bytes", b.Peak)
	if limit > 0 && max(n.MaxMemory(), n.machine.Memory()) > b.Data {
		log.Warn("maxmemory or the data exceed what the member with the least memory can hold; its limit applies")
	} else {
		log.Info("set the memory budget")
	}
	return nil
}
