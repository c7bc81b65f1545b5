package units

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/memory/oom"
	"github.com/redoubtdb/redoubt/fsm/script"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

const errTxnDiscarded = "EXECABORT Transaction discarded because of: "

// Lookup finds the command of a logged call, or returns nil.
type Lookup func(args [][]byte) *command.Spec

// bare returns a call as its executor gets it. Spec is nil if the state machine has nothing to do for it.
func bare(c command.Call, lookup Lookup) command.Call {
	_, c.Args, _ = acl.CutUser(c.Args)
	c.Spec = lookup(c.Args)
	return c
}

// hasCall reports whether f holds for a call of a unit that the state machine executes.
func hasCall(u *command.Unit, lookup Lookup, f func(command.Call) bool) bool {
	return slices.ContainsFunc(u.Calls, func(c command.Call) bool {
		c = bare(c, lookup)
		return c.Spec != nil && f(c)
	})
}

// NeedsMemory reports whether the budget must have room for the arguments of a unit.
func NeedsMemory(u *command.Unit, lookup Lookup) bool {
	return hasCall(u, lookup, func(c command.Call) bool { return oom.Stores(c.Spec) })
}

// MayFreeMemory reports whether any unit in body may write while memory is full.
func MayFreeMemory(body []byte, lookup Lookup) bool {
	writes := func(c command.Call) bool { return c.Spec.Is(command.Write) || c.Spec.RunsScript() }
	var r command.UnitReader
	r.Reset(body)
	for u := r.Next(); u != nil; u = r.Next() {
		if !NeedsMemory(u, lookup) && hasCall(u, lookup, writes) {
			return true
		}
	}
	return false
}

// overMaxmemory reports whether maxmemory refuses a unit. As in Redis, a script that could not start discards its whole
// transaction, whose other commands may rely on it.
func overMaxmemory(tx *engine.Tx, u *command.Unit, lookup Lookup) bool {
	return tx.OOM && hasCall(u, lookup, func(c command.Call) bool {
		return oom.Denies(tx, c.Spec) || u.Txn && tx.HasLevel(release.LevelReserves) && script.NeedsMemory(tx, &c)
	})
}

// Refuse answers a unit with an error if memory or a feed is too full for it, and reports whether it did.
func Refuse(tx *engine.Tx, u *command.Unit, lookup Lookup, r command.Reply) bool {
	text := ""
	if overMaxmemory(tx, u, lookup) || !Fits(tx, u) && NeedsMemory(u, lookup) {
		text = command.ErrOOM
	} else if feeds := tx.State.Feeds; feeds != nil && !tx.Imports && feeds.Refusing() {
		text = feeds.UnitRefusal(tx, bareCalls(u, lookup))
	}
	switch {
	case text == "":
		return false
	case u.Txn:
		r.Error(errTxnDiscarded + text) // An aborted transaction has no calls to count.
	default:
		engine.RejectCall(r, text)
	}
	return true
}

// bareCalls returns the calls of a unit that the state machine executes.
func bareCalls(u *command.Unit, lookup Lookup) []command.Call {
	calls := make([]command.Call, 0, len(u.Calls))
	for _, c := range u.Calls {
		if c = bare(c, lookup); c.Spec != nil {
			calls = append(calls, c)
		}
	}
	return calls
}

// AbortTxn replaces the reply of a transaction that has run out of memory with an error. If r cannot take back what it
// was given, the remaining calls get that error instead.
func AbortTxn(rewinder command.Rewinder, r command.Reply, remaining int) {
	if rewinder != nil {
		rewinder.RewindTxn()
		remaining = 1
	}
	for range remaining {
		r.Error(errTxnDiscarded + command.ErrOOM)
	}
}

// Effects reports whether body has a call that may change the data, and whether it has one that publishes a message.
// lookup must know no internal call but those that may change the data.
func Effects(body []byte, lookup Lookup) (writes, publishes bool) {
	mayWrite := func(c command.Call) bool { return c.Spec.Is(command.Write) || c.Spec.RunsScript() && c.Spec.MayLog() }
	isMessage := func(c command.Call) bool { return c.Spec.Is(command.PubSub) }
	var r command.UnitReader
	r.Reset(body)
	for u := r.Next(); u != nil; u = r.Next() {
		writes = writes || hasCall(u, lookup, mayWrite)
		publishes = publishes || hasCall(u, lookup, isMessage)
	}
	return writes, publishes
}
