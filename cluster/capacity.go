package cluster

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/redoubtdb/redoubt/fsm"
)

// Restores, snapshots, imports and slot moves bring data in bulk, past the checks of ordinary writes. Each is compared
// with the capacity of the smallest member before it begins (docs/adr/0042).

// ErrNoMemory means that data do not fit into the memory limit of a member.
var ErrNoMemory = errors.New("not enough memory")

// scratchStorage is optionally implemented by a Storage.
type scratchStorage interface {
	// Scratch creates a file that does not survive the process.
	Scratch() (fsm.ScratchFile, error)
}

// resources describes this process to its state machine.
func (c *Config) resources() fsm.Resources {
	r := fsm.Resources{MemoryLimit: c.MemoryLimit, OnOverCapacity: func(memory, read int64) {
		c.Logger.Error("the snapshot needs more memory than the limit leaves, and may get this node killed",
			"node", c.NodeID, "limit", mib(c.MemoryLimit), "loaded", mib(memory), "of_snapshot_bytes", read)
	}}
	if s, ok := c.Storage.(scratchStorage); ok {
		r.NewScratch = s.Scratch
	}
	return r
}

func mib(bytes int64) string { return fmt.Sprintf("%.1f MiB", float64(bytes)/(1<<20)) }

// CheckCapacity returns ErrNoMemory, with the figures, unless every member can hold a dataset of the given size. what
// names that dataset. The operator may have raised the capacity by a high maxmemory.
func (n *Node) CheckCapacity(what string, memory int64) error {
	limit := n.MemoryLimit()
	return checkRoom(what, memory, "the smallest member", limit, max(fsm.Capacity(limit), n.machine.Budget().Data))
}

// checkImportRoom is stricter than CheckCapacity, because the budget must have room for the source's next commands.
func (n *Node) checkImportRoom(what string, memory int64) error {
	limit := n.MemoryLimit()
	return checkRoom(what, memory, "the smallest member", limit, cmp.Or(n.machine.Budget().Data, fsm.Capacity(limit)))
}

// checkMemberCapacity refuses to send data of the given size to a member that they would kill. One with as much memory
// as this node is never refused, since this node does hold them.
func (n *Node) checkMemberCapacity(m fsm.Member, memory int64) error {
	if own := n.cfg.MemoryLimit; own > 0 && m.MemoryLimit >= own {
		return nil
	}
	room := max(fsm.Capacity(m.MemoryLimit), budgetFor(m.MemoryLimit, n.MaxMemory()).Peak)
	return checkRoom("the cluster's data", memory, "node "+m.ID, m.MemoryLimit, room)
}

func checkRoom(what string, memory int64, node string, limit, room int64) error {
	if limit == 0 || memory <= room {
		return nil
	}
	return fmt.Errorf("%w: %s would take %s, but %s has room for %s of data within its limit of %s",
		ErrNoMemory, what, mib(memory), node, mib(room), mib(limit))
}

// CheckRestoreMemory returns why a backup that takes the given memory cannot be restored. Beyond the advised use of
// memory, the pause in which the nodes have dropped the old data may be long, and needs the consent of dropFirst.
func (n *Node) CheckRestoreMemory(memory int64, dropFirst bool) error {
	limit, old := n.MemoryLimit(), n.machine.Memory()
	if err := n.checkBackupCapacity(memory); err != nil || limit == 0 || dropFirst {
		return err
	}
	if room := max(fsm.PeakCapacity(limit), fsm.Capacity(limit)); old+memory > room {
		return fmt.Errorf("%w: the backup would take %s beside the present %s, "+
			"but the smallest member has room for %s within its limit of %s; "+
			"--drop-first frees the present data once the backup is verified, "+
			"and the cluster answers LOADING until it is loaded",
			ErrNoMemory, mib(memory), mib(old), mib(room), mib(limit))
	}
	return nil
}

// checkBackupCapacity accepts any backup that is no larger than the data that the members hold now.
func (n *Node) checkBackupCapacity(memory int64) error {
	if memory <= n.machine.Memory() {
		return nil
	}
	return n.CheckCapacity("the backup", memory)
}
