package capacity

import (
	"encoding/json"

	"github.com/redoubtdb/redoubt/fsm"
)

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

// SyncBudget logs the budget if the members' limits or this leader's maxmemory call for another one.
func (l *Limits) SyncBudget() error {
	limit := l.Lowest()
	b := budgetFor(limit, l.host.MaxMemory())
	if l.machine.Level() < fsm.LevelGuards || b == l.machine.Budget() {
		return nil
	}
	body, err := json.Marshal(b)
	if err != nil {
		return err
	}
	if err := l.host.Append(fsm.EntryBudget, body); err != nil {
		return err
	}
	log := l.log.With("lowest_memory_limit", limit, "data_bytes", b.Data, "peak_bytes", b.Peak)
	if limit > 0 && max(l.host.MaxMemory(), l.machine.Memory()) > b.Data {
		log.Warn("maxmemory or the data exceed what the member with the least memory can hold; its limit applies")
	} else {
		log.Info("set the memory budget")
	}
	return nil
}
