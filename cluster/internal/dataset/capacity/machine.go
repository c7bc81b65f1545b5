package capacity

import "github.com/redoubtdb/redoubt/internal/base/release"

// nextMachineData returns the Budget.MachineData that should follow old. machine is the memory of the smallest machine.
//
// Nobody has chosen this bound, so it must not surprise a cluster that works. Data that are near or above the usual
// bound when it first applies, as at an upgrade or when maxmemory is removed, get room to grow by what commands may
// allocate. The bound then follows them down, and never up.
//
// For example, a machine of 400 MiB has a usual bound of 220 MiB, and 40 MiB of room. Data of 300 MiB get a bound of
// 340 MiB. When they have shrunk to 250 MiB it is 290 MiB, and from 180 MiB down it is the usual one.
func (l *Limits) nextMachineData(old, machine int64) int64 {
	switch {
	case l.machine.Level() < release.LevelMachineBudget, l.host.MaxMemory() != 0:
		return 0
	case l.machine.IndexStats(0).Building > 0: // The size of the data is known only once their indexes are built.
		return old
	}
	b, memory := budgetFor(machine, 0), l.machine.PlannedMemory()
	usual, room := b.Data, b.Peak-b.Data
	switch {
	case memory+room <= usual, old != 0 && old <= usual:
		return usual
	case old != 0 && old <= memory+2*room:
		return old
	}
	return memory + room
}
