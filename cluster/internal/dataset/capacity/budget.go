package capacity

import (
	"cmp"
	"encoding/json"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/contract/scriptlimit"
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

const (
	// kernelShare is the fraction of a machine's memory that no process can get.
	kernelShare = 16
	// The figures that follow the data are logged when they have moved by 1/stepShare of the memory.
	stepShare = 32
	// A bound that is held above a member's limit stays until the data have shrunk by 1/heldSlackShare of it.
	heldSlackShare = 8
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

// holdData keeps the bound of the data from falling below their size, from old to b. Under an eviction policy the
// leader would otherwise delete everybody's keys because one member has restarted with too little memory. The data
// then cannot grow, and the bound follows them down when something else removes them.
func holdData(b, old fsm.Budget, memory int64) fsm.Budget {
	falls := b.Data != 0 && (old.Data == 0 || b.Data < old.Data)
	if !falls || memory <= b.Data {
		return b
	}
	held := memory
	// Eviction leaves the data a little below their bound. To follow that would evict them all, in small steps.
	if old.Data != 0 && memory >= old.Data-old.Data/heldSlackShare {
		held = old.Data
	}
	return fsm.Budget{Data: held, Peak: held + b.Peak - b.Data}
}

// smallestMachine returns the least memory that a member's machine has, or 0 if none has announced it.
func (l *Limits) smallestMachine() (least int64) {
	for _, m := range l.machine.Cluster().Members {
		if m.MachineMemory > 0 && (least == 0 || m.MachineMemory < least) {
			least = m.MachineMemory
		}
	}
	return least
}

// follow returns now if it differs from the logged figure by a step, so that growing data cause few entries.
func follow(logged, now, step int64) int64 {
	if max(now-logged, logged-now) < step {
		return logged
	}
	return now
}

// nextBudget returns the budget that should follow old. limit is the lowest one of the members.
func (l *Limits) nextBudget(old fsm.Budget, limit int64) fsm.Budget {
	memory := l.machine.Memory()
	b := holdData(budgetFor(limit, l.host.MaxMemory()), old, memory)
	b.Peak = l.peakWithin(b.Peak, limit)
	if machine := l.smallestMachine(); machine > 0 && (limit == 0 || machine < limit) {
		b.Machine, b.MachineData = machine-machine/kernelShare, l.nextMachineData(old.MachineData, machine)
		// The size of the data counts padding and shared parts, and the heap has more than the data.
		b.InUse = follow(old.InUse, min(l.machine.HeldMemory(), l.liveHeap()), b.Machine/stepShare)
	}
	if bound := cmp.Or(b.Peak, b.Machine); bound > 0 {
		b.Indexes = follow(old.Indexes, l.machine.IndexMemory(), bound/stepShare)
	}
	b.ScriptSteps = l.scriptSteps()
	return b
}

// scriptSteps returns Budget.ScriptSteps as this node would log it.
func (l *Limits) scriptSteps() int64 {
	if l.ScriptSteps == nil {
		return 0
	}
	if steps := l.ScriptSteps(); steps > scriptlimit.DefaultSteps {
		return steps
	}
	return 0
}

// SyncBudget logs the budget if the members' memory, this leader's settings or its indexes call for another one.
func (l *Limits) SyncBudget() error {
	limit, old := l.Lowest(), l.machine.Budget()
	b := l.nextBudget(old, limit)
	if b == old {
		return nil
	}
	body, err := json.Marshal(b)
	if err != nil {
		return err
	}
	if err := l.host.Append(fsm.EntryBudget, body); err != nil {
		return err
	}
	if b.ScriptSteps != old.ScriptSteps {
		l.log.Info("set the step limit of scripts", "steps", cmp.Or(b.ScriptSteps, scriptlimit.DefaultSteps))
	}
	log := l.log.With("lowest_memory_limit", limit, "data_bytes", b.Data, "peak_bytes", b.Peak, "machine_bytes", b.Machine,
		"machine_data_bytes", b.MachineData)
	switch {
	case lowered(b) && !lowered(old):
		log.Warn("a member's memory is fragmented, so the data may grow only to peak_bytes until it is back")
	case b.MachineData != old.MachineData && b.MachineData > budgetFor(l.smallestMachine(), 0).Data:
		log.Warn("the data take most of the smallest machine's memory, and may grow only to machine_data_bytes: " +
			"add memory, or choose the bound with maxmemory")
	case b.Data == old.Data && lowered(b) == lowered(old) && b.Machine == old.Machine && b.MachineData == old.MachineData:
	case b.Data > budgetFor(limit, l.host.MaxMemory()).Data:
		log.Warn("the data exceed what the member with the least memory can hold; they may not grow, and no key is " +
			"evicted for that member: give it more memory, remove it, or lower maxmemory")
	case limit > 0 && l.host.MaxMemory() > b.Data:
		log.Warn("maxmemory exceeds what the member with the least memory can hold; its limit applies")
	default:
		log.Info("set the memory budget")
	}
	return nil
}
