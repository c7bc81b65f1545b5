// Package capacity keeps the data within the memory of the smallest member.
//
// Ordinary writes are held to a budget, which the leader derives here and logs (docs/adr/0041). Restores, snapshots,
// imports and slot moves bring data in bulk, past that check, so each is compared with the capacity before it begins
// (docs/adr/0042). Any goroutine may call Limits.
package capacity

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/process/heaproom"
)

// ErrNoMemory means that data do not fit into the memory limit of a member.
var ErrNoMemory = errors.New("not enough memory")

// Host is the node whose limits these are.
type Host interface {
	// MaxMemory returns the maxmemory setting in bytes, or 0.
	MaxMemory() int64
	// Append logs an entry and waits until it is applied.
	Append(kind fsm.EntryKind, body []byte) error
}

// Limits compares data with the memory of a cluster's members.
type Limits struct {
	// Fragmented is heaproom.Fragmented. A simulation replaces it before the first call of a method.
	Fragmented func() heaproom.Fragmentation
	// ScriptSteps, if not nil, returns the setting script-max-steps.
	ScriptSteps func() int64

	host    Host
	machine *fsm.Machine
	own     atomic.Int64
	// liveHeap is heaproom.Live, except in tests.
	liveHeap func() int64
	ceilings ceilings
	log      *slog.Logger
}

// New returns the limits as seen by a node whose process may use own bytes. Zero means that no limit is known.
func New(h Host, m *fsm.Machine, own int64, log *slog.Logger) *Limits {
	l := &Limits{
		host: h, machine: m, liveHeap: heaproom.Live, Fragmented: heaproom.Fragmented, log: log,
		ceilings: ceilings{reports: map[string]report{}},
	}
	l.SetOwn(own)
	return l
}

// SetOwn changes the bytes that this node's process may use.
func (l *Limits) SetOwn(bytes int64) { l.own.Store(bytes) }

// Lowest returns the lowest memory limit of all members, in bytes, or 0 if none knows a limit. A member that is
// down counts with what it announced last. Lowest takes no lock.
func (l *Limits) Lowest() int64 { return lower(l.own.Load(), l.machine.LowestMemoryLimit()) }

// lower returns the lower of two bounds, where 0 stands for none.
func lower(a, b int64) int64 { return min(cmp.Or(a, b), cmp.Or(b, a)) }

// DataMax returns the size above which the budget in force refuses to let the data grow, or 0 if there is none. It
// takes no lock.
func (l *Limits) DataMax() int64 {
	b := l.machine.Budget()
	return lower(b.DataMax(l.host.MaxMemory()), b.Peak)
}

// Resources describes this process to the state machine.
func (l *Limits) Resources() fsm.Resources {
	return fsm.Resources{MemoryLimit: l.own.Load(), OnOverCapacity: func(memory, read int64) {
		l.log.Error("the snapshot needs more memory than the limit leaves, and may get this node killed",
			"limit", MiB(l.own.Load()), "loaded", MiB(memory), "of_snapshot_bytes", read)
	}}
}

// MiB formats a size for a message.
func MiB(bytes int64) string { return fmt.Sprintf("%.1f MiB", float64(bytes)/(1<<20)) }

// Check returns ErrNoMemory, with the figures, unless every member can hold a dataset of the given size. what
// names that dataset. The operator may have raised the capacity by a high maxmemory.
func (l *Limits) Check(what string, memory int64) error {
	limit := l.Lowest()
	return checkRoom(what, memory, "the smallest member", limit, max(fsm.Capacity(limit), l.machine.Budget().Data))
}

// CheckImport is stricter than Check, because the budget must have room for the source's next commands.
func (l *Limits) CheckImport(what string, memory int64) error {
	limit, budget := l.Lowest(), l.DataMax()
	if budget != 0 {
		limit = lower(limit, l.smallestMachine())
	}
	room := cmp.Or(budget, fsm.Capacity(limit))
	return checkRoom(what, memory, "the smallest member", limit, min(room, l.lowestCeiling()))
}

// CheckMember refuses to send data of the given size to a member that they would kill. One with as much memory
// as this node is never refused, since this node does hold them.
func (l *Limits) CheckMember(m fsm.Member, memory int64) error {
	if own := l.own.Load(); own > 0 && m.MemoryLimit >= own {
		return nil
	}
	room := max(fsm.Capacity(m.MemoryLimit), budgetFor(m.MemoryLimit, l.host.MaxMemory()).Peak)
	return checkRoom("the cluster's data", memory, "node "+m.ID, m.MemoryLimit, room)
}

func checkRoom(what string, memory int64, node string, limit, room int64) error {
	if limit == 0 || memory <= room {
		return nil
	}
	return fmt.Errorf("%w: %s would take %s, but %s has room for %s of data within its limit of %s",
		ErrNoMemory, what, MiB(memory), node, MiB(room), MiB(limit))
}

// CheckRestore returns why a backup that takes the given memory cannot be restored. Beyond the advised use of
// memory, the pause in which the nodes have dropped the old data may be long, and needs the consent of dropFirst.
func (l *Limits) CheckRestore(memory int64, dropFirst bool) error {
	limit, old := l.Lowest(), l.machine.Memory()
	if err := l.CheckBackup(memory); err != nil || limit == 0 || dropFirst {
		return err
	}
	if room := max(fsm.PeakCapacity(limit), fsm.Capacity(limit)); old+memory > room {
		return fmt.Errorf("%w: the backup would take %s beside the present %s, "+
			"but the smallest member has room for %s within its limit of %s; "+
			"--drop-first frees the present data once the backup is verified, "+
			"and the cluster answers LOADING until it is loaded",
			ErrNoMemory, MiB(memory), MiB(old), MiB(room), MiB(limit))
	}
	return nil
}

// CheckBackup accepts any backup that is no larger than the data that the members hold now. Change feeds outlast a
// restore, so their memory is not free for it.
func (l *Limits) CheckBackup(memory int64) error {
	feeds := l.machine.FeedMemory()
	if memory+feeds <= l.machine.Memory() {
		return nil
	}
	if feeds > 0 {
		return l.Check("the backup and the change feeds", memory+feeds)
	}
	return l.Check("the backup", memory)
}
