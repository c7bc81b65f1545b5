package fsm

import (
	"cmp"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/fsm/internal/bulk/slotmove"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/shardmail"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// slotState publishes the slot state to readers that take no lock.
type slotState struct {
	current atomic.Pointer[slots.State]
	former  atomic.Pointer[slots.State]
	listen  func()
	// ownerAddr is set by SetRouter.
	ownerAddr func(slot int) string
}

// OnSlots sets the listener for changes of Slots. It is called under the machine's lock, before any client gets a reply
// that depends on the change. It must not block, and may call no method of the machine but Slots.
func (m *machine) OnSlots(listen func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.slotState.listen = listen
}

// SetRouter sets the source of the addresses in MOVED replies. ownerAddr returns "" if it knows no other shard that
// owns the slot. It is called under the machine's lock.
func (m *machine) SetRouter(ownerAddr func(slot int) string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.slotState.ownerAddr = ownerAddr
}

// AppendSlots appends the header of an EntrySlots's body: a uvarint length and JSON. The caller appends a batch's data.
func AppendSlots(dst []byte, step slots.Step) ([]byte, error) { return appendStep(dst, step) }

// CheckSlots reports whether a step would change the state now, or why it would be refused.
func (m *machine) CheckSlots(step slots.Step) (changes bool, err error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	next, err := m.nextSlots(step)
	return next != m.lastSlots() || err == nil && step.Op == slots.OpSweep && m.needsSweep(), err
}

// lastSlots returns the state that the next step is applied to.
func (m *machine) lastSlots() *slots.State { return cmp.Or(m.core.Slots, m.formerSlots) }

// nextSlots returns the state after a step, which is the current one if the step is refused or changes nothing.
func (m *machine) nextSlots(step slots.Step) (*slots.State, error) {
	last := m.lastSlots()
	next, err := last.Apply(slots.ShardID(m.cluster.ID), m.core.Now, step)
	if next != last {
		if err := m.checkStep(&step); err != nil {
			return last, err
		}
	}
	return next, err
}

// checkStep returns the reason why the data do not allow a step that the protocol does.
func (m *machine) checkStep(step *slots.Step) error {
	switch op := step.Op; {
	case m.cluster.ID == "":
		return errors.New("the cluster is not initialized yet")
	case op == slots.OpUnshard && m.cluster.Level < release.LevelGuards:
		return errors.New("the upgrade of all nodes must be finished first")
	case !slices.Contains([]slots.Op{slots.OpFound, slots.OpJoin, slots.OpBegin, slots.OpRelease, slots.OpUnshard}, op):
	case m.cluster.currentImport() != nil:
		return errors.New("a live import is running")
	case m.restoring.current != nil:
		return errors.New("a backup is being restored")
	case op == slots.OpJoin && m.core.DBs[0].Total.Keys > 0:
		return errors.New("the cluster has keys, and only an empty one can become a shard")
	case m.indexing != nil && op != slots.OpUnshard:
		return errors.New("the shard is still indexing its keys by slot")
	case op == slots.OpFound && step.Tentative && m.cluster.Level >= release.LevelRulesBarShards &&
		series.HasCrossingRule(&m.core):
		// The error names no key, because the operator may not be allowed to read keys.
		return errors.New("shards would end a rule of a time series whose keys are in different slots")
	}
	return nil
}

func (m *machine) applySlots(body []byte) error {
	var step slots.Step
	data, err := cutStep(body, &step)
	if err != nil {
		return err
	}
	return m.applyStep(step, data)
}

func (m *machine) applyStep(step slots.Step, data []byte) error {
	if step.Op == slots.OpSweep && m.needsSweep() {
		step.Slots = m.sweep()
	}
	next, err := m.nextSlots(step)
	if errors.Is(err, slots.ErrUnknownOp) {
		return ErrEntryVersion
	}
	if next == m.lastSlots() {
		return nil
	}
	if err := m.maxLevel.Check(release.LevelShards); err != nil {
		return err
	}
	m.keepLostSlots(&step, next)
	if step.Op == slots.OpBatch {
		if err := m.importBatch(&step, data); err != nil {
			// Every node fails in the same way, and the source still has the keys.
			next, _ = m.nextSlots(slots.Step{Op: slots.OpAbandon, Move: step.Move, Reason: err.Error()})
		}
	}
	if feeds := m.feeds(); feeds != nil {
		feeds.ChangeSlots(m.beginTx(), next, &step)
	}
	if next.Plain {
		m.unshard(next)
	} else if was := m.core.Slots; was == nil || was.Owned != next.Owned || was.Fenced != next.Fenced {
		m.changeOwnership(next)
	} else {
		m.setSlots(next)
	}
	return nil
}

// keepLostSlots carries the notice of lost keys into a new state. The end of every fence writes that notice anew, but
// only an operator's fence means that somebody has read it. That is the one without an incarnation.
func (m *machine) keepLostSlots(step *slots.Step, next *slots.State) {
	was := m.core.Slots
	if was == nil || next.Plain || m.cluster.Level < release.LevelLostSlots {
		return
	}
	byOperator := step.Op == slots.OpFence && step.Incarnation == 0
	switch {
	case !byOperator:
		next.Lost = next.Lost.Union(was.Lost)
	case next.Fenced:
		next.Lost = slots.Set{}
	}
}

// unshard makes the only shard a plain cluster. It serves the same keys as before, so watches and blocked calls go on.
func (m *machine) unshard(last *slots.State) {
	for _, ks := range m.core.DBs {
		ks.DropSlotIndex()
	}
	m.exports.Fail(slotmove.ErrReplaced)
	m.indexing, m.formerSlots = nil, last
	m.core.Mail = shardmail.State{}
	m.setSlots(nil)
}

// changeOwnership moves to a state that serves other slots than the current one, or to the first state.
func (m *machine) changeOwnership(next *slots.State) {
	// Only a fence comes during a restore or a live import, and it cannot wait for them.
	m.dropRestore()
	m.cluster.terms[0].Import = nil
	setOwned(m.core.DBs, next)
	had := slots.All()
	if m.core.Slots != nil {
		had = m.core.Slots.Owned
	} else {
		m.setLevel(max(m.cluster.Level, release.LevelShards))
		m.indexing, m.formerSlots = &indexCursor{}, nil
		m.advanceIndex()
	}
	m.setSlots(next)
	m.redirectBlocked()
	if lost := had.Minus(next.Owned); !lost.Empty() {
		m.indexing = nil // Hiding keys has completed the index.
		m.core.BreakWatches(lost)
		if m.core.Pops.Any() {
			m.core.Pops.ForgetSlots(lost.Has)
		}
		m.core.Events.QueueFlush(nil)
	}
	if had != next.Owned {
		m.core.Propagation.Failed = m.core.Propagation.Listen != nil // replicas need a full resynchronization
	}
}

// setOwned hides the keys that a shard does not serve. It does nothing if s is nil.
func setOwned(dbs []*store.Keyspace, s *slots.State) {
	if s != nil {
		for _, ks := range dbs {
			ks.SetOwned(&s.Owned)
		}
	}
}

// setSlots publishes a state.
func (m *machine) setSlots(next *slots.State) {
	m.core.Slots = next
	m.slotState.former.Store(m.formerSlots)
	m.slotState.current.Store(next)
	if m.slotState.listen != nil {
		m.slotState.listen()
	}
	m.exports.Update()
	m.dropStaleRecords()
}
