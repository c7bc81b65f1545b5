package cluster

import (
	"context"

	"github.com/redoubtdb/redoubt/cluster/internal/dataset/capacity"
	"github.com/redoubtdb/redoubt/cluster/internal/disk/diskspace"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// Memory and disk space decide whether a client's write is refused, held in the queue or proposed. Packages evict and
// diskspace make room, and wake the proposer when they have.

var (
	// ErrNoMemory means that data do not fit into the memory limit of a member.
	ErrNoMemory = capacity.ErrNoMemory
	// ErrDiskFull is returned for writes that are refused because the disk is nearly full.
	ErrDiskFull = command.ErrDiskFull
)

// MaxMemory returns the memory limit in bytes, or 0 if there is none.
func (n *Node) MaxMemory() int64 { return n.evictor.Limit() }

// OutOfMemory reports whether writes that need memory must be refused, because the limit is exceeded and nothing can be
// evicted. It is always false on a follower, which just applies the log.
func (n *Node) OutOfMemory() bool {
	over, evictable := n.machine.OverMaxmemory()
	return over && !evictable && n.Leading()
}

// awaitCommittedRoom must precede the proposal of a follower's writes. A follower may apply a DEL before the leader
// does, and forward the write that needs its room. So while memory is full, the leader first applies what is visible.
func (n *Node) awaitCommittedRoom() {
	if !n.OutOfMemory() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), n.forwardTimeout())
	defer cancel()
	_ = n.WaitApplied(ctx, n.VisibleIndex()) // After an error the writes are judged by the state that there is.
}

// AwaitEviction returns once the data fit the memory limit, or after a second.
func (n *Node) AwaitEviction() { n.evictor.AwaitPass() }

// SetEviction changes the memory limit and policy. It returns once the data fit, or after a second. The settings that
// the cluster keeps take precedence.
func (n *Node) SetEviction(e fsm.Eviction) {
	n.evictor.Set(e)
	n.proposer.Wake() // release the writes that were held back
}

// MemoryLimit returns the lowest memory limit of all members, in bytes, or 0 if none knows a limit. It takes no lock.
func (n *Node) MemoryLimit() int64 { return n.capacity.Lowest() }

// DataBudget returns the bytes that the members' memory allows the data to take, or 0 if there is no such
// bound. It takes no lock.
func (n *Node) DataBudget() int64 { return n.capacity.DataMax() }

// CheckCapacity returns ErrNoMemory, with the figures, unless every member can hold a dataset of the given size. what
// names that dataset.
func (n *Node) CheckCapacity(what string, memory int64) error { return n.capacity.Check(what, memory) }

// CheckRestoreMemory returns why a backup that takes the given memory cannot be restored. One that does not fit beside
// the present data needs the consent of dropFirst.
func (n *Node) CheckRestoreMemory(memory int64, dropFirst bool) error {
	return n.capacity.CheckRestore(memory, dropFirst)
}

// DiskReserve returns the effective reserve for a disk of total bytes.
func DiskReserve(setting, total uint64) uint64 { return diskspace.Reserve(setting, total) }

// DiskFloor returns the free space below which a node accepts nothing from a leader and writes no snapshot.
func DiskFloor(reserve uint64) uint64 { return diskspace.Floor(reserve) }

// DiskSpace returns the free bytes on this node's disk and whether space is low, or zero values if it is not monitored.
func (n *Node) DiskSpace() (free uint64, short bool) {
	free, _ = n.disk.Space()
	return free, n.disk.Low()
}

// WriteError returns the reason why client writes are currently refused for lack of space, or nil. It is cheap.
func (n *Node) WriteError() error { return n.proposer.WriteError() }

// WriteError implements diskspace.Writes.
func (pr *proposer) WriteError() error { return pr.refusal.Load().Err() }

// SetRefusal implements diskspace.Writes.
func (pr *proposer) SetRefusal(why *diskspace.Refusal) {
	pr.mu.Lock()
	pr.refusal.Store(why)
	var refused []*command.Proposal
	if why != nil && pr.leading {
		refused = pr.filterQueueLocked(func(p *command.Proposal) bool { return why.ErrFor(p.Body) == nil })
	}
	pr.mu.Unlock()
	if why != nil {
		refuseAll(refused, why.Err())
	}
}
