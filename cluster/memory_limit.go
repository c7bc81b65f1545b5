package cluster

import (
	"github.com/redoubtdb/redoubt/cluster/internal/pacer"
	"github.com/redoubtdb/redoubt/fsm"
)

// SetMemoryLimit replaces Config.MemoryLimit. The node announces it soon after, and the leader adapts the budget as
// it does after a restart. Calls must not overlap.
func (n *Node) SetMemoryLimit(bytes int64) {
	n.capacity.SetOwn(bytes)
	n.machine.SetResources(n.resources())
	n.members.SetMemoryLimit(bytes)
}

// resources describes this process to the state machine.
func (n *Node) resources() fsm.Resources {
	r := n.capacity.Resources()
	r.NewScratch = n.cfg.Storage.Scratch
	r.MachineMemory = n.cfg.MachineMemory
	r.NewYield = func() func() { return pacer.New(pacerHost{n}, pacer.Eager).Yield }
	return r
}
