package fsm

import (
	"bytes"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/staging"
)

// Effect is a call that an entry has run, with the keys that it changed.
type Effect struct {
	// Unit is the number of the call or transaction in the entry, from 1. It is 0 if no unit was the cause.
	Unit int
	// Args is nil for a change that no call of the entry has made, such as the expiry of a key, or the pop of a blocked
	// client that Unit has served.
	Args [][]byte
	DB   int
	// User is set for a user with restrictions. The log does not name the others.
	User string
	// Script is the EVAL or FCALL that made the call, or nil. It follows as an effect of its own.
	Script [][]byte
	// Txn is set if the unit has other calls too.
	Txn bool
	// Failed is set if the reply was an error. It is not known for the calls of a script.
	Failed bool
	Keys   []ChangedKey
	// Flushed is set if any key may have changed.
	Flushed bool
}

// ChangedKey is a key that was modified or removed.
type ChangedKey struct {
	DB   int
	Name string
}

// Trace applies an entry as Apply does, and passes its effects to show, in order. units are the entry's encoded units,
// if it has any. An effect is valid until show returns. Trace is for offline tools: it replaces the listener of
// OnEvents, and show runs under the machine's lock.
func (m *Machine) Trace(index uint64, data, units []byte, show func(*Effect)) error {
	b := m.Begin()
	defer b.End()
	t := tracer{show: show}
	targets := m.traceUnits(units)
	m.core.Events.Wanted, m.core.Events.Listen = command.EventChange|command.EventFlush|command.EventCall, t.take
	err := b.Apply(index, data, func(EntryHeader) []Target { return targets })
	m.core.Events.Wanted, m.core.Events.Listen = 0, nil
	t.showOthers()
	return err
}

// traceUnits returns a target for each unit. It looks through the calls that stand for a staged write.
func (m *Machine) traceUnits(units []byte) (targets []Target) {
	var reader command.UnitReader
	var staged staging.Units
	writes := slices.Clone(m.staging)
	reader.Reset(units)
	for u := reader.Next(); u != nil; u = reader.Next() {
		u = staged.Resolve(u, &writes)
		r := &tracedUnit{Reply: command.Discard, m: m}
		for _, c := range u.Calls {
			if user, args, _ := acl.CutUser(c.Args); len(args) > 0 {
				user, _, _ = bytes.Cut(user, []byte(" ")) // See acl.Restrict.
				r.calls = append(r.calls, Effect{
					Unit: len(targets) + 1, Args: slices.Clone(args), DB: c.DB, User: string(user),
					Txn: len(u.Calls) > 1,
				})
			}
		}
		targets = append(targets, Target{Units: 1, Reply: r})
	}
	return targets
}

// tracedUnit receives the replies of a unit, and marks the end of each call among the events. So a transaction that is
// rolled back loses its marks together with its events.
type tracedUnit struct {
	command.Reply
	m            *Machine
	calls        []Effect
	ended, shown int
}

func (r *tracedUnit) Error(string) {
	if r.ended < len(r.calls) {
		r.calls[r.ended].Failed = true
	}
}

func (r *tracedUnit) EndCall() {
	if r.ended++; r.ended <= len(r.calls) {
		r.m.core.Events.Queue(command.Event{Class: command.EventCall, By: r})
	}
}

// BeginTxn and RewindTxn implement command.Rewinder.
func (r *tracedUnit) BeginTxn()  {}
func (r *tracedUnit) RewindTxn() { r.ended = len(r.calls) }

// tracer turns the events of one entry into effects.
type tracer struct {
	show func(*Effect)
	// own has the changes of the running call, which belongs to unit. others has those that no call has made.
	own, others Effect
	// called has the calls of the running script, whose unit is known only once it ends.
	called []Effect
	unit   int
}

func (t *tracer) take(_ uint64, events []command.Event) {
	for i := range events {
		e := &events[i]
		r, byCall := e.By.(*tracedUnit)
		to := &t.own
		if !byCall {
			if to = &t.others; e.By == command.Discard {
				to.Unit = t.unit
			}
		}
		switch {
		case e.Class == command.EventChange:
			if k := (ChangedKey{e.DB, e.Key}); len(to.Keys) == 0 || to.Keys[len(to.Keys)-1] != k {
				to.Keys = append(to.Keys, k)
			}
		case e.Class == command.EventFlush:
			to.Flushed = true
		case e.Class == command.EventCall && byCall:
			t.endCall(r)
		case e.Class == command.EventCall && e.Call.Spec != nil && e.Call.Spec.Is(command.Write):
			t.own.Args, t.own.DB = e.Call.Args, e.Call.DB
			t.called, t.own = append(t.called, t.own), Effect{}
		}
	}
}

func (t *tracer) endCall(r *tracedUnit) {
	t.showOthers()
	call := &r.calls[r.shown]
	r.shown++
	for i := range t.called {
		c := &t.called[i]
		c.Unit, c.User, c.Txn, c.Script = call.Unit, call.User, call.Txn, call.Args
		t.show(c)
	}
	call.Keys, call.Flushed = t.own.Keys, t.own.Flushed
	switch string(call.Args[0]) {
	case staging.CallStage, staging.CallStaged, staging.CallUnstage:
	default:
		t.show(call)
	}
	t.unit, t.own, t.called = call.Unit, Effect{}, t.called[:0]
}

func (t *tracer) showOthers() {
	if len(t.others.Keys) > 0 || t.others.Flushed {
		t.show(&t.others)
	}
	t.others = Effect{}
}
