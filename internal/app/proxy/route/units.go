package route

import (
	"iter"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
)

// This file says which commands may be part of a scatter (scatter.go). A scatter ends before the first command that may
// not. That command is sent only when the scatter has been answered, and so runs after all earlier commands, whatever
// their slots.

// unit is a pending command, or a whole transaction, that can be part of a scatter.
type unit struct {
	kind  unitKind
	slot  int // is valid only for unitKeyed and unitTransaction
	calls relay.Calls
	// choice is the pending CLIENT CACHING command directly before the unit, or is empty. That command applies to the
	// unit, so both must go to the same shard.
	choice relay.Calls
}

type unitKind uint8

const (
	unitNone        unitKind = iota // cannot be part of a scatter
	unitKeyed                       // is a command that goes to the owner of its slot
	unitTransaction                 // is a transaction, from MULTI to EXEC, whose keys are all in one slot
	unitSplit                       // is a command such as MGET, which is split into a part for each slot
	unitNeutral                     // is a command such as PING: any shard can answer it, and it changes nothing
	unitPublish                     // is a PUBLISH, which goes to the home shard after all other units have run
)

// argsPerKey lists the commands that can be split by slot, with the number of arguments that belong to each key. For
// MSET that is 2: the key and its value.
var argsPerKey = map[string]int{"mget": 1, "mset": 2, "del": 1, "unlink": 1, "exists": 1, "touch": 1}

// needsScatter reports whether a scatter is worthwhile for the next pending commands: one of them must be split, or
// they go to more than one shard. Otherwise the Session can send them itself.
func (r *Router) needsScatter(now time.Time) bool {
	var last Shard
	for u := range r.units(now) {
		shard := r.table.Home
		switch u.kind {
		case unitSplit:
			return true
		case unitNeutral:
			continue
		case unitKeyed, unitTransaction:
			shard = r.table.shardOf(u.slot)
		}
		if last != nil && last != shard {
			return true
		}
		last = shard
	}
	return false
}

// units yields the units of the longest scatter that begins with the head command.
func (r *Router) units(now time.Time) iter.Seq[unit] {
	return func(yield func(unit) bool) {
		publishes := false
		for rest := r.main.Calls(); rest.Len() > 0; {
			u := r.firstUnit(now, rest)
			if u.kind == unitNone || (publishes && !u.mayFollowPublish()) || !yield(u) {
				return
			}
			publishes = publishes || u.kind == unitPublish
			rest = rest.Skip(u.choice.Len() + u.calls.Len())
		}
	}
}

// firstUnit returns the first unit in calls. A leading CLIENT CACHING belongs to the unit that follows it, if there is
// one, and is stored in that unit's field choice.
func (r *Router) firstUnit(now time.Time, calls relay.Calls) unit {
	if !is(calls.First(), "client|caching") || calls.Len() == 1 {
		return r.plainUnit(now, calls)
	}
	u := r.plainUnit(now, calls.Skip(1))
	u.choice = calls.Take(1)
	return u
}

func (r *Router) plainUnit(now time.Time, calls relay.Calls) unit {
	if is(calls.First(), "multi") {
		return r.transactionUnit(now, calls)
	}
	if calls.First().Pops() && r.main.TimesPops() {
		return unit{}
	}
	kind, slot := r.unitKindOf(now, calls.First())
	return unit{kind: kind, slot: slot, calls: calls.Take(1)}
}

// unitKindOf returns the kind of unit that a single command makes, and the command's slot if it has one.
func (r *Router) unitKindOf(now time.Time, c relay.Call) (_ unitKind, slot int) {
	switch {
	case r.isNeutral(c):
		return unitNeutral, command.NoSlot
	case is(c, "publish") && !r.Subscribes():
		// A PUBLISH may be part of a scatter only if the application has no subscriptions. A subscriber could receive
		// its own message before the replies to its earlier commands, which the scatter may still be holding. So a
		// subscriber's PUBLISH does not match this case, and ends the scatter.
		return unitPublish, command.NoSlot
	case !c.Simple(), is(c, "scan"):
		// SCAN is routed by one slot, but its reply covers many slots. An earlier write of the scatter to such a slot
		// may be misrouted and sent again later, and the SCAN would then miss that write.
		return unitNone, command.NoSlot
	}
	switch t := r.targetOf(c); {
	case t == noTarget, t.feedShard != "":
	case t.slot == command.CrossSlot:
		step := argsPerKey[c.Spec.Name]
		if r.cluster.Shared.Order == relay.Split && step != 0 && (len(c.Args())-1)%step == 0 {
			return unitSplit, t.slot
		}
	case r.mayLackScript(now, r.shardFor(t), c):
		// The command is an EVALSHA whose script the shard may lack. The script's source may be in an earlier EVAL of
		// the pipeline, even one for another shard. The proxy keeps that source only once the EVAL has been answered,
		// and can only then load the script at this shard. So the EVALSHA ends the scatter, and waits for the earlier
		// commands.
	default:
		return unitKeyed, t.slot
	}
	return unitNone, command.NoSlot
}

// isNeutral reports whether a command neither depends on its shard nor changes anything.
func (r *Router) isNeutral(c relay.Call) bool {
	if is(c, "select") {
		return r.main.HasSelected(argAt(c, 1))
	}
	return is(c, "ping") || is(c, "echo") || is(c, "time")
}

// transactionUnit returns the transaction with which calls begin as one unit, if a helper can run that transaction.
// Otherwise the result has the kind unitNone. A helper can run the transaction if all of this holds:
//
//   - No earlier command can make its EXEC fail, as a WATCH can.
//   - Its MULTI has no arguments, and its EXEC has arrived.
//   - It has keys, and all of them are in one slot.
//   - Each command between MULTI and EXEC would by itself be a unit of the kind unitKeyed or unitNeutral.
//   - None of those commands is a SELECT.
func (r *Router) transactionUnit(now time.Time, calls relay.Calls) unit {
	if r.main.ExecIsConditional() || argAt(calls.First(), 1) != nil {
		return unit{}
	}
	slot, count := command.NoSlot, 1
	for c := range calls.Skip(1).All {
		count++
		if is(c, "exec") && slot != command.NoSlot && slot != command.CrossSlot {
			return unit{kind: unitTransaction, slot: slot, calls: calls.Take(count)}
		}
		kind, slotOfCall := r.unitKindOf(now, c)
		if (kind != unitKeyed && kind != unitNeutral) || is(c, "select") {
			break
		}
		slot = command.JoinSlots(slot, slotOfCall)
	}
	return unit{}
}

// mayFollowPublish reports whether a unit may join a scatter that already has a PUBLISH. The scatter sends its PUBLISH
// commands last, so such a unit runs before the PUBLISH although it comes later in the pipeline. That has two
// consequences:
//
//   - The application must get the reply to the PUBLISH first, so the scatter keeps the unit's replies in memory until
//     then. Those replies therefore have to be short.
//   - If the unit published a message, as a script can, that message would overtake the one of the PUBLISH. So a script
//     may not join.
//
// Neutral commands and further PUBLISH commands may always join.
func (u unit) mayFollowPublish() bool {
	if u.kind == unitNeutral || u.kind == unitPublish {
		return true
	}
	for c := range u.calls.All {
		if !hasShortReply(c) {
			return false
		}
	}
	return true
}

// hasShortReply reports whether a command is one of the common writes whose reply contains no stored value, or is MULTI
// or EXEC. The list need not be complete: a command that is missing only ends the scatter, which costs a round trip.
func hasShortReply(c relay.Call) bool {
	switch c.Spec.Name {
	case "set":
		return !slices.ContainsFunc(c.Args(), func(arg []byte) bool { return command.IsWord(arg, "get") })
	case "multi", "exec", "setex", "psetex", "setnx", "mset", "append", "incr", "incrby", "decr", "decrby",
		"del", "unlink", "expire", "pexpire", "expireat", "pexpireat", "hset", "hmset", "hdel", "hincrby",
		"lpush", "rpush", "ltrim", "sadd", "srem", "zadd", "zincrby", "zrem", "xadd", "xack":
		return true
	}
	return false
}
