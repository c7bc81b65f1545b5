package route

import (
	"crypto/rand"
	"encoding/json"
	"slices"

	"github.com/redoubtdb/redoubt/internal/base/link"
	"github.com/redoubtdb/redoubt/internal/proxy/relay"
)

// repeatable returns a job that sends errands until none is sent elsewhere, and merges their replies.
func repeatable(send func(*job) []*errand, merge merger) func(*job) {
	return func(j *job) {
		errands := send(j)
		j.then(func() {
			switch err := firstError(errands); {
			case err != nil && j.head().Writes():
				j.answer(outcomeOfWrite(errands, merge))
			case err != nil:
				j.answer(err)
			case len(errands) == 0, anyMisrouted(errands):
				j.restart(repeatable(send, merge))
			default:
				j.answer(merge(errands))
			}
		})
	}
}

// gather returns the job of a read that must see each slot exactly once.
func gather(merge merger) func(*job) {
	return repeatable(func(j *job) []*errand {
		if !j.table().complete {
			return nil
		}
		return j.sendEach(j.table().where(hasSlots), owning(j.head().Args()...))
	}, merge)
}

// askLive returns the job of a command that can do without the shards that are down. Those have no subscribers, and
// get a script when it is first called there.
func askLive(merge merger) func(*job) {
	return repeatable(func(j *job) []*errand { return j.sendEach(j.table().live(), verbatim(j.head().Raw)) }, merge)
}

// askUntilFound returns the job of a command that the shards answer with an error code unless it concerns them.
func askUntilFound(code string) func(*job) {
	return func(j *job) {
		errands := j.sendEach(j.table().live(), verbatim(j.head().Raw))
		j.then(func() {
			best := errands[0].failure()
			for _, e := range errands {
				if !e.failed() || (best.HasCode(code) && !e.misrouted()) {
					best = e.reply
				}
			}
			j.answer(best)
		})
	}
}

// wait is the job of WAIT and WAITAOF, which concern the shards at which the application has written.
func wait(j *job) {
	repeatable(func(j *job) (errands []*errand) {
		for _, l := range j.router.legs {
			if l.wrote && j.table().Has(l.shard) {
				errands = append(errands, j.send(l.shard, j.head().Raw))
			}
		}
		if len(errands) == 0 {
			errands = append(errands, j.send(j.table().liveHome(), j.head().Raw))
		}
		return errands
	}, least)(j)
}

// broadcast is the job of a change that every shard must get once. It first asks them all which shards there are. That
// finds one that has just been added, and logs in everywhere before a password changes.
func broadcast(j *job) {
	table := j.table()
	errands := j.sendEach(table.Owners, verbatim(encode("REDOUBT", "LINK", "SHARDS")))
	j.then(func() {
		if slices.ContainsFunc(errands, func(e *errand) bool { return !e.failed() && !listsOnly(e.reply, table) }) {
			j.restart(broadcast)
			return
		}
		for i, e := range errands {
			if !e.failed() {
				errands[i] = j.sendEach(table.Owners[i:i+1], verbatim(j.head().Raw))[0]
			}
		}
		j.then(func() { j.answer(outcomeOfWrite(withoutRemoved(table, errands), most)) })
	})
}

// withoutRemoved takes an errand for each owner, and leaves out those whose shard has been removed meanwhile. Nothing
// else makes a shard without slots send them elsewhere.
func withoutRemoved(table *Table, errands []*errand) (kept []*errand) {
	for i, e := range errands {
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

// flush is the job of FLUSHALL and FLUSHDB. A slot could escape by moving to a shard that has been flushed, and a
// second flush would delete newer writes. So every shard first pins its slots, and then gets the command once.
func flush(j *job) { flushWith(j, rand.Text()) }

func flushWith(j *job, token string) {
	table := j.table()
	pins := j.sendEach(table.Owners, func(o *Owner) []byte { return encode("REDOUBT", "LINK", "PIN", token, o.digest) })
	finish := func(reply relay.Reply) {
		for _, pin := range pins {
			if !pin.reply.IsError() && pin.shard.Led() {
				j.send(pin.shard, encode("REDOUBT", "LINK", "UNPIN", token))
			}
		}
		j.then(func() { j.answer(reply) })
	}
	j.then(func() {
		switch i := slices.IndexFunc(pins, func(e *errand) bool { return e.reply.IsError() }); {
		case i >= 0 && pins[i].reply.HasCode("CLUSTERDOWN"):
			j.router.main.RefuseRest(j.now)
			finish(relay.ErrorReply("CLUSTERDOWN nothing was flushed, because shard " + pins[i].id + " does not answer"))
		case i >= 0:
			finish(pins[i].reply)
		case !table.complete, anyMisrouted(pins):
			j.restart(func(j *job) { flushWith(j, token) })
		default:
			flushes := j.sendEach(table.Owners, owning(j.head().Args()...))
			j.then(func() { finish(outcomeOfWrite(withoutRemoved(table, flushes), first)) })
		}
	})
}
