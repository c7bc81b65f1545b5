package engine

import (
	"github.com/redoubtdb/redoubt/fsm/store"
)

// Meter estimates the work of a read, so that a long one can move to a copy of the state (ADR 44). The unit is the
// step of the Lua interpreter, about 10 ns. Unlike a Cost it is local to the node and decides no reply, so estimates
// may change without a new level. The zero Meter, which every entry has, measures nothing.
type Meter struct {
	Steps, Limit int
	// Supervisor is told when Steps exceeds Limit. It must raise Limit or set Void.
	Supervisor interface{ OverLimit() }
	// Void is set if the Supervisor or a search has abandoned the read (see Tx.Abandoned). The name is an old word for
	// "abandoned", and has nothing to do with a void entry.
	Void bool
}

const (
	// ElementSteps is the work of visiting a key or an element and replying with it.
	ElementSteps = 10
	// stepBytes is how many bytes are copied in the time of a step.
	stepBytes = 32
)

// Afford announces work that a command is about to do. Every read whose work grows with the data must call it. If it
// returns false the read is abandoned, and the executor should return; it need not complete its reply.
//
// Afford may replace tx.State and tx.Keyspace by copies, so it must not be called during an iteration over the
// keyspace. Items and collections that were looked up before stay valid and unchanged.
func (tx *Tx) Afford(steps int) bool { return tx.Meter.Supervisor == nil || tx.Meter.add(steps) }

func (m *Meter) add(steps int) bool {
	if m.Steps += steps; m.Steps > m.Limit && !m.Void {
		m.Supervisor.OverLimit()
	}
	return !m.Void
}

// Yield lets the node slow down a large read, so that it does not take the CPU from writes. An executor that has
// announced all its work at once calls it every YieldEvery elements.
func (tx *Tx) Yield() {
	if s, ok := tx.Meter.Supervisor.(interface{ Yield() }); ok {
		s.Yield()
	}
}

// YieldEvery elements take some tens of microseconds.
const YieldEvery = 256

// AffordBytes is Afford for copying or scanning n bytes.
func (tx *Tx) AffordBytes(n int) bool { return tx.Afford(n / stepBytes) }

// AffordElements is Afford for n elements of c, which take the given steps each and are taken to be of average size.
func (tx *Tx) AffordElements(c store.Collection, n, steps int) bool {
	if tx.Meter.Supervisor == nil || n == 0 {
		return !tx.Meter.Void
	}
	return tx.Meter.add(n * (steps + store.Bytes(c)/max(c.Size(), 1)/stepBytes))
}

// AffordAll is Afford for replying with all elements of c.
func (tx *Tx) AffordAll(c store.Collection) bool { return tx.AffordElements(c, c.Size(), ElementSteps) }

// AffordRandom is Afford for RandomElements. Each element costs a search by rank.
func (tx *Tx) AffordRandom(c store.Collection, count int64) bool {
	return tx.AffordElements(c, int(max(-count, min(count, int64(c.Size())))), 4*ElementSteps)
}

// CopyForRead returns a state on which reads can continue without the machine's lock. dbs are its databases, which may
// share items with m: from now on m copies those on write. The caller holds the lock, at least for reading, and
// excludes other calls of CopyForRead.
func (m *State) CopyForRead(dbs []*store.Keyspace) *State {
	m.Gen = store.NextGeneration(m.Gen)
	c := &State{Level: m.Level, RedisVersion: m.RedisVersion}
	c.Index, c.Now, c.DBs, c.Hash, c.Sizes, c.Slots = m.Index, m.Now, dbs, m.Hash, m.Sizes, m.Slots
	c.ScriptTime, c.Events.Wanted, c.Indexes = m.ScriptTime, m.Events.Wanted, m.Indexes
	if m.Feeds != nil {
		c.Feeds = m.Feeds.Copy()
	}
	return c
}
