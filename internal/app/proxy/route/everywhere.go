package route

import (
	"crypto/rand"
	"encoding/json"
	"slices"

	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// repeatable returns a fan-out for a command that is safe to run more than once. The fan-out calls send to make the
// subrequests. When they have ended, the first of these cases applies:
//
//   - A shard has returned an error. The application gets an error.
//   - A subrequest was misrouted. The fan-out starts over after a pause.
//   - send has made no subrequests, which is its way to ask for a newer Table (see gather). The fan-out starts over
//     after a pause.
//   - All subrequests have succeeded. The application gets their replies, combined by merge.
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

// broadcast is the fan-out of a change that every shard must get exactly once, such as CONFIG SET or FUNCTION LOAD.
//
// Before sending the change, broadcast asks every shard which shards the cluster has. This question has two purposes:
//
//   - It reveals a shard that has just been added and that the Table lacks. That shard would miss the change, so the
//     fan-out starts over.
//   - It makes every helper connect and log in. The change might alter the application's own password, and a helper
//     that still had to log in afterwards would be refused.
//
// If the question fails at a shard, that shard does not get the change. The failure goes into the application's reply
// (see outcomeOfWrite).
func broadcast(f *fanOut) { broadcastUnless(f, func(link.Table) bool { return false }) }

// changeUsers is broadcast for a change of the users. The first shard passes such a change on to the shards that follow
// it, before it replies. Those are left out, because the change may have deleted the application's user or taken its
// permissions by the time at which the command arrives there.
func changeUsers(f *fanOut) {
	broadcastUnless(f, func(view link.Table) bool {
		// After a recovery the first shard has another cluster id, and nobody follows it at first.
		return view.Follows != "" && slices.ContainsFunc(view.Shards, func(s link.Shard) bool { return s.Cluster == view.Follows })
	})
}

// broadcastUnless is broadcast without the shards whose answer to the question shows that they get the change anyway.
func broadcastUnless(f *fanOut, getsItAnyway func(link.Table) bool) {
	table := f.table()
	subrequests := f.sendEach(table.Owners, verbatim(encode("REDOUBT", "LINK", "SHARDS")))
	f.then(func() {
		var leftOut []*subrequest
		for _, e := range subrequests {
			if e.failed() {
				continue
			}
			var view link.Table
			if json.Unmarshal([]byte(e.reply.Text()), &view) != nil || !listsOnly(view, table) {
				f.restart(func(f *fanOut) { broadcastUnless(f, getsItAnyway) })
				return
			}
			if getsItAnyway(view) {
				leftOut = append(leftOut, e)
			}
		}
		if len(leftOut) == len(subrequests) { // The first shard has been removed, and the others have not noticed yet.
			leftOut = nil
		}
		for i, e := range subrequests {
			if !e.failed() && !slices.Contains(leftOut, e) {
				subrequests[i] = f.sendChange(table.Owners[i:i+1], verbatim(f.head().Raw))[0]
			}
		}
		f.then(func() {
			asked := slices.DeleteFunc(withoutRemoved(table, subrequests), func(e *subrequest) bool { return slices.Contains(leftOut, e) })
			if len(asked) == 0 { // Only a shard that has been removed was asked, so the change has run nowhere.
				f.restart(func(f *fanOut) { broadcastUnless(f, getsItAnyway) })
				return
			}
			reply := outcomeOfWrite(asked, most)
			if len(leftOut) > 0 && reply.HasCode("CLUSTERDOWN") { // Other shards answer, so name the silent shard.
				reply = relay.ErrorReply(reply.Text() + " (shard " + asked[0].id + ")")
			}
			f.answer(reply)
		})
	})
}

// withoutRemoved leaves out the subrequests whose shard has been removed from the cluster since table was made. The
// caller must pass one subrequest for each of table.Owners, in the same order.
//
// A removed shard answers ELSEWHERE, but so may a shard whose slots have changed. The two are told apart by table.
// Suppose that table has an owner for every slot, and lists no slots for a certain shard. Then that shard had no slot
// to lose, and no slot was between two owners. So an ELSEWHERE from that shard is taken to mean that it has been
// removed.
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
func listsOnly(view link.Table, table *Table) bool {
	return !view.Removed && !slices.ContainsFunc(view.Shards, func(s link.Shard) bool { return table.named(s.ID) == nil })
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
