package route

import (
	"crypto/rand"
	"encoding/json"
	"slices"

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/proxy/relay"
)

// repeatable returns a fan-out for a command that is safe to run more than once. The fan-out calls send to make the
// subrequests, and merges their replies. If a shard returns an error, the application gets an error. Otherwise the
// fan-out starts over if a subrequest was misrouted, or if send has made none.
func repeatable(send func(*fanOut) []*subrequest, merge merger) func(*fanOut) {
	return func(f *fanOut) {
		subrequests := send(f)
		f.then(func() {
			switch err := firstError(subrequests); {
			case err != nil && f.head().Writes():
				f.answer(outcomeOfWrite(subrequests, merge))
			case err != nil:
				f.answer(err)
			case len(subrequests) == 0, anyMisrouted(subrequests):
				f.restart(repeatable(send, merge))
			default:
				f.answer(merge(subrequests))
			}
		})
	}
}

// gather returns the fan-out for a read that must cover each slot exactly once, such as KEYS or DBSIZE. The fan-out
// waits until the Table has an owner for every slot, and each shard answers only if it owns exactly the slots that the
// Table says.
func gather(merge merger) func(*fanOut) {
	return repeatable(func(f *fanOut) []*subrequest {
		if !f.table().complete {
			return nil
		}
		return f.sendEach(f.table().where(hasSlots), owning(f.head().Args()...))
	}, merge)
}

// askLive returns a fan-out that asks only the shards that have a leader, or every shard if none has. That is enough
// for the commands that use it. For PUBSUB, a shard that is down has no subscribers to report. For SCRIPT LOAD, such a
// shard gets the script later, when the script is first called there (scripts.go).
func askLive(merge merger) func(*fanOut) {
	return repeatable(func(f *fanOut) []*subrequest { return f.sendEach(f.table().live(), verbatim(f.head().Raw)) }, merge)
}

// askUntilFound returns the fan-out for a command that usually concerns only one shard, and that the other shards
// answer with the given error code. For example, SCRIPT KILL gets NOTBUSY from every shard that runs no script. The
// application gets a successful reply if there is one, or else an error with another code if there is one.
func askUntilFound(code string) func(*fanOut) {
	return func(f *fanOut) {
		subrequests := f.sendEach(f.table().live(), verbatim(f.head().Raw))
		f.then(func() {
			best := subrequests[0].failure()
			for _, e := range subrequests {
				if !e.failed() || (best.HasCode(code) && !e.misrouted()) {
					best = e.reply
				}
			}
			f.answer(best)
		})
	}
}

// wait is the fan-out of WAIT and WAITAOF. It asks the shards at which the application has written, or just one shard
// if there are none, and answers with the lowest counts.
func wait(f *fanOut) {
	repeatable(func(f *fanOut) (subrequests []*subrequest) {
		for _, u := range f.router.upstreams {
			if u.wrote && f.table().Has(u.shard) {
				subrequests = append(subrequests, f.send(u.shard, f.head().Raw))
			}
		}
		if len(subrequests) == 0 {
			subrequests = append(subrequests, f.send(f.table().liveHome(), f.head().Raw))
		}
		return subrequests
	}, least)(f)
}

// broadcast is the fan-out of a change that every shard must get exactly once, such as CONFIG SET or ACL SETUSER.
//
// Before sending the change, it asks every shard for its list of shards, which has two purposes. A shard that has just
// been added, and that the Table lacks, is noticed, and the fan-out then starts over. And every helper logs in before
// the change, which might alter the application's own password. A shard that fails this first subrequest does not get
// the change, and its failure goes into the reply (see outcomeOfWrite).
func broadcast(f *fanOut) {
	table := f.table()
	subrequests := f.sendEach(table.Owners, verbatim(encode("REDOUBT", "LINK", "SHARDS")))
	f.then(func() {
		if slices.ContainsFunc(subrequests, func(e *subrequest) bool { return !e.failed() && !listsOnly(e.reply, table) }) {
			f.restart(broadcast)
			return
		}
		for i, e := range subrequests {
			if !e.failed() {
				subrequests[i] = f.sendChange(table.Owners[i:i+1], verbatim(f.head().Raw))[0]
			}
		}
		f.then(func() { f.answer(outcomeOfWrite(withoutRemoved(table, subrequests), most)) })
	})
}

// withoutRemoved leaves out the subrequests whose shard has been removed from the cluster since table was made. The
// caller must pass one subrequest for each of table.Owners, in the same order. A shard counts as removed if it has
// answered ELSEWHERE although it owns no slots and all slots have owners. Only its removal can make such a shard answer
// ELSEWHERE.
func withoutRemoved(table *Table, subrequests []*subrequest) (kept []*subrequest) {
	for i, e := range subrequests {
		if !e.misrouted() || hasSlots(table.Owners[i]) || !table.complete {
			kept = append(kept, e)
		}
	}
	return kept
}

// listsOnly checks a node's reply to REDOUBT LINK SHARDS. It returns true if two things hold: the node's own shard
// still belongs to the cluster, and table has every shard that the node lists.
func listsOnly(reply relay.Reply, table *Table) bool {
	var view link.Table
	if json.Unmarshal([]byte(reply.Text()), &view) != nil || view.Removed {
		return false
	}
	return !slices.ContainsFunc(view.Shards, func(s link.Shard) bool { return table.named(s.ID) == nil })
}

// flush is the fan-out of FLUSHALL and FLUSHDB. The keys of a slot would survive if the slot moved from a shard that is
// not flushed yet to a shard that is flushed already. Flushing again is no remedy, because that would delete newer
// writes. So every shard is first told to pin its slots, which keeps it from giving any away for a few seconds. Each
// shard then gets the command once, and is unpinned.
func flush(f *fanOut) { flushWith(f, rand.Text()) }

func flushWith(f *fanOut, token string) {
	table := f.table()
	pins := f.sendEach(table.Owners, func(o *Owner) []byte { return encode("REDOUBT", "LINK", "PIN", token, o.digest) })
	finish := func(reply relay.Reply) {
		for _, pin := range pins {
			if !pin.reply.IsError() && pin.shard.Led() {
				f.send(pin.shard, encode("REDOUBT", "LINK", "UNPIN", token))
			}
		}
		f.then(func() { f.answer(reply) })
	}
	f.then(func() {
		switch i := slices.IndexFunc(pins, func(e *subrequest) bool { return e.reply.IsError() }); {
		case i >= 0 && pins[i].reply.HasCode("CLUSTERDOWN"):
			f.router.main.RefuseRest(f.now)
			finish(relay.ErrorReply("CLUSTERDOWN nothing was flushed, because shard " + pins[i].id + " does not answer"))
		case i >= 0:
			finish(pins[i].reply)
		case !table.complete, anyMisrouted(pins):
			f.restart(func(f *fanOut) { flushWith(f, token) })
		default:
			flushes := f.sendChange(table.Owners, owning(f.head().Args()...))
			f.then(func() { finish(outcomeOfWrite(withoutRemoved(table, flushes), first)) })
		}
	})
}
