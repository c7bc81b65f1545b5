package route

import (
	"crypto/rand"
	"encoding/json"
	"slices"

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/proxy/relay"
)

// repeatable returns a fan-out that sends subrequests until none is sent elsewhere, and merges their replies.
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

// gather returns the fan-out of a read that must see each slot exactly once.
func gather(merge merger) func(*fanOut) {
	return repeatable(func(f *fanOut) []*subrequest {
		if !f.table().complete {
			return nil
		}
		return f.sendEach(f.table().where(hasSlots), owning(f.head().Args()...))
	}, merge)
}

// askLive returns the fan-out of a command that can do without the shards that are down. Those have no subscribers, and
// get a script when it is first called there.
func askLive(merge merger) func(*fanOut) {
	return repeatable(func(f *fanOut) []*subrequest { return f.sendEach(f.table().live(), verbatim(f.head().Raw)) }, merge)
}

// askUntilFound returns the fan-out of a command that the shards answer with an error code unless it concerns them.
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

// wait is the fan-out of WAIT and WAITAOF, which concern the shards at which the application has written.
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

// broadcast is the fan-out of a change that every shard must get once. It first asks them all which shards there are.
// That finds one that has just been added, and logs in everywhere before a password changes.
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
				subrequests[i] = f.sendEach(table.Owners[i:i+1], verbatim(f.head().Raw))[0]
			}
		}
		f.then(func() { f.answer(outcomeOfWrite(withoutRemoved(table, subrequests), most)) })
	})
}

// withoutRemoved takes a subrequest for each owner, and leaves out those whose shard has been removed meanwhile.
// Nothing else makes a shard without slots send them elsewhere.
func withoutRemoved(table *Table, subrequests []*subrequest) (kept []*subrequest) {
	for i, e := range subrequests {
		if !e.misrouted() || hasSlots(table.Owners[i]) || !table.complete {
			kept = append(kept, e)
		}
	}
	return kept
}

// listsOnly reports whether a node's link.Table is that of a member, and has no shard that table lacks.
func listsOnly(reply relay.Reply, table *Table) bool {
	var view link.Table
	if json.Unmarshal([]byte(reply.Text()), &view) != nil || view.Removed {
		return false
	}
	return !slices.ContainsFunc(view.Shards, func(s link.Shard) bool { return table.named(s.ID) == nil })
}

// flush is the fan-out of FLUSHALL and FLUSHDB. A slot could escape by moving to a shard that has been flushed, and a
// second flush would delete newer writes. So every shard first pins its slots, and then gets the command once.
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
			flushes := f.sendEach(table.Owners, owning(f.head().Args()...))
			f.then(func() { finish(outcomeOfWrite(withoutRemoved(table, flushes), first)) })
		}
	})
}
