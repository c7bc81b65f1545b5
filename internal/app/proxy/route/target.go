package route

import (
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// target says where a command's keys are, in terms that stay true when slots move between shards.
type target struct {
	slot int // may be command.NoSlot or command.CrossSlot
	// feedShard is the id of the shard that the command's key names, if that key looks like the stream of a change
	// feed. Otherwise it is empty. A change feed records the changes to chosen keys in a Redis stream. Each shard has
	// its own stream for a feed, with the name "__feed__:FEED:SHARD". The stream is at the shard in its name, whichever
	// shard owns the slot of that name.
	feedShard string
}

var noTarget = target{slot: command.NoSlot}

// scratchArgsMax is how many arguments an idle connection keeps room for.
const scratchArgsMax = 32

// targetOf returns the target of a command, or noTarget if the command has no keys. SCAN is an exception: its target is
// the slot in its cursor. For usual commands targetOf allocates nothing, because it reuses r.args.
func (r *Router) targetOf(c relay.Call) target {
	if c.Spec == nil {
		return noTarget
	}
	wanted := len(c.Raw)
	if c.Spec.SingleKey() {
		wanted = 2
	}
	args := c.AppendArgs(r.args[:0], wanted)
	t := findTarget(c.Spec, args)
	if cap(args) <= scratchArgsMax {
		r.args = args
	}
	clear(r.args[:cap(r.args)]) // The arguments point into the input's buffer, and would keep it from being freed.
	return t
}

func findTarget(spec *command.Spec, args [][]byte) target {
	switch {
	case len(args) < 2, !spec.SingleKey() && !spec.ArityOK(len(args)):
		return noTarget
	case spec.Name == "scan":
		cursor, _ := strconv.ParseUint(string(args[1]), 10, 64) // A node rejects an invalid cursor.
		return target{slot: link.ParseCursor(cursor).Slot}
	}
	t := target{slot: spec.Slot(args)}
	if spec.ReadsFeeds && changefeed.Mentioned(args) {
		if keys, _ := spec.FindKeys(args); len(keys) > 0 && changefeed.IsStreamName(args[keys[0].Pos]) {
			_, t.feedShard, _ = changefeed.ParseStreamName(string(args[keys[0].Pos]))
		}
	}
	return t
}

// shardFor returns the shard for a target, or nil if the target names no single shard.
func (r *Router) shardFor(t target) Shard {
	// A key that looks like the stream of a change feed may also be an ordinary key, and only the nodes know which it
	// is. A feed's stream is at the shard in its name, whereas an ordinary key is at the owner of its slot. So the
	// first attempt goes to the shard in the name. After each ELSEWHERE, which Detours counts, the next attempt goes to
	// the other of the two shards.
	if t.feedShard != "" && r.main.Detours()%2 == 0 {
		if shard := r.table.named(t.feedShard); shard != nil {
			return shard
		}
	}
	if t.slot < 0 {
		return nil
	}
	return r.table.shardOf(t.slot)
}

// transaction is what a Router must know to choose the shard for a transaction. The Router keeps it up to date even in
// a cluster without shards, because shards may be added in the middle of a transaction.
type transaction struct {
	// watched is the target of the watched keys. If the application has sent several WATCH commands for one
	// transaction, it is the target of the first. It is valid only while keys are watched (relay.Session.Watching).
	watched target
	// queued is the target of the first command since MULTI that has keys, or noTarget if there is none yet. It is
	// valid only while a transaction is open (relay.Session.Queuing).
	queued target
	// scripts are the scripts that the commands since MULTI call with EVALSHA or EVALSHA_RO. This field too is valid
	// only while a transaction is open.
	scripts []scriptID
}

// noteTransaction updates r.txn after a command has succeeded.
func (r *Router) noteTransaction(c relay.Call) {
	t := &r.txn
	switch {
	case r.main.Queuing():
		if t.queued == noTarget {
			t.queued = r.targetOf(c)
		}
		t.scripts = appendScript(t.scripts, c)
	case is(c, "multi"):
		t.queued = noTarget
		t.scripts = nil
	case is(c, "watch") && !r.main.Watching():
		t.watched = r.targetOf(c)
	}
}

// transactionShard returns the shard for a transaction, or nil if nothing decides that yet. calls are the pending
// commands, which either begin with MULTI or continue an open transaction. queued is the target of the commands that
// have been queued so far.
//
// The watched keys decide if there are any, and otherwise the first command with keys. transactionShard does not check
// that the other keys are in the same slot, because the shard refuses the transaction if they are not.
func (r *Router) transactionShard(queued target, calls relay.Calls) Shard {
	t := queued
	if r.main.Watching() {
		t = r.txn.watched
	}
	for c := range calls.All {
		switch {
		case t != noTarget:
			return r.shardFor(t)
		case is(c, "exec"):
			// The transaction has no keys. It may contain a PUBLISH, which belongs at the home shard.
			return r.table.liveHome()
		case !c.Queues() && !is(c, "multi"):
			return nil
		default:
			t = r.targetOf(c)
		}
	}
	return r.shardFor(t)
}
