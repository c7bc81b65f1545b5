package route

import (
	"iter"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/proxy/relay"
)

// This file says which commands join a scatter. Any other ends it, and so keeps its order with all slots.

// unit is a pending command, or a whole transaction, that can join a scatter.
type unit struct {
	kind  unitKind
	slot  int // counts for unitKeyed and unitTransaction
	calls relay.Calls
	// choice, unless it is empty, is a pending CLIENT CACHING in front of calls, which must reach their shard.
	choice relay.Calls
}

type unitKind uint8

const (
	unitNone        unitKind = iota // It ends the scatter.
	unitKeyed                       // It goes to the owner of its slot.
	unitTransaction                 // So does this, from MULTI to EXEC.
	unitSplit                       // It has a part for each of its slots.
	unitNeutral                     // Any shard can answer it, and it changes nothing.
	unitPublish                     // It goes to the home shard once all other kinds have their replies.
)

// argsPerKey has the commands that are split by slot.
var argsPerKey = map[string]int{"mget": 1, "mset": 2, "del": 1, "unlink": 1, "exists": 1, "touch": 1}

// needsScatter reports whether the first commands must be split, or go to several shards.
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

// units yields the first pending commands, as far as they can form one scatter.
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

// firstUnit returns the unit with which calls begin, together with its CLIENT CACHING.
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
	kind, slot := r.unitKindOf(now, calls.First())
	return unit{kind: kind, slot: slot, calls: calls.Take(1)}
}

// unitKindOf says how a single command joins a scatter.
func (r *Router) unitKindOf(now time.Time, c relay.Call) (_ unitKind, slot int) {
	switch {
	case r.isNeutral(c):
		return unitNeutral, command.NoSlot
	case is(c, "publish") && !r.Subscribes(): // A subscriber's own messages would overtake earlier replies.
		return unitPublish, command.NoSlot
	case !c.Simple(), is(c, "scan"): // A page covers many slots, whose writes may be on their way to a former owner.
		return unitNone, command.NoSlot
	}
	switch t := r.targetOf(c); {
	case t == noTarget, t.feedShard != "":
	case t.slot == command.CrossSlot:
		step := argsPerKey[c.Spec.Name]
		if r.cluster.Shared.Order == relay.Split && step != 0 && (len(c.Args())-1)%step == 0 {
			return unitSplit, t.slot
		}
	case r.mayLackScript(now, r.shardFor(t), c): // Its reply depends on its order with an EVAL at another shard.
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

// transactionUnit returns the transaction with which calls begin, if it is complete, has one slot, and neither depends
// on its connection nor changes it.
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

// mayFollowPublish reports whether a unit may join a scatter behind a PUBLISH, which leaves last. Its replies must be
// kept until then, so they have to be short. Nor may it send a message that would overtake, as a script could.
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

// hasShortReply knows the common writes whose reply has no stored value. To leave one out costs only round trips.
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
