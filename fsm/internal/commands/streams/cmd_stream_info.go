package streams

import (
	"iter"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/internal/feed"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/stream"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

var xinfoCommands = []engine.Command{
	xinfoCommand("xinfo|stream key [FULL full([COUNT count])]",
		-3, nil, xinfoStream, "Returns information about a stream."),
	xinfoCommand("xinfo|groups key", 3, nil, xinfoGroups, "Lists the groups of a stream."),
	xinfoCommand("xinfo|consumers key groupname",
		4, engine.TipsVaries, xinfoConsumers, "Lists the consumers of a group."),
	group.Help("xinfo|help", "5.0.0", cmdutil.ReplyLines(xinfoHelpLines)),
}

func xinfoCommand(syntax string, arity int, tips []string, run engine.Executor, summary string) engine.Command {
	return feed.Readable(engine.Command{Spec: command.Spec{
		Syntax: syntax, Arity: arity, Flags: command.ReadOnly, Group: "stream", Since: "5.0.0",
		Keys: []command.KeySpec{engine.KeyAt(2, command.RO|command.Access)}, Tips: tips, Summary: summary,
		Complexity: "O(N) for N that are listed",
	}, Run: run})
}

var xinfoHelpLines = []string{
	"XINFO <subcommand> [<arg> ...]. The subcommands are:",
	"CONSUMERS <key> <group>",
	"    Lists the consumers of a group.",
	"GROUPS <key>",
	"    Lists the groups of a stream.",
	"STREAM <key> [FULL [COUNT <count>]]",
	"    Tells about a stream; with FULL also what is in it, pending and who its consumers are, up to a count of each.",
	"HELP",
	"    Prints these lines.",
}

func replyIntField(name string, n int64, r command.Reply) {
	r.BulkString(name)
	r.Int(n)
}

const infoCountDefault = 10 // as in Redis

func xinfoStream(tx *engine.Tx, c *command.Call, r command.Reply) {
	_, s, ok := existingStream(tx, c.Args[2], command.ErrNoSuchKey, r)
	if !ok {
		return
	}
	opts := c.Args[3:]
	switch {
	case len(opts) == 0:
		replyStream(tx, s, r)
	case !engine.IsOption(opts[0], "full") || len(opts) != 1 && (len(opts) != 3 || !engine.IsOption(opts[1], "count")):
		r.Error(cmdutil.ErrSubcommandArgs(c))
	case len(opts) == 1:
		replyStreamFull(tx, s, infoCountDefault, r)
	default:
		count, ok := engine.IntArg(opts[2], r)
		if !ok {
			return
		}
		if count < 0 {
			count = infoCountDefault
		}
		replyStreamFull(tx, s, count, r)
	}
}

// replyStreamHead starts the map of XINFO STREAM, to which the caller adds more pairs. The producer fields appear only
// if the stream has producers, because clients older than Redis 8.6 reject unknown fields.
func replyStreamHead(tx *engine.Tx, s *store.Stream, more int, r command.Reply) {
	producerFields := producerInfo(s.Producers, tx.Clock)
	r.Map(7 + len(producerFields) + more)
	replyIntField("length", int64(s.Log.Len()), r)
	replyIntField("radix-tree-keys", int64(s.Log.NodeCount()), r)
	replyIntField("radix-tree-nodes", radixNodes(s.Log.NodeCount()), r)
	r.BulkString("last-generated-id")
	replyID(tx, s.Last, r)
	r.BulkString("max-deleted-entry-id")
	replyID(tx, s.MaxDeleted, r)
	replyIntField("entries-added", s.Added, r)
	r.BulkString("recorded-first-entry-id")
	replyID(tx, s.First(), r)
	for _, f := range producerFields {
		replyIntField(f.name, f.value, r)
	}
}

// radixNodes estimates the size of the radix tree that Redis would use, assuming that the keys branch at a single byte.
func radixNodes(keys int) int64 {
	if keys < 2 {
		return int64(keys) + 1
	}
	return 2*int64(keys) + 2
}

func replyStream(tx *engine.Tx, s *store.Stream, r command.Reply) {
	replyStreamHead(tx, s, 3, r)
	replyIntField("groups", int64(s.Groups.Len()), r)
	first, ok := s.Log.First()
	last, _ := s.Log.Last()
	r.BulkString("first-entry")
	replyEntryOrNull(tx, first, ok, r)
	r.BulkString("last-entry")
	replyEntryOrNull(tx, last, ok, r)
}

func replyEntryOrNull(tx *engine.Tx, e stream.Entry, ok bool, r command.Reply) {
	if ok {
		replyStreamEntry(tx, e, r)
		return
	}
	r.Null()
}

// capCount caps n at count, unless count is 0.
func capCount(n int, count int64) int {
	if count == 0 || count > int64(n) {
		return n
	}
	return int(count)
}

func replyStreamFull(tx *engine.Tx, s *store.Stream, count int64, r command.Reply) {
	replyStreamHead(tx, s, 2, r)
	r.BulkString("entries")
	replyStreamEntries(tx, s, capCount(s.Log.Len(), count), s.Log.Range(stream.ID{}, stream.Max), r)
	r.BulkString("groups")
	r.Array(s.Groups.Len())
	for g := range s.Groups.Scan {
		replyGroupFull(tx, s, g, count, r)
	}
}

func replyGroupFull(tx *engine.Tx, s *store.Stream, g *store.Group, count int64, r command.Reply) {
	if !tx.Afford(itemSteps * (1 + g.ConsumerCount())) {
		return
	}
	released := g.ReleasedCount()
	r.Map(7 + min(released, 1))
	r.BulkString("name")
	r.BulkString(g.Name)
	replyProgress(tx, s, g, r)
	replyIntField("pel-count", int64(g.Len()), r)
	if released > 0 {
		replyIntField("nacked-count", int64(released), r)
	}
	r.BulkString("pending")
	replyDelivered(tx, capCount(g.Len(), count), g.Pending(stream.ID{}), true, r)
	r.BulkString("consumers")
	r.Array(g.ConsumerCount())
	activity := showsActivity(tx, r)
	for cons := range g.Consumers() {
		r.Map(4 + int(engine.BoolInt(activity)))
		r.BulkString("name")
		r.BulkString(cons.Name)
		replyIntField("seen-time", cons.Seen, r)
		if activity {
			replyIntField("active-time", cons.Active, r)
		}
		replyIntField("pel-count", int64(cons.Pending), r)
		r.BulkString("pending")
		replyDelivered(tx, capCount(cons.Pending, count), g.Owned(cons.Name, stream.ID{}), false, r)
	}
}

// replyProgress writes the three map pairs that describe how far a group has read.
func replyProgress(tx *engine.Tx, s *store.Stream, g *store.Group, r command.Reply) {
	r.BulkString("last-delivered-id")
	replyID(tx, g.LastDelivered, r)
	r.BulkString("entries-read")
	if g.EntriesRead == store.ReadUnknown {
		r.Null()
	} else {
		r.Int(g.EntriesRead)
	}
	r.BulkString("lag")
	lagOf := s.Lag
	if tx.HasLevel(release.LevelReadCounts) {
		lagOf = s.Remaining
	} else if tx.HasLevel(release.LevelRedis8) {
		lagOf = s.Unread
	}
	if lag, ok := lagOf(g); ok {
		r.Int(lag)
	} else {
		r.Null()
	}
}

// replyDelivered writes the first n pending entries of walk, including their owners if consumers is set.
func replyDelivered(tx *engine.Tx, n int, walk iter.Seq[stream.Pending], consumers bool, r command.Reply) {
	r.Array(n)
	if n == 0 || !tx.Afford(itemSteps*n) {
		return
	}
	for p := range walk {
		if consumers {
			r.Array(4)
		} else {
			r.Array(3)
		}
		replyID(tx, p.ID, r)
		if consumers {
			r.BulkString(p.Consumer)
		}
		r.Int(p.Delivered)
		r.Int(p.Deliveries)
		if n--; n == 0 {
			return
		}
	}
}

func xinfoGroups(tx *engine.Tx, c *command.Call, r command.Reply) {
	_, s, ok := existingStream(tx, c.Args[2], command.ErrNoSuchKey, r)
	if !ok || !tx.Afford(itemSteps*s.Groups.Len()) {
		return
	}
	r.Array(s.Groups.Len())
	for g := range s.Groups.Scan {
		r.Map(6)
		r.BulkString("name")
		r.BulkString(g.Name)
		replyIntField("consumers", int64(g.ConsumerCount()), r)
		replyIntField("pending", int64(g.Len()), r)
		replyProgress(tx, s, g, r)
	}
}

func xinfoConsumers(tx *engine.Tx, c *command.Call, r command.Reply) {
	_, s, ok := existingStream(tx, c.Args[2], command.ErrNoSuchKey, r)
	if !ok {
		return
	}
	g := s.Group(c.Args[3])
	if g == nil {
		r.Error(errNoGroup(c))
		return
	}
	if !tx.Afford(itemSteps * g.ConsumerCount()) {
		return
	}
	r.Array(g.ConsumerCount())
	activity := showsActivity(tx, r)
	for cons := range g.Consumers() {
		r.Map(3 + int(engine.BoolInt(activity)))
		r.BulkString("name")
		r.BulkString(cons.Name)
		replyIntField("pending", int64(cons.Pending), r)
		replyIntField("idle", idleSince(tx, cons.Seen), r)
		switch {
		case !activity:
		case cons.Active == stream.NeverActive:
			replyIntField("inactive", -1, r)
		default:
			replyIntField("inactive", idleSince(tx, cons.Active), r)
		}
	}
}

// showsActivity reports whether a reply has the active times of consumers.
func showsActivity(tx *engine.Tx, r command.Reply) bool {
	return countsAttempts(tx) && command.IsModern(r)
}
