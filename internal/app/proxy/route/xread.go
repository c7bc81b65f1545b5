package route

import (
	"slices"

	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// resolveLastIDs returns a fan-out that replaces each "$" of a blocking XREAD by the ID of the stream's last entry. It
// returns nil, so that the command is steered unchanged, if that is no such XREAD, or if it has been rewritten already.
// With shards, the streams must also be in a single slot, and the first stream's name must not tie it to a certain
// shard (see target.feedShard).
//
// "$" asks for the entries that are added after the command reaches a node. If that node is lost or the slot moves
// while the command waits, the command is sent again. With "$", it would then miss the entries that were added in
// between.
func (r *Router) resolveLastIDs(head relay.Call) func(*fanOut) {
	if !head.Blocks() || !is(head, "xread") || r.main.Rewritten() || r.main.Queuing() || r.main.Unroutable() || r.onlySubscribes() {
		return nil
	}
	args := head.Args()
	t := findTarget(head.Spec, args)
	if !slices.ContainsFunc(args, isLastID) || r.table.Routed && (t.slot < 0 || t.feedShard != "") {
		return nil
	}
	return askLastIDs
}

func isLastID(arg []byte) bool { return string(arg) == "$" }

func askLastIDs(f *fanOut) {
	spec, args := f.head().Spec, f.head().Args()
	shard := f.table().Home
	if slot := spec.Slot(args); f.table().Routed && slot >= 0 {
		shard = f.table().shardOf(slot)
	}
	keys, _ := spec.FindKeys(args) // If the XREAD is invalid, the node that gets it replies with the error.
	var subrequests []*subrequest
	var places []int
	for _, key := range keys {
		if place := key.Pos + len(keys); isLastID(args[place]) {
			places = append(places, place)
			subrequests = append(subrequests, f.send(shard, encode("XREVRANGE", string(args[key.Pos]), "+", "-", "COUNT", "1")))
		}
	}
	f.then(func() {
		if anyMisrouted(subrequests) {
			f.restart(askLastIDs)
			return
		}
		args := f.head().Args()
		for i, e := range subrequests {
			if !e.failed() {
				args[places[i]] = []byte(firstID(e.reply))
			}
		}
		f.router.main.Rewrite(respclient.AppendCommand(nil, args...))
	})
}

// firstID returns the ID of the first entry in a reply to XREVRANGE. If the reply has no entries, it returns "0-0",
// which is lower than any entry's ID.
func firstID(entries relay.Reply) string {
	for _, entry := range entries.Elements() {
		if fields := relay.Reply(entry).Elements(); len(fields) > 0 {
			return relay.Reply(fields[0]).Text()
		}
	}
	return "0-0"
}
