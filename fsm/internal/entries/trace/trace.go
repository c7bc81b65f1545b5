// Package trace tells which calls of an entry have changed which keys, from the events and the replies of the entry. It
// changes no state. Its callers hold the machine's lock.
package trace

import (
	"bytes"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/entries/staging"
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

// Replies returns a receiver for each unit. It looks through the calls that stand for a staged write.
func Replies(state *engine.State, writes staging.Writes, units []byte) (replies []command.Reply) {
	var reader command.UnitReader
	var staged staging.Units
	writes = slices.Clone(writes)
	reader.Reset(units)
	for u := reader.Next(); u != nil; u = reader.Next() {
		u = staged.Resolve(u, &writes)
		r := &tracedUnit{Reply: command.Discard, state: state, calls: make([]Effect, 0, len(u.Calls))}
		for _, c := range u.Calls {
			if user, args, _ := acl.CutUser(c.Args); len(args) > 0 {
				user, _, _ = bytes.Cut(user, []byte(" ")) // See acl.Restrict.
				r.calls = append(r.calls, Effect{
					Unit: len(replies) + 1, Args: slices.Clone(args), DB: c.DB, User: string(user),
					Txn: len(u.Calls) > 1,
				})
			}
		}
		replies = append(replies, r)
	}
	return replies
}

// tracedUnit receives the replies of a unit, and marks the end of each call among the events. So a transaction that is
// rolled back loses its marks together with its events.
type tracedUnit struct {
	command.Reply
	state        *engine.State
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
		r.state.Events.Queue(command.Event{Class: command.EventCall, By: r})
	}
}

// BeginTxn and RewindTxn implement command.Rewinder.
func (r *tracedUnit) BeginTxn()  {}
func (r *tracedUnit) RewindTxn() { r.ended = len(r.calls) }

// Tracer turns the events of one entry into effects.
type Tracer struct {
	// Show receives the effects, in order.
	Show func(*Effect)
	// own has the changes of the running call, which belongs to unit. others has those that no call has made.
	own, others Effect
	// called has the calls of the running script, whose unit is known only once it ends.
	called []Effect
	unit   int
}

// Take is the listener of the events.
func (t *Tracer) Take(_ uint64, events []command.Event) {
	for i := range events {
		e := &events[i]
		r, byCall := e.By.(*tracedUnit)
		to := &t.own
		if !byCall {
			to = &t.others
			if e.By == command.Discard {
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

func (t *Tracer) endCall(r *tracedUnit) {
	t.ShowOthers()
	call := &r.calls[r.shown]
	r.shown++
	for i := range t.called {
		c := &t.called[i]
		c.Unit, c.User, c.Txn, c.Script = call.Unit, call.User, call.Txn, call.Args
		t.Show(c)
	}
	call.Keys, call.Flushed = t.own.Keys, t.own.Flushed
	switch string(call.Args[0]) {
	case staging.CallStage, staging.CallStageFreeing, staging.CallStaged, staging.CallUnstage:
	default:
		t.Show(call)
	}
	t.unit, t.own, t.called = call.Unit, Effect{}, t.called[:0]
}

// ShowOthers shows the changes that no call has made. It is called once more after the entry.
func (t *Tracer) ShowOthers() {
	if len(t.others.Keys) > 0 || t.others.Flushed {
		t.Show(&t.others)
	}
	t.others = Effect{}
}
