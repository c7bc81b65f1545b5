package fsm

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/memory/readcopy"
	"github.com/redoubtdb/redoubt/internal/base/contract/pipelined"
)

// The reads that a connection sends together with writes run between the units of their entry, on its node alone. The
// entry was stamped after they arrived, so they need neither a read-index round nor a tick (ADR 86).

// receiver follows one Target through the units of an entry.
type receiver struct {
	Target
	observer pipelined.Observer // may be nil
	// units and reads count those that have had their turn.
	units, reads int
}

func newReceiver(t Target) receiver {
	observer, _ := t.Reply.(pipelined.Observer)
	return receiver{Target: t, observer: observer}
}

// nextItem announces the next unit or read.
func (to *receiver) nextItem(e pipelined.Entry) {
	if to.observer != nil {
		to.observer.NextItem(e)
	}
}

// runningEntry implements pipelined.Entry.
type runningEntry struct{ tx *engine.Tx }

func (e runningEntry) DeliverEvents() { e.tx.State.DeliverEvents() }
func (e runningEntry) Micros() int64  { return max(e.tx.Clock*1000+e.tx.Micros, e.tx.State.ScriptTime) }

// noEntry is the pipelined.Entry of messages that bypass the log.
type noEntry struct{}

func (noEntry) DeliverEvents() {}
func (noEntry) Micros() int64  { return 0 }

// runPipelinedReads executes the reads that precede the receiver's next unit.
func (m *machine) runPipelinedReads(to *receiver) {
	if to.Reads == nil {
		return
	}
	for ; to.reads < len(to.Reads.Calls) && to.Reads.Calls[to.reads].Units <= to.units; to.reads++ {
		to.nextItem(runningEntry{&m.writeTx})
		if read := &to.Reads.Calls[to.reads]; read.Txn == nil {
			m.runPipelinedRead(to.Reads, &read.Call, to.Reply)
		} else {
			m.runPipelinedTxn(to.Reads, read.Txn, to.Reply)
		}
	}
}

// runPipelinedTxn executes a transaction that only reads. It stays atomic if calls are postponed, because all their
// copies are of one state.
func (m *machine) runPipelinedTxn(reads *command.PipelinedReads, calls []command.Call, r command.Reply) {
	if m.core.Slots != nil {
		if tx := m.readTx(reads.Options); !m.admitTxn(&tx, nil, calls, r) {
			return
		}
	}
	r.Array(len(calls))
	for i := range calls {
		m.runPipelinedRead(reads, &calls[i], r)
	}
}

// abandoner abandons a read that turns out to be long, where it cannot move to a copy.
type abandoner struct{ meter *engine.Meter }

func (v abandoner) OverLimit() { v.meter.Void = true }

// runPipelinedRead executes a pipelined read. If it is longer than foreseen, it leaves a placeholder and a copy of the
// state instead, from which the connection gets the reply once the entry is applied.
func (m *machine) runPipelinedRead(reads *command.PipelinedReads, c *command.Call, r command.Reply) {
	tx := &m.pipelinedTx
	packed := tx.Packed
	*tx = m.readTx(reads.Options)
	tx.Packed = packed
	if reads.Options.Copies != nil {
		tx.Meter = engine.Meter{Limit: pipelinedStepsMax + reads.Steps, Supervisor: abandoner{&tx.Meter}}
	}
	if tx.Afford(argSteps * len(c.Args)) {
		m.readCall(tx, c, r)
	} else {
		r.EndCall()
	}
	reads.Steps = max(reads.Steps-tx.Meter.Steps, 0)
	reads.Options.Seed = tx.Rand() // Two calls must not draw the same numbers.
	m.endRead(tx)
	if tx.Meter.Void {
		r.Deferred()
		reads.Postponed = append(reads.Postponed, m.postpone(*c, reads.Options, tx.Meter.Steps))
	}
	*tx = engine.Tx{Packed: tx.Packed}
}

func (m *machine) postpone(c command.Call, o command.ReadOptions, steps int) command.PostponedRead {
	if o.OnRead != nil { // Tracked later, a key that had changed meanwhile would stay in the client's cache forever.
		o.OnRead(&c)
		o.OnRead = nil
	}
	plan, tx := readcopy.NewPlan(&m.core, []command.Call{c}), m.readTx(o)
	tx.State = m.copyState(plan)
	return command.PostponedRead{
		LongRead: command.LongRead{Large: steps > briefStepsMax, Bytes: plan.Bytes},
		Steps:    steps,
		Run: func(r command.Reply) {
			m.readCall(&tx, &c, r)
			m.mu.RLock()
			defer m.mu.RUnlock()
			m.leaveCopy(&tx)
			m.endRead(&tx)
		},
	}
}

// EstimateRead tries a read that runs no script, and returns its cost. The trial is brief, and counts as no access. ok
// is false if noWait is set and the machine is locked.
//
// A write is not tried. Its cost has only the size of the values that it can reach, which it might copy.
func (m *machine) EstimateRead(c *command.Call, noWait bool) (cost pipelined.Cost, ok bool) {
	if !m.lockForRead(noWait) {
		return cost, false
	}
	rd := m.beginRead(command.ReadOptions{NoTouch: true})
	defer rd.end()
	if c.Spec.Writes(c.Args) {
		return pipelined.Cost{Bytes: int(readcopy.NewPlan(&m.core, []command.Call{*c}).Bytes)}, true
	}
	tx := &rd.tx
	tx.Meter = engine.Meter{Limit: lockedStepsMax, Supervisor: abandoner{&tx.Meter}}
	rd.sizer.Reply = command.Discard
	if !m.failed && tx.Afford(argSteps*len(c.Args)) {
		m.readCall(tx, c, &rd.sizer)
	}
	return pipelined.Cost{Steps: tx.Meter.Steps, Bytes: rd.sizer.bytes, Long: tx.Meter.Void}, true
}

// replySizer is a command.Reply that adds up the size of what it is given.
type replySizer struct {
	command.Reply
	bytes int
}

// elementBytes is about the size of a number, or of the header of a string.
const elementBytes = 12

func (s *replySizer) add(bytes int) { s.bytes += elementBytes + bytes }

func (s *replySizer) Simple(text string)                      { s.add(len(text)) }
func (s *replySizer) Error(text string)                       { s.add(len(text)) }
func (s *replySizer) Bulk(b []byte)                           { s.add(len(b)) }
func (s *replySizer) BulkString(text string)                  { s.add(len(text)) }
func (s *replySizer) BulkAppend(n int, _ func([]byte) []byte) { s.add(n) }
func (s *replySizer) Decimal(text string)                     { s.add(len(text)) }
func (s *replySizer) Int(int64)                               { s.add(0) }
func (s *replySizer) Double(float64)                          { s.add(0) }
func (s *replySizer) Null()                                   { s.add(0) }
