package fsm

// This file keeps the names of release 0.1.0 for the programs that use them.

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
)

// Deprecated: Use [EntryCallsOOM].
const EntryCallsFull = EntryCallsOOM

// Deprecated: Use [EntryTermStart].
const EntryLead = EntryTermStart

// Deprecated: Use [engine.Counters].
type Counters = engine.Counters

// Deprecated: Use [engine.EvictionPolicy].
type EvictionPolicy = engine.EvictionPolicy

// Deprecated: Use [engine.Executor].
type Executor = engine.Executor

// Deprecated: Use [engine.Tx].
type Tx = engine.Tx

// Deprecated: Use [KeyInfo].
type KeyFacts = KeyInfo

// Deprecated: Use [TermStart].
type Lead = TermStart

// Deprecated: Use [ScriptStats].
type ScriptFigures = ScriptStats

// Deprecated: Use [PolicyByName].
func PolicyNamed(name string) (EvictionPolicy, bool) { return PolicyByName(name) }

// Executes reports whether the state machine runs a command itself.
//
// Deprecated: Look the command up in [engine.Table].
func Executes(spec *command.Spec) bool {
	own := engine.Table.Get(spec.Name)
	if own == nil {
		return false
	}
	c, ok := own.Impl.(*engine.Command)
	return ok && c.Run != nil
}

// Deprecated: Use [Machine.ForEachKey].
func (m *Machine) Census(each func(KeyFacts)) { m.ForEachKey(each) }

// Deprecated: Use [Machine.OverMaxmemory].
func (m *Machine) Crowded() (over, evictable bool) { return m.OverMaxmemory() }

// Deprecated: Use [Machine.CountDue].
func (m *Machine) Due(clock int64, limit int) int { return m.CountDue(clock, limit) }

// Deprecated: Use [Machine.WatchesHold].
func (m *Machine) Holds(ws []command.Watch) bool { return m.WatchesHold(ws) }

// Deprecated: Use [Machine.SetMaxLevel].
func (m *Machine) Knows(l Level) { m.SetMaxLevel(l) }

// Deprecated: Use [Machine.OnPropagate].
func (m *Machine) OnEffects(listen func(index uint64, stream []byte)) { m.OnPropagate(listen) }

// Deprecated: Use [Machine.ScriptStats].
func (m *Machine) ScriptFigures() ScriptFigures { return m.ScriptStats() }

// Deprecated: Use [Machine.TakeCheckpoint].
func (m *Machine) TakeCompared() *Snapshot { return m.TakeCheckpoint() }

// Deprecated: Use [Machine.EvictionCandidates].
func (m *Machine) Victims(clock int64, seed uint64) []byte { return m.EvictionCandidates(clock, seed) }

// Deprecated: Use [Machine.BlockedCount].
func (m *Machine) Waiters() int { return m.BlockedCount() }

// Deprecated: Use [Machine.IsBlocked].
func (m *Machine) Waits(waiter uint64) bool { return m.IsBlocked(waiter) }

// Deprecated: Use [Machine.Watch].
func (m *Machine) WatchAt(db int, keys [][]byte, clock int64) []command.Watch {
	return m.Watch(db, keys, clock)
}

// Waiting connects blocked calls to this node's clients.
//
// Deprecated: Use [engine.BlockedClients], which has one more method.
type Waiting interface {
	Reply(waiter uint64) command.Reply
	Served(waiter uint64)
}

// localClients adapts a Waiting, which takes no interest in the calls of other processes.
type localClients struct{ Waiting }

func (localClients) OnRemoteBlocked(_, _ uint64) {}

// Deprecated: Use [Machine.SetBlockedClients].
func (m *Machine) OnWaiting(w Waiting) { m.SetBlockedClients(localClients{w}) }

// Void reports whether an entry does nothing because it is outdated: it was forwarded in an earlier term. Despite the
// name, this has nothing to do with an entry that an operator has made void.
//
// Deprecated: [Batch.Apply] skips such entries itself.
//
//go:noinline
func (b Batch) Void(h EntryHeader, body []byte) bool {
	return b.hidden.(machineBatch).m.outdated(h, body)
}
