package route

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/proxy/relay"
)

// steering is the relay.Router of the application's Session.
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
	if reply.IsError() {
		return
	}
	if c.Writes() && r.current != nil {
		r.current.wrote = true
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

// refusal returns the error that the first command gets from the proxy, or "".
func (r *Router) refusal(head relay.Call) string {
	switch {
	case r.main.Queuing():
		return r.refusalInTransaction(head)
	case r.onlySubscribes(): // Its node refuses the rest.
	case is(head, "watch") && r.main.Watching():
		if t := r.targetOf(head); t != noTarget && t != r.txn.watched {
			return command.ErrCrossSlot
		}
	case is(head, "hello") && r.Subscribes():
		if args := head.Args(); len(args) > 1 && string(args[1]) == "2" { // Other shards would go on in RESP3.
			return "ERR HELLO cannot change the protocol of a subscriber with shards"
		}
	}
	return r.refusalOf(head)
}

func (r *Router) refuse(now time.Time, head relay.Call, refusal string) {
	if head.Opaque() { // After CLIENT REPLY, the application would take each reply for that of another command.
		r.main.Reject(refusal)
	} else {
		r.main.Answer(now, relay.ErrorReply(refusal))
	}
}

// fanOutFor returns the fan-out that the first command begins, or nil.
func (r *Router) fanOutFor(now time.Time, head relay.Call) func(*fanOut) {
	switch {
	case r.main.Queuing():
		return nil
	case is(head, "xread") && head.Blocks() && !r.main.Rewritten():
		return resolveLastIDs(head)
	case r.cluster.Shared.Order != relay.ByConnection && r.needsScatter(now):
		return startScatter
	}
	return fanOutOf(head)
}

// run is the first pending commands, as far as they can go to one shard.
type run struct {
	shard   Shard
	calls   int
	scripts []scriptID // those that they call by their digest
}

// nextRun must be called only if the first command is neither refused nor a fan-out.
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
			queuing = !is(c, "exec") // The Session ends a round trip at whatever else ends a transaction.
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

// shardOfCall returns the shard of a command outside a transaction, or nil if any will do. joins is set if the command
// may share its round trip with others.
func (r *Router) shardOfCall(c relay.Call) (shard Shard, joins bool) {
	t := r.targetOf(c)
	switch {
	case c.Spec == nil, fanOutOf(c) != nil:
		return nil, false
	case t != noTarget:
		return r.shardFor(t), c.Simple() && t.slot != command.CrossSlot
	case r.isNeutral(c), is(c, "client|caching"): // The Session repeats CLIENT CACHING at the shard of the next command.
		return nil, true
	case sameEverywhere(c.Spec), c.Spec.SingleKey():
		return nil, c.Simple()
	}
	return r.table.Home, c.Simple() && !c.Spec.AllShards
}

// anyShard returns the shard for a command that all would answer alike.
func (r *Router) anyShard() Shard {
	if r.onlySubscribes() { // Only a shard with a subscription answers as one server does.
		return r.upstreams[slices.IndexFunc(r.upstreams, (*Upstream).Subscribes)].shard
	}
	if u := r.current; u != nil && r.table.Has(u.shard) && u.shard.Led() {
		return u.shard
	}
	return r.table.liveHome()
}
