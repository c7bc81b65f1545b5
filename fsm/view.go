package fsm

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/entries/units"
	"github.com/redoubtdb/redoubt/fsm/internal/search/ft"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// View executes read commands between two entries. It returns false if the read is abandoned, because log time must
// advance first, a script cannot run as a read, or a long read was refused a copy. The caller must then discard what
// was written to r.
func (m *machine) View(calls []command.Call, o command.ReadOptions, r command.Reply) bool {
	if !m.lockForRead(o.NoWait) {
		return false
	}
	rd, failed := m.beginRead(o), m.failed
	defer rd.end()
	if len(calls) > 2 && !failed {
		units.Prefetch(&m.core, calls)
	}
	for i := range calls {
		if rd.tx.Abandoned() {
			break
		}
		if failed { // The read has not left the lock, because it runs nothing.
			r.Error(m.readRefusal())
			r.EndCall()
			continue
		}
		rd.run(calls[i:], r)
		if o.ShouldStop != nil && o.ShouldStop(i+1) {
			break
		}
	}
	return rd.finish()
}

// endRead reports whether the replies are valid. Only then does it publish the read's counters and events.
func (m *machine) endRead(tx *engine.Tx) bool {
	if s := tx.Searches; s != nil && s.Undo != nil {
		ft.EndReads(s, tx.Abandoned())
	}
	if tx.Abandoned() {
		return false
	}
	m.counters.Add(tx)
	tx.DeliverReadEvents()
	return true
}

// lockForRead takes the read lock, unless noWait is set and that would have to wait.
func (m *machine) lockForRead(noWait bool) (locked bool) {
	if noWait {
		return m.mu.TryRLock()
	}
	m.mu.RLock()
	return true
}

// ViewTxn executes a read-only transaction atomically, after checking its watches. Like View, it returns false if the
// read is abandoned.
func (m *machine) ViewTxn(watches []command.Watch, calls []command.Call, o command.ReadOptions, r command.Reply) bool {
	if !m.lockForRead(o.NoWait) {
		return false
	}
	rd := m.beginRead(o)
	defer rd.end()
	if m.failed {
		r.Error(m.readRefusal())
		return true
	}
	tx := &rd.tx
	if m.core.Slots != nil && !m.admitTxn(tx, watches, calls, r) {
		return true
	}
	if units.WatchesNeedTick(tx, watches) {
		return false
	}
	if !m.core.WatchesHold(watches) {
		r.NullArray()
		return true
	}
	r.Array(len(calls))
	for i := range calls {
		if tx.Abandoned() {
			break
		}
		if len(calls[i].Args) == 0 {
			r.Deferred()
			continue
		}
		rd.run(calls[i:], r)
	}
	return rd.finish()
}

func (m *machine) readTx(o command.ReadOptions) engine.Tx {
	if o.Corrections != m.core.Corrections { // The caller's times belong to other deadlines than these.
		o.Clock, o.EstimatedLogTime = 0, 0
	}
	now := max(m.core.Now, o.EstimatedLogTime)
	tx := engine.Tx{
		State: &m.core, Now: now, Clock: max(o.Clock, now), LeaderClock: o.LeaderClock,
		Eviction: m.core.Eviction.Load(), LFURand: o.Seed, NoTouch: o.NoTouch, Micros: o.Micros,
		Seed: o.Seed, HasClient: true, CountsHits: !o.Uncounted, OnRead: o.OnRead, Scripts: o.Scripts, Searches: o.Searches,
		Proxy: o.Proxy,
	}
	m.limitRead(&tx)
	if o.User != "" {
		tx.Caller = m.users.PermissionsOf(o.User)
	}
	return tx
}

// readCall executes one read. tx may be on a copy, so it must not use what the lock guards.
func (m *machine) readCall(tx *engine.Tx, c *command.Call, r command.Reply) {
	if s := tx.State.Slots; s != nil && s != c.Routed && !m.admitCall(tx, c, r) {
		return
	}
	if tx.Proxy.Routed && units.OwnsOtherSlots(tx) {
		engine.RejectCall(r, link.ErrElsewhere+engine.SealOf(r))
		return
	}
	if c.DB >= len(tx.State.DBs) {
		r.Error(command.ErrDBIndex)
		r.EndCall()
		return
	}
	tx.SelectDB(c.DB)
	if tx.Scripts != nil {
		tx.Scripts.Running = c
	}
	engine.Run(tx, c, r)
}

// Watch returns the state of each key, for EXEC to compare. clock is the leader's time, or 0 on a follower. A key that
// has expired by then counts as absent even if log time lags, because the entry of the following EXEC cannot be stamped
// earlier.
func (m *machine) Watch(db int, keys [][]byte, clock int64) []command.Watch {
	m.mu.RLock()
	defer m.mu.RUnlock()
	ws := make([]command.Watch, len(keys))
	for i, k := range keys {
		version, createdSeq := m.core.WatchState(db, k, max(clock, m.core.Now))
		ws[i] = command.Watch{DB: db, Key: append([]byte(nil), k...), Version: version, CreatedSeq: createdSeq}
	}
	return ws
}

// WatchGroups changes fresh watches so that they also fail if the consumer groups of their streams change.
func (m *machine) WatchGroups(ws []command.Watch) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for i := range ws {
		ws[i].CreatedSeq += m.core.GroupsFingerprint(&ws[i])
	}
}

// WatchesHold reports whether watched keys are unchanged in the applied state.
func (m *machine) WatchesHold(ws []command.Watch) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.core.WatchesHold(ws)
}
