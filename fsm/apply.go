package fsm

import (
	"fmt"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// Target receives the replies of one proposal, which occupies Units consecutive units of an entry.
type Target struct {
	Units int
	Reply command.Reply
	// Reads, if not nil, are executed between the units, on this node only.
	Reads *command.PipelinedReads
	// OnBlocked is called if the unit blocks; its reply is delivered later (see SetBlockedClients). A call that may
	// block must be its target's only unit.
	OnBlocked func(waiter uint64)
}

// Batch applies several entries under one acquisition of the lock, from Machine.Begin to End.
type Batch struct{ m *Machine }

// Begin locks the machine for applying.
func (m *Machine) Begin() Batch { m.mu.Lock(); return Batch{m} }

// End unlocks the machine.
func (b Batch) End() {
	b.m.publishUsage()
	b.m.mu.Unlock()
}

func (m *Machine) publishUsage() {
	all := m.core.DBs[0].Total
	m.usage.bytes.Store(all.Bytes)
	m.usage.keys.Store(all.Keys - all.Hidden.Keys)
	m.usage.volatile.Store(all.Volatile - all.Hidden.Volatile)
	m.usage.importing.Store(m.cluster.currentImport() != nil)
}

// Skip advances the applied index past an entry that changes nothing here, such as a Raft configuration change.
func (b Batch) Skip(index uint64) { b.m.core.Index = index }

// Apply decodes one entry and applies it, unless it is void. On the node that proposed the entry, targets receive the
// replies. After an error (ErrEntryVersion, ErrEntryCorrupt, ErrLevel) the node must stop.
func (b Batch) Apply(index uint64, data []byte, targets []Target) error {
	h, body, err := DecodeEntry(data)
	if err != nil {
		return b.m.fail(index, err)
	}
	if b.Void(h, body) {
		b.Skip(index)
		return nil
	}
	return b.ApplyDecoded(index, h, body, targets)
}

// ApplyDecoded applies an entry that the caller has already decoded and found not to be void.
func (b Batch) ApplyDecoded(index uint64, h EntryHeader, body []byte, targets []Target) error {
	if err := b.m.apply(index, h, body, targets); err != nil {
		return b.m.fail(index, err)
	}
	b.m.exportChanges()
	return nil
}

func (m *Machine) fail(index uint64, err error) error {
	m.failed = true
	m.failExports(err)
	return fmt.Errorf("apply index %d: %w", index, err)
}

func (m *Machine) apply(index uint64, h EntryHeader, body []byte, targets []Target) error {
	m.core.Index = index
	m.core.Now = max(m.core.Now, h.Time)
	defer m.core.DeliverEvents()
	defer m.core.PropagateEntry()
	switch h.Kind {
	case EntryCalls, EntryCallsOOM:
		return m.applyUnits(body, h, targets)
	case EntryForwarded:
		return m.applyForwarded(body, h, targets)
	case EntryExpire:
		return m.applyExpire(body)
	case EntryTick:
		return nil
	case EntryCompare:
		m.checkpoint.Store(m.snapshotLocked())
		return nil
	case EntryUnblock:
		return m.applyUnblock(body, h.Seed)
	case EntryEvict:
		return m.applyEvict(body, h.Seed)
	case EntryImport:
		return m.applyImport(index, body, h.Seed)
	case EntryLevel:
		return m.applyLevel(body)
	case EntrySlots:
		return m.applySlots(body)
	case EntryMessages:
		return m.applyMessages(body)
	case EntryRestore:
		return m.applyRestore(index, body)
	}
	return m.applyCluster(h.Kind, index, body)
}

// Apply applies one entry in a batch of its own.
func (m *Machine) Apply(index uint64, data []byte, targets []Target) error {
	b := m.Begin()
	defer b.End()
	return b.Apply(index, data, targets)
}

func (m *Machine) applyUnits(body []byte, h EntryHeader, targets []Target) error {
	m.reader.reset(&m.core, body)
	tx := &m.writeTx
	tx.Begin(&m.core, h.Seed)
	tx.OOM = h.Kind == EntryCallsOOM
	var to Target
	left, read := 0, 0
	for u := m.reader.next(&m.core); u != nil; u = m.reader.next(&m.core) {
		for left == 0 && len(targets) > 0 {
			to, left, read = targets[0], targets[0].Units, 0
			targets = targets[1:]
		}
		if left == 0 {
			to = Target{Reply: command.Discard}
		} else {
			left--
		}
		tx.ReplyTo = to.Reply
		if err := m.runUnit(tx, u, to.Reply); err != nil {
			return err
		}
		switch {
		case !tx.Waits:
		case to.OnBlocked != nil:
			to.OnBlocked(m.core.Blocked.Last)
		default:
			m.core.Clients.OnRemoteBlocked(m.core.Blocked.Last, h.Origin)
		}
		m.serveReadyKeys(tx)
		if to.Reads != nil {
			read = m.runPipelinedReads(to.Reads, read, to.Units-left, to.Reply)
		}
	}
	m.counters.Add(tx)
	return m.reader.err()
}
