package fsm

import (
	"math"
	"sync"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/memory/readcopy"
	"github.com/redoubtdb/redoubt/fsm/script"
)

// A read begins under the machine's read lock. Once it turns out to be long, it copies the state, releases the lock and
// continues on the copy. Both hold the same data, so the read stays atomic (ADR 44).

// The limits are in steps of engine.Meter.
const (
	// lockedStepsMax, about half a millisecond, is the most that a read does under the lock.
	lockedStepsMax = 50_000
	// pipelinedStepsMax is lower, because hundreds of pipelined reads can run within one entry.
	pipelinedStepsMax = lockedStepsMax / 8
	// briefStepsMax is where a read begins to count as command.LongRead.Large.
	briefStepsMax = 100 * lockedStepsMax
	// paceSteps is the work of a large read between two calls of command.CopyPacer.Pace.
	paceSteps = 20 * lockedStepsMax
	// argSteps is the work for each argument of a call, which may be a key or a field to look up.
	argSteps = 20
)

// reading is a read in progress, from beginRead to end.
type reading struct {
	tx     engine.Tx
	m      *machine
	copies command.CopyLimiter
	// left holds the current call and those after it.
	left []command.Call
	// copied is set once the read has released the lock. pinned is the size of the data in its copy.
	copied bool
	pinned int64
	yield  func()     // set once it is large
	sizer  replySizer // takes the reply of an estimate
}

// readings saves a simple read its only allocation.
var readings = sync.Pool{New: func() any { return new(reading) }}

// beginRead takes over the read lock, which the caller holds.
func (m *machine) beginRead(o command.ReadOptions) *reading {
	rd := readings.Get().(*reading)
	packed := rd.tx.Packed
	rd.tx, rd.m, rd.copies = m.readTx(o), m, o.Copies
	rd.tx.Packed = packed
	if o.Copies != nil {
		rd.tx.Meter = engine.Meter{Limit: lockedStepsMax, Supervisor: rd}
	}
	return rd
}

// end releases the lock or the copy.
func (rd *reading) end() {
	if !rd.copied {
		rd.m.mu.RUnlock()
	}
	*rd = reading{tx: engine.Tx{Packed: rd.tx.Packed}}
	readings.Put(rd)
}

// run executes the first of calls.
func (rd *reading) run(calls []command.Call, r command.Reply) {
	rd.left = calls
	if rd.tx.Afford(argSteps * len(calls[0].Args)) {
		rd.m.readCall(&rd.tx, &calls[0], r)
	}
}

// finish is Machine.endRead, which needs the lock for the events.
func (rd *reading) finish() bool {
	if rd.copied {
		// The copy must be free before the wait for the lock, whose holder may be waiting for that memory.
		rd.m.leaveCopy(&rd.tx)
		if rd.tx.Meter.Void {
			rd.tx.Keyspace = nil
		}
		rd.m.mu.RLock()
		rd.copied = false
	}
	return rd.m.endRead(&rd.tx)
}

// leaveCopy points a Tx back at the machine's state. It needs no lock.
func (m *machine) leaveCopy(tx *engine.Tx) {
	if p := tx.State.LastPanic.Load(); p != nil {
		m.core.LastPanic.Store(p)
	}
	tx.State = &m.core
}

// OverLimit moves the read to a copy, or abandons the read if there may be no more copies. It is called again when a
// read that seemed brief becomes large, and from then on at every paceSteps.
func (rd *reading) OverLimit() {
	meter := &rd.tx.Meter
	var plan readcopy.Plan
	if !rd.copied {
		plan = readcopy.NewPlan(&rd.m.core, rd.left)
		rd.pinned = plan.Bytes
	}
	if rd.tx.Abandoned() || !rd.mayGoOn() {
		meter.Void = true
		return
	}
	meter.Limit = briefStepsMax
	if meter.Steps > briefStepsMax {
		meter.Limit = meter.Steps + min(paceSteps, math.MaxInt-meter.Steps)
		if newYield := rd.m.resources.Load().NewYield; rd.yield == nil && newYield != nil {
			rd.yield = newYield()
		}
	}
	if rd.copied {
		rd.Yield()
		return
	}
	rd.trackLeft()
	rd.tx.State = rd.m.copyState(plan)
	rd.tx.SelectDB(rd.tx.DB)
	rd.copied = true
	rd.m.mu.RUnlock()
}

// Yield is for engine.Tx.Yield.
func (rd *reading) Yield() {
	if rd.yield != nil && rd.copied {
		rd.yield()
	}
}

// mayGoOn asks the limiter. On a copy that may take a while.
func (rd *reading) mayGoOn() bool {
	meter := &rd.tx.Meter
	read := command.LongRead{Large: meter.Steps > briefStepsMax, Bytes: rd.pinned}
	pacer, paces := rd.copies.(command.CopyPacer)
	switch {
	case !paces:
		return meter.Limit > briefStepsMax || rd.copies.AllowCopy(read)
	case rd.copied:
		return pacer.Pace(read, meter.Steps)
	}
	return pacer.Begin(read, meter.Steps)
}

// trackLeft reports the remaining calls to client tracking while no write can come between. Reported later, a key that
// had changed meanwhile would stay in the client's cache forever.
func (rd *reading) trackLeft() {
	if rd.tx.OnRead == nil {
		return
	}
	for i := range rd.left {
		if c := &rd.left[i]; len(c.Args) > 0 && (c.Spec.Is(command.ReadOnly) || c.Spec.RunsScript()) {
			rd.tx.OnRead(c)
		}
	}
	rd.tx.OnRead = nil
}

// copyState carries out a plan. The caller holds the lock, at least for reading.
func (m *machine) copyState(plan readcopy.Plan) *engine.State {
	m.copyMu.Lock()
	defer m.copyMu.Unlock()
	state := plan.Copy(&m.core)
	if !plan.Everything {
		return state
	}
	state.Search = m.search.Copy()
	scripts := m.ScriptState()
	scripts.Cache, scripts.Functions = m.scripts.Copy(), new(m.functions)
	state.Owner = scriptsCopy(scripts)
	return state
}

// scriptsCopy is the script.Owner of a copy.
type scriptsCopy script.State

func (s scriptsCopy) ScriptState() script.State { return script.State(s) }

var _, _ script.Owner = (*machine)(nil), scriptsCopy{}
