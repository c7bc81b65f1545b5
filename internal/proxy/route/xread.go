package route

import (
	"slices"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/proxy/relay"
)

// resolveLastIDs returns a fan-out that replaces each "$" of a blocking XREAD by the ID of the stream's last entry, or
// nil if there is nothing to do. After a move, "$" would skip what was added before the command reached the new owner.
func resolveLastIDs(head relay.Call) func(*fanOut) {
	args := head.Args()
	t := findTarget(head.Spec, args)
	if t.slot < 0 || t.feedShard != "" || !slices.ContainsFunc(args, isLastID) {
		return nil
	}
	return askLastIDs
}

func isLastID(arg []byte) bool { return string(arg) == "$" }

func askLastIDs(f *fanOut) {
	spec, args := f.head().Spec, f.head().Args()
	shard := f.table().shardOf(spec.Slot(args))
	keys, _ := spec.FindKeys(args) // A node words the error.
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

// firstID returns the ID of the first of some entries, or one below all IDs if there are none.
func firstID(entries relay.Reply) string {
	for _, entry := range entries.Elements() {
		if fields := relay.Reply(entry).Elements(); len(fields) > 0 {
			return relay.Reply(fields[0]).Text()
		}
	}
	return "0-0"
}
