package streams

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/internal/feed"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/stream"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

var xgroupCommands = []engine.Command{
	xgroupCommand("xgroup|create key groupname id(id | new_id($)) [MKSTREAM] [ENTRIESREAD entries_read]",
		-5, "5.0.0", command.DenyOOM, command.Insert, xgroupCreate, "Creates a consumer group.", "O(1)").
		WithPropagation(engine.Verbatim),
	xgroupCommand("xgroup|setid key groupname id(id | new_id($)) [ENTRIESREAD entries_read]",
		-5, "5.0.0", 0, command.Update, xgroupSetID, "Sets the last-delivered ID of a consumer group.", "O(1)").
		WithPropagation(engine.Verbatim),
	xgroupCommand("xgroup|destroy key groupname",
		4, "5.0.0", 0, command.Delete, xgroupDestroy, "Removes a consumer group.", "O(1)").
		WithPropagation(engine.Verbatim),
	xgroupCommand("xgroup|createconsumer key groupname consumername",
		5, "6.2.0", command.DenyOOM, command.Insert, xgroupCreateConsumer,
		"Creates a consumer in a group.", "O(1)").WithPropagation(engine.AlreadyPropagated),
	xgroupCommand("xgroup|delconsumer key groupname consumername", 5, "5.0.0", 0, command.Delete, xgroupDelConsumer,
		"Removes a consumer and its pending entries from a group.", "O(N) for N entries that are pending").
		WithPropagation(propagateDelConsumer),
	group.Help("xgroup|help", "5.0.0", cmdutil.ReplyLines(xgroupHelpLines)),
}

func xgroupCommand(syntax string, arity int, since string, more command.Flags, use command.KeyFlags, run engine.Executor, summary, complexity string) engine.Command {
	return feed.Readable(engine.Command{Spec: command.Spec{
		Syntax: syntax, Arity: arity, Flags: command.Write | more, Group: "stream", Since: since,
		Keys: []command.KeySpec{engine.KeyAt(2, command.RW|use)}, Summary: summary, Complexity: complexity,
	}, Run: run})
}

var xgroupHelpLines = []string{
	"XGROUP <subcommand> [<arg> ...]. The subcommands are:",
	"CREATE <key> <group> <id|$> [MKSTREAM] [ENTRIESREAD <n>]",
	"    Makes a group that reads the entries behind an ID. MKSTREAM makes the stream, too; ENTRIESREAD says how many",
	"    entries there have been up to the ID.",
	"CREATECONSUMER <key> <group> <consumer>",
	"    Makes a consumer in a group.",
	"DELCONSUMER <key> <group> <consumer>",
	"    Removes a consumer and what is pending for it. Tells how much that was.",
	"DESTROY <key> <group>",
	"    Removes a group.",
	"SETID <key> <group> <id|$> [ENTRIESREAD <n>]",
	"    Has a group read the entries behind an ID.",
	"HELP",
	"    Prints these lines.",
}

// errNoGroup returns the error of XGROUP and XINFO for a missing group.
func errNoGroup(c *command.Call) string {
	return "NOGROUP No such consumer group '" + string(c.Args[3]) + "' for key name '" + string(c.Args[2]) + "'"
}

const errNoStream = "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM " +
	"option to create an empty stream automatically."

// findGroup looks up the stream and group that an XGROUP subcommand names.
func findGroup(tx *engine.Tx, c *command.Call, r command.Reply) (it *store.Item, s *store.Stream, g *store.Group, ok bool) {
	if it, s, ok = existingStream(tx, c.Args[2], errNoStream, r); !ok {
		return nil, nil, nil, false
	}
	if g = s.Group(c.Args[3]); g == nil {
		r.Error(errNoGroup(c))
	}
	return it, s, g, g != nil
}

// groupOptions are the options of XGROUP CREATE and SETID.
type groupOptions struct {
	makeStream bool
	read       int64
}

// readOf returns the group's counter. As from Redis 8.2.2 on, that is at most the number of entries ever added to s.
func (o groupOptions) readOf(tx *engine.Tx, s *store.Stream) int64 {
	if tx.HasLevel(release.LevelReadCounts) {
		return min(o.read, s.Added)
	}
	return o.read
}

// Redis accepts repeated options only up to these argument counts.
const (
	createArgsMax = 8
	setIDArgsMax  = 7
)

func parseGroupOptions(c *command.Call, create bool, r command.Reply) (o groupOptions, ok bool) {
	o.read = store.ReadUnknown
	for i := 5; i < len(c.Args); i++ {
		opt := c.Args[i]
		switch {
		case create && engine.IsOption(opt, "mkstream"):
			o.makeStream = true
		case engine.IsOption(opt, "entriesread") && i+1 < len(c.Args):
			i++
			if o.read, ok = cmdutil.IntAtLeast(c.Args[i], -1, "ERR value for ENTRIESREAD must be positive or -1", r); !ok {
				return o, false
			}
		default:
			r.Error(cmdutil.ErrSubcommandArgs(c))
			return o, false
		}
	}
	return o, true
}

func xgroupCreate(tx *engine.Tx, c *command.Call, r command.Reply) {
	o, ok := parseGroupOptions(c, true, r)
	if !ok {
		return
	}
	it, s, ok := engine.Find[*store.Stream](tx, c.Args[2], r)
	if !ok {
		return
	}
	if s == nil && !o.makeStream {
		r.Error(errNoStream)
		return
	}
	if len(c.Args) > createArgsMax {
		r.Error(cmdutil.ErrSubcommandArgs(c))
		return
	}
	var last stream.ID
	if string(c.Args[4]) != "$" {
		if last, ok = idArg(c.Args[4], r); !ok {
			return
		}
	} else if s != nil {
		last = s.Last
	}
	if s.Group(c.Args[3]) != nil {
		r.Error("BUSYGROUP Consumer Group name already exists")
		return
	}
	if !feed.AdmitGroup(tx, c.Args[2], c.Args[3], r) {
		return
	}
	s = engine.Writable(tx, s, store.NewStream)
	s.AddGroup(c.Args[3], last, o.readOf(tx, s))
	if it == nil {
		tx.Store(c.Args[2], it, s)
	} else {
		tx.StoreUnwatched(it, s)
	}
	tx.Event(command.EventStream, "xgroup-create", c.Args[2])
	r.Simple("OK")
}

func xgroupSetID(tx *engine.Tx, c *command.Call, r command.Reply) {
	o, ok := parseGroupOptions(c, false, r)
	if !ok {
		return
	}
	it, s, g, ok := findGroup(tx, c, r)
	if !ok {
		return
	}
	if len(c.Args) > setIDArgsMax {
		r.Error(cmdutil.ErrSubcommandArgs(c))
		return
	}
	last := s.Last
	if string(c.Args[4]) != "$" {
		if last, ok = parseRangeID(c.Args[4], 0); !ok {
			r.Error(errStreamID)
			return
		}
	}
	s = engine.Writable(tx, s, store.NewStream)
	g = s.WritableGroup(g)
	g.LastDelivered, g.EntriesRead = last, o.readOf(tx, s)
	tx.StoreUnwatched(it, s)
	tx.Event(command.EventStream, "xgroup-setid", c.Args[2])
	r.Simple("OK")
}

func xgroupDestroy(tx *engine.Tx, c *command.Call, r command.Reply) {
	it, s, ok := existingStream(tx, c.Args[2], errNoStream, r)
	if !ok {
		return
	}
	g := s.Group(c.Args[3])
	if g == nil {
		r.Int(0)
		return
	}
	s = engine.Writable(tx, s, store.NewStream)
	s.RemoveGroup(g)
	tx.StoreUnwatched(it, s)
	tx.SignalKeyAsReady(store.UnsafeString(c.Args[2]))
	tx.Event(command.EventStream, "xgroup-destroy", c.Args[2])
	r.Int(1)
}

func xgroupCreateConsumer(tx *engine.Tx, c *command.Call, r command.Reply) {
	it, s, g, ok := findGroup(tx, c, r)
	if !ok {
		return
	}
	if _, exists := g.Consumer(string(c.Args[4])); exists {
		r.Int(0)
		return
	}
	if !feed.AdmitConsumer(tx, c.Args[2], g, c.Args[4], 0, r) {
		return
	}
	s = engine.Writable(tx, s, store.NewStream)
	touchConsumer(tx, s.WritableGroup(g), c.Args[4], c.Args[2], false)
	tx.StoreUnwatched(it, s)
	r.Int(1)
}

// touchConsumer updates a consumer's seen time, and its active time too if it has got an entry. It creates the consumer
// if necessary.
func touchConsumer(tx *engine.Tx, g *store.Group, consumer, key []byte, active bool) {
	var created bool
	if active || !countsAttempts(tx) {
		created = g.TouchConsumer(consumer, tx.Clock)
	} else {
		created = g.SeeConsumer(consumer, tx.Clock)
	}
	if created {
		tx.Event(command.EventStream, "xgroup-createconsumer", key)
		tx.Propagate([]byte("XGROUP"), []byte("CREATECONSUMER"), key, store.UnsafeBytes(g.Name), consumer)
	}
}

// countsAttempts reports whether a read or claim that finds nothing shows that its consumer is alive, as it does since
// Redis 7.2.
func countsAttempts(tx *engine.Tx) bool { return tx.HasLevel(release.LevelRedis8) }

func xgroupDelConsumer(tx *engine.Tx, c *command.Call, r command.Reply) {
	it, s, g, ok := findGroup(tx, c, r)
	if !ok {
		return
	}
	if _, exists := g.Consumer(string(c.Args[4])); !exists {
		r.Int(0)
		return
	}
	s = engine.Writable(tx, s, store.NewStream)
	pending := s.WritableGroup(g).DeleteConsumer(string(c.Args[4]))
	tx.StoreUnwatched(it, s)
	tx.Event(command.EventStream, "xgroup-delconsumer", c.Args[2])
	r.Int(int64(pending))
}
