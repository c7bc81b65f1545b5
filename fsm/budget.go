package fsm

import (
	"cmp"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/entries/units"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// Budget bounds the memory of the state machine, so that no entry can exhaust the smallest member (docs/adr/0041). It
// is the body of EntryBudget. The zero value means no bound.
type Budget struct {
	// Data bounds Machine.Memory as maxmemory does, and takes its place if that is unset or higher.
	Data int64 `json:"data,omitempty"`
	// Peak bounds the data plus what the running command allocates. A command that would exceed it is refused.
	Peak int64 `json:"peak,omitempty"`

	// The others are set from release.LevelMemory on.

	// Indexes is about what the search indexes take on the leader. Peak covers them too.
	Indexes int64 `json:"indexes,omitempty"`
	// Machine is what a process can get of the smallest machine's memory, if that is less than the limits. InUse is
	// about how much of it the leader's data and indexes really take. The rest bounds what an entry allocates.
	Machine int64 `json:"machine,omitempty"`
	InUse   int64 `json:"in_use,omitempty"`

	// ScriptSteps raises the step limit of scripts, from level 15 on. It is 0 for the default.
	ScriptSteps int64 `json:"script_steps,omitempty"`

	// MachineData is the bound of the data that follows from the smallest machine, from release.LevelMachineBudget on.
	// Nobody has chosen that bound, so unlike Data it counts only while maxmemory is unset, and never evicts a key.
	MachineData int64 `json:"machine_data,omitempty"`
}

// DataMax returns the budget's bound of the data beside the given maxmemory, or 0 if there is none.
func (b Budget) DataMax(maxmemory int64) int64 {
	if maxmemory != 0 || b.MachineData == 0 {
		return b.Data
	}
	return min(cmp.Or(b.Data, b.MachineData), b.MachineData)
}

// Budget returns the budget that is in force. It takes no lock.
func (m *machine) Budget() Budget {
	if b := m.budget.Load(); b != nil {
		return *b
	}
	return Budget{}
}

func (m *machine) applyBudget(b Budget) error {
	if min(b.Data, b.Peak, b.Indexes, b.Machine, b.InUse, b.ScriptSteps, b.MachineData) < 0 {
		return ErrEntryCorrupt
	}
	if m.cluster.Level < release.LevelMemory {
		b = Budget{Data: b.Data, Peak: b.Peak}
	}
	if m.cluster.Level < release.Level070 {
		b.ScriptSteps = 0
	}
	if m.cluster.Level < release.LevelMachineBudget {
		b.MachineData = 0
	}
	m.setBudget(b)
	return nil
}

func (m *machine) setBudget(b Budget) {
	m.cluster.budget = b
	m.budget.Store(&b)
	m.limitIndexes()
	m.core.Propagation.BytesMax = clampToInt(cmp.Or(b.Peak/propagationShare, b.Machine/propagationCopies))
}

const (
	// propagationCopies is how often a value is copied on its way to Redis replicas.
	propagationCopies = 3
	// propagationShare is the fraction of Budget.Peak that one entry may send to them.
	propagationShare = 2 * propagationCopies
)

// eviction returns this node's eviction settings with the budget applied. Keys are evicted only if the operator has
// set maxmemory, as in Redis.
func (m *machine) eviction() engine.Eviction {
	e := *m.core.Eviction.Load()
	if e.Cache != nil {
		e.Policy = engine.EvictLRU
	}
	switch most := m.Budget().DataMax(e.Limit); {
	case most == 0:
	case e.Limit == 0:
		e.Limit, e.Policy = most, 0
	default:
		e.Limit = min(e.Limit, most)
	}
	return e
}

// memoryLimit returns what the budget leaves for keys and commands, or 0 if there is no budget.
func (m *machine) memoryLimit() int64 {
	peak := m.cluster.budget.Peak
	if peak == 0 {
		return 0
	}
	// Code never takes more than half, or a cluster with a large script cache could not run the scripts.
	return max(peak-min(MemoryBase+int64(m.scripts.Bytes+m.functions.Bytes), peak/2)-m.staging.Bytes(), 1)
}

// machineShareMin is the fraction of Budget.Machine that an entry may allocate however much is in use.
// Budget.Machine thus never stops the data from growing.
const machineShareMin = 8

// consumerShare is the fraction of Budget.Data by which the pending entries of streams may exceed the budget.
const consumerShare = 64

// bounds returns the rest of the budget. The leader's figures lag, so they count only while the data can explain them.
func (m *machine) bounds() (out engine.Bounds) {
	b := &m.cluster.budget
	if m.core.Indexes != nil {
		out.Indexes = b.Indexes
	}
	_, records := m.feeds().Memory()
	inUse := min(b.InUse, m.core.DBs[0].Total.Bytes+out.Indexes+records)
	out.Machine = max(b.Machine-inUse, b.Machine/machineShareMin)
	if m.cluster.Level >= release.LevelReserves {
		// Peak is below Data while a member's heap is fragmented, and the data may then be anywhere between them.
		out.Consumers = max(b.Data-b.Peak, 0) + b.Data/consumerShare
	}
	return out
}

// limitEntry subjects the calls of an entry to the budget.
func (m *machine) limitEntry(tx *engine.Tx) {
	tx.LimitMemory(m.memoryLimit(), nil)
	tx.SetBounds(m.bounds())
}

// limitRead subjects a read to the budget. It decides nothing for other nodes, so this node's own indexes count.
func (m *machine) limitRead(tx *engine.Tx) {
	b := m.bounds()
	b.Indexes = m.search.Bytes()
	tx.LimitMemory(m.memoryLimit(), &m.readBytes)
	tx.SetBounds(b)
}

// runTxn executes the calls of a transaction that has been admitted.
func (m *machine) runTxn(tx *engine.Tx, calls []command.Call, r command.Reply) error {
	undoable := units.UndoablePrefix(tx, calls)
	rewinder, _ := r.(command.Rewinder)
	if undoable > 0 {
		m.core.Undo.Begin(tx)
		defer m.core.Undo.End()
		if rewinder != nil {
			rewinder.BeginTxn()
		}
	}
	r.Array(len(calls))
	for i := range calls {
		c := &calls[i]
		if i == undoable && i > 0 {
			m.core.Undo.End()
		}
		if len(c.Args) == 0 {
			r.Deferred()
			continue
		}
		if err := m.runCall(tx, c, r); err != nil {
			return err
		}
		if i < undoable && tx.Refused() && c.Spec.Is(command.Write) {
			m.core.Undo.Rollback(tx)
			units.AbortTxn(rewinder, r, len(calls)-i-1)
			return nil
		}
	}
	return nil
}
