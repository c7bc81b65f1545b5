package route

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
)

// steering implements relay.Router, the interface through which the application's Session calls the Router.
type steering struct{ *Router }

func (r steering) Misrouted() { r.cluster.Refresh() }

func (r steering) Answered(c relay.Call, reply relay.Reply) {
	r.sought = nil
	if c.Spec == nil {
		return
	}
	if c.Spec.Group == "scripting" {
		r.noteScripting(c, reply)
	}
	// If the command may have changed data, the current shard is marked, so that a later WAIT asks it. A write that has
	// failed has changed nothing. A script is the exception, because it may have written before its error.
	if c.Writes() && r.current != nil && (!reply.IsError() || c.Spec.RunsScript()) {
		r.current.wrote = true
	}
	if reply.IsError() {
		return
	}
	r.noteTransaction(c)
	if is(c, "reset") {
		r.reset()
	}
}

func (r steering) Steer(now time.Time) int {
	r.updateTable()
	head := r.main.Head()
	if !r.table.Routed {
		if start := r.resolveLastIDs(head); start != nil {
			r.startFanOut(now, start)
			return 0
		}
		r.moveTo(r.table.Home)
		r.noteRun(now, r.table.Home)
		if is(head, "subscribe") || is(head, "psubscribe") {
			r.noteSubscription(head)
		}
		return math.MaxInt
	}
	if refusal := r.refusal(head); refusal != "" {
		r.refuse(now, head, refusal)
		return 0
	}
	if r.onlySubscribes() && !changesSubscriptions(head) {
		r.moveTo(r.anyShard())
		return 1
	}
	if start := r.fanOutFor(now, head); start != nil {
		r.startFanOut(now, start)
		return 0
	}
	run := r.nextRun()
	if missing := r.missingScripts(now, run); len(missing) > 0 {
		r.parkTransaction()
		r.startFanOut(now, func(f *fanOut) { provideScript(f, missing[0], nil) })
		return 0
	}
	r.moveTo(run.shard)
	r.noteRun(now, run.shard)
	return run.calls
}

// refusal returns the error with which the proxy itself refuses the head command, or "" if the command may go to a
// shard.
func (r *Router) refusal(head relay.Call) string {
	switch {
	case r.main.Queuing():
		return r.refusalInTransaction(head)
	case r.onlySubscribes():
		// The node itself refuses the commands that a subscriber in RESP2 may not send.
	case is(head, "watch") && r.main.Watching():
		if t := r.targetOf(head); t != noTarget && t != r.txn.watched {
			return command.ErrCrossSlot
		}
	case is(head, "hello") && r.Subscribes():
		if args := head.Args(); len(args) > 1 && string(args[1]) == "2" {
			// Only one shard would get this HELLO, and the other shards would go on sending messages in RESP3.
			return "ERR HELLO cannot change the protocol of a subscriber with shards"
		}
	}
	return r.refusalOf(head)
}

func (r *Router) refuse(now time.Time, head relay.Call, refusal string) {
	if head.Opaque() {
		// The connection is closed, because an error alone could confuse the application. After CLIENT REPLY OFF, for
		// example, it expects no replies, and would match all later replies to the wrong commands.
		r.main.Reject(refusal)
	} else {
		r.main.Answer(now, relay.ErrorReply(refusal))
	}
}

// fanOutFor returns the first step of the fan-out that the head command needs, or nil if the command can be steered to
// one shard.
func (r *Router) fanOutFor(now time.Time, head relay.Call) func(*fanOut) {
	switch {
	case r.main.Queuing():
		return nil
	case is(head, "xread") && head.Blocks():
		return r.resolveLastIDs(head)
	case r.cluster.Shared.Order != relay.ByConnection && !r.main.Repeats() && r.needsScatter(now):
		return startScatter
	}
	return fanOutOf(head)
}

// run is a series of pending commands, beginning with the head command, that can all go to the same shard. The field
// calls is their number.
type run struct {
	shard   Shard
	calls   int
	scripts []scriptID // are the scripts that the commands call with EVALSHA or EVALSHA_RO
}

// nextRun returns the longest run that begins with the head command. Call it only after checking that the head command
// is not refused and needs no fan-out.
func (r *Router) nextRun() (next run) {
	queuing := r.main.Queuing()
	if queuing {
		next.shard = r.transactionShard(r.txn.queued, r.main.Calls())
		next.scripts = slices.Clip(r.txn.scripts)
	}
	for rest := r.main.Calls(); rest.Len() > 0; rest = rest.Skip(1) {
		c := rest.First()
		var shard Shard
		joins := true
		switch {
		case queuing:
			joins = r.refusalInTransaction(c) == ""
			// DISCARD and RESET end a transaction too. They need no check here, because the Session sends them in a
			// round trip of their own, and then steers again.
			queuing = !is(c, "exec")
		case is(c, "multi"):
			shard = r.transactionShard(noTarget, rest)
			queuing = true
		default:
			shard, joins = r.shardOfCall(c)
		}
		if next.calls > 0 && (!joins || (shard != nil && next.shard != nil && shard != next.shard)) {
			break
		}
		next.shard = cmp.Or(next.shard, shard)
		next.scripts = appendScript(next.scripts, c)
		next.calls++
		if !joins {
			break
		}
	}
	if next.shard == nil {
		next.shard = r.anyShard()
	}
	return next
}

// shardOfCall returns the shard for a command outside a transaction, or nil if the command asks for no particular
// shard. joins is set if the command may be part of a run with other commands.
func (r *Router) shardOfCall(c relay.Call) (shard Shard, joins bool) {
	t := r.targetOf(c)
	switch {
	case c.Spec == nil, fanOutOf(c) != nil:
		return nil, false
	case t != noTarget:
		return r.shardFor(t), c.Simple() && t.slot != command.CrossSlot
	case r.isNeutral(c), is(c, "client|caching"):
		// Any shard will do for CLIENT CACHING, because the Session repeats it at the shard that gets the next command.
		return nil, true
	case sameEverywhere(c.Spec), c.Spec.SingleKey():
		return nil, c.Simple()
	}
	return r.table.Home, c.Simple() && !c.Spec.AllShards
}

// anyShard returns a shard for a command that any shard can answer. It prefers the current shard, as long as that has a
// leader.
func (r *Router) anyShard() Shard {
	if r.onlySubscribes() {
		// A node treats a subscriber in RESP2 specially: it refuses most commands, and answers PING in another form.
		// Only a shard at which the application has a subscription does that.
		return r.upstreams[slices.IndexFunc(r.upstreams, (*Upstream).Subscribes)].shard
	}
	if u := r.current; u != nil && r.table.Has(u.shard) && u.shard.Led() {
		return u.shard
	}
	return r.table.liveHome()
}
