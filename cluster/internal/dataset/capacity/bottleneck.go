package capacity

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm"
)

// alikeShare is the fraction by which the memory of members may differ and still count as the same. Machines of one
// type rarely have exactly equal amounts.
const alikeShare = 8

// Bottleneck names the members that hold the memory budget below what the others allow, or returns "".
func (l *Limits) Bottleneck() string {
	b := l.machine.Budget()
	if lowered(b) && l.machine.Memory() > b.Peak-b.Peak/alikeShare {
		return "a member's memory is fragmented, so writes that would take the data above " + MiB(b.Peak) +
			" get OOM; MEMORY DOCTOR on each node tells more"
	}
	return bottleneck(l.machine.Cluster().Members, b, l.host.MaxMemory())
}

func bottleneck(members []fsm.Member, budget fsm.Budget, maxmemory int64) string {
	budget.ScriptSteps = 0 // It says nothing about memory.
	if len(members) == 0 || budget == (fsm.Budget{}) {
		return ""
	}
	least := memoryOf(slices.MinFunc(members, func(a, b fsm.Member) int { return cmp.Compare(memoryOf(a), memoryOf(b)) }))
	var small []string
	for _, m := range members {
		if memoryOf(m)-least <= least/alikeShare {
			small = append(small, m.ID)
		}
	}
	maxmemoryDecides := maxmemory > 0 && maxmemory <= budgetFor(least, maxmemory).Data
	if len(small) == len(members) || maxmemoryDecides {
		return ""
	}
	bound := ""
	if most := budget.DataMax(maxmemory); most > 0 {
		bound = ", so the data cannot exceed " + MiB(most)
	}
	return fmt.Sprintf("the memory budget is set by %s, with only %s of memory%s: the other members allow more, and "+
		"every member holds all data, a witness too; add memory, or lower maxmemory", strings.Join(small, " and "),
		MiB(least), bound)
}

// memoryOf returns the memory that a member may use, which is without bounds if it has announced none.
func memoryOf(m fsm.Member) int64 {
	return min(cmp.Or(m.MemoryLimit, math.MaxInt64), cmp.Or(m.MachineMemory, math.MaxInt64))
}
