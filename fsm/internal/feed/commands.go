package feed

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/internal/types/datatype"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
)

const group cmdutil.Group = "feed"

const (
	since = "7.0.0"
	// alterable are the options of both CREATE and ALTER.
	alterable = "[WHOLE size] [MAXBYTES size] [MAXAGE seconds] [ONFULL policy(DROP | REFUSE)] [SCANRATE count] " +
		"[ORDERED ordered-group] [UNORDERED unordered-group] [patches(CALLS | NOCALLS)] [GROUPBYTES group-size]"
)

// Type has the command FEED.
var Type = &datatype.Type{Containers: []engine.Container{{
	Spec: command.Spec{
		Syntax: "feed", Arity: -2, Group: string(group), Since: since,
		Summary: "Manages change feeds.", Complexity: "Depends on the subcommand.",
	},
	Subs: []engine.Command{
		everywhere(admin("feed|create name [PREFIX prefixes(count prefix...)] [DB db] [OLD] [NOVALUES] "+alterable, -3,
			command.DenyOOM, feedCreate, "Creates a feed of the changes of some keys.")),
		everywhere(admin("feed|alter name [former(OLD | NOOLD)] "+alterable, -4, 0, feedAlter,
			"Changes the options of a feed.")),
		everywhere(admin("feed|drop name", 3, 0, feedDrop, "Removes a feed with its records and groups.")),
		everywhere(admin("feed|scan name", 3, 0, feedScan, "Adds a record for each key that exists, while writes go on.")),
		admin("feed|_apply name scan-request [option...]", -4, 0, feedApply,
			"Internal: gives one shard the definition of a feed that another has."),
		admin("feed|_inherit name group", 4, 0, feedInherit,
			"Internal: gives one shard a group that another has."),
		admin("feed|_oom", 2, 0, feedOOM, "Internal: replaces a change of a feed for which maxmemory has no room."),
		{Spec: spec("feed|list", 2, command.ReadOnly, "Returns the names of all feeds."), Run: feedList},
		{Spec: spec("feed|info name", 3, command.ReadOnly, "Returns a feed's options, streams and groups."), Run: feedInfo},
		getCommand(),
		readCommand(),
		group.Help("feed|help", since, cmdutil.ReplyLines(helpLines)),
	},
}}}

var helpLines = []string{
	"FEED <subcommand> [<arg> ...]. The subcommands are:",
	"CREATE <name> [PREFIX <count> <prefix> ...] [DB <db>] [OLD] [NOVALUES] [<option> ...]",
	"    Feeds every change of those keys to the stream __feed__:<name>, which XREAD and XREADGROUP read. OLD adds the",
	"    former value. The options are WHOLE <size>, MAXBYTES <size>, MAXAGE <seconds>, ONFULL DROP|REFUSE,",
	"    SCANRATE <keys a second>, and ORDERED or UNORDERED <group>. An ordered group gets unacknowledged records again.",
	"    GROUPBYTES <size> bounds the groups and their pending entries. CALLS or NOCALLS says whether the patch of a large",
	"    sketch lists the commands that have changed it.",
	"ALTER <name> [OLD|NOOLD] [<option> ...]",
	"    Changes options.",
	"DROP <name>",
	"    Removes a feed with its records and groups.",
	"SCAN <name>",
	"    Adds a record for each key that exists, between the records scan-begin and scan-end.",
	"READ <stream> <position> [COUNT <count>] [BLOCK <milliseconds>]",
	"    Returns the next position, whether the reader has all keys, and the next records. Start at $/scan.",
	"GET <name> <key>",
	"    Returns a record with the whole value of a key, and the ID at which it has that value.",
	"INFO <name>",
	"    Describes a feed, its streams and its groups.",
	"LIST",
	"    Returns the names of all feeds.",
	"HELP",
	"    Prints these lines.",
}

func spec(syntax string, arity int, flags command.Flags, summary string) command.Spec {
	return command.Spec{
		Syntax: syntax, Arity: arity, Flags: flags, Group: string(group), Since: since, Summary: summary, Complexity: "O(1)",
	}
}

// admin returns a command that changes the feeds. It must be a unit of its own, so that no note is open meanwhile.
func admin(syntax string, arity int, flags command.Flags, run func(*engine.Tx, *command.Call, command.Reply) error,
	summary string,
) engine.Command {
	flags |= command.Write | command.Admin | command.NoScript | command.NoMulti
	return engine.Command{Spec: spec(syntax, arity, flags, summary), Run: func(tx *engine.Tx, c *command.Call, r command.Reply) {
		err := errNotAlone
		if s := Of(&tx.State.Data); s == nil || len(s.unit.notes) == 0 && s.unit.overflowed == 0 {
			err = run(tx, c, r)
		}
		if err == nil {
			r.Simple("OK")
		} else if !tx.Refused() {
			r.Error(err.Error())
		}
	}}
}

// everywhere marks a command that covers all shards.
func everywhere(c engine.Command) engine.Command {
	c.AllShards = true
	return c
}

var (
	errNotAlone = errors.New("ERR Command not allowed inside a transaction")
	//lint:ignore ST1005 Clients know these words from Redis.
	errOOM = errors.New(command.ErrOOM)
)

func find(state *engine.State, name []byte) (*Set, *feed, error) {
	s := Of(&state.Data)
	if f := s.named(string(name)); f != nil {
		return s, f, nil
	}
	return nil, nil, errors.New(errNoFeed(string(name)))
}

// parseDefinition returns the definition that a name and the options of FEED CREATE make.
func parseDefinition(state *engine.State, name []byte, options [][]byte) (definition, error) {
	d, err := newDefinition(name)
	if err != nil {
		return d, err
	}
	return d.with(options, len(state.DBs), state.Level)
}

func feedCreate(tx *engine.Tx, c *command.Call, r command.Reply) error {
	d, err := parseDefinition(tx.State, c.Args[2], c.Args[3:])
	switch f := Of(&tx.State.Data).named(d.Name); {
	case err != nil:
		return err
	case f == nil:
		return add(tx, d, r)
	case slices.Equal(f.options(), d.options()): // changefeed.ChangeIsDone recognizes this text.
		return fmt.Errorf("BUSYFEED feed %s exists already", d.Name)
	}
	return fmt.Errorf("BUSYFEED feed %s exists already with other options", d.Name)
}

// add creates a feed whose name is free.
func add(tx *engine.Tx, d definition, r command.Reply) error {
	state := tx.State
	if len(Of(&state.Data).all()) == feedsMax {
		return fmt.Errorf("ERR a cluster has up to %d feeds", feedsMax)
	}
	name := changefeed.StreamName(d.Name, shardOf(state.Slots))
	for db := range state.DBs {
		if it := state.At(engine.DBKey{DB: db, Key: name}); it != nil && !it.Expired(state.Now) {
			return fmt.Errorf("ERR database %d has a key %s, which the feed's stream would hide", db, name)
		}
	}
	if !tx.ReserveLazily(int(d.MaxBytes), r) {
		return errOOM
	}
	create(state, d)
	return nil
}

func feedAlter(tx *engine.Tx, c *command.Call, r command.Reply) error {
	s, f, err := find(tx.State, c.Args[2])
	if err != nil {
		return err
	}
	d, err := f.with(c.Args[3:], len(tx.State.DBs), tx.State.Level)
	switch {
	case err != nil:
		return err
	case d.scope() != f.scope():
		return errors.New("ERR PREFIX, DB and NOVALUES cannot change, because consumers would not notice; create another feed")
	case !tx.ReserveLazily(int(d.MaxBytes-f.MaxBytes), r):
		return errOOM
	}
	if text := s.errShrinking(tx, f, d); text != "" {
		return errors.New(text)
	}
	s.redefine(tx, f, d)
	return nil
}

// feedApply gives this shard the definition that another one has. It may be repeated.
func feedApply(tx *engine.Tx, c *command.Call, r command.Reply) error {
	d, err := parseDefinition(tx.State, c.Args[2], c.Args[4:])
	if err != nil {
		return err
	}
	request, ok := command.ParseInt(c.Args[3])
	if !ok || request < 0 || request > math.MaxInt64/2 {
		return errors.New("ERR the request of a scan must be a time or 0")
	}
	s := Of(&tx.State.Data)
	f := s.named(d.Name)
	if f != nil && f.scope() != d.scope() { // This shard has missed a FEED DROP.
		s.drop(tx, f)
		f = nil
	}
	if f == nil {
		if st := tx.State.Slots; st != nil && st.Owned.Empty() {
			// A new shard has no keys to scan, and will scan those that arrive only if their source has not.
			d.ScanRequest = request
		}
		if err := add(tx, d, r); err != nil {
			return err
		}
		s, f, _ = find(tx.State, c.Args[2])
	} else if !tx.ReserveLazily(int(d.MaxBytes-f.MaxBytes), r) {
		return errOOM
	}
	d.ScanRequest = request
	s.redefine(tx, f, d)
	return nil
}

// feedOOM stands in the log for a call that Directory.Admit has refused.
func feedOOM(*engine.Tx, *command.Call, command.Reply) error { return errOOM }

func feedScan(tx *engine.Tx, c *command.Call, _ command.Reply) error {
	s, f, err := find(tx.State, c.Args[2])
	if err != nil {
		return err
	}
	d := f.definition
	d.ScanRequest = max(d.ScanRequest+1, tx.State.Now)
	s.redefine(tx, f, d)
	return nil
}

// redefine gives a feed another definition of the same scope. A new ScanRequest starts a scan.
func (s *Set) redefine(tx *engine.Tx, f *feed, d definition) {
	scans := d.ScanRequest != f.ScanRequest && d.ScanRequest != 0
	f.definition, s.directory = d, nil
	w := s.open(tx, f)
	w.fit()
	if scans {
		w.beginScan(causeScan)
	}
	w.close()
}

func feedDrop(tx *engine.Tx, c *command.Call, _ command.Reply) error {
	s, f, err := find(tx.State, c.Args[2])
	if err == nil {
		s.drop(tx, f)
	}
	return err
}

func feedList(tx *engine.Tx, _ *command.Call, r command.Reply) {
	all := Of(&tx.State.Data).all()
	r.Array(len(all))
	for _, f := range all {
		r.BulkString(f.Name)
	}
}

// streamNames returns the name of a feed's stream in each shard.
func (s *Set) streamNames(state *engine.State, f *feed) []string {
	if s.shard == "" {
		return []string{f.kept.place.key}
	}
	var names []string
	for _, shard := range state.Slots.Others() {
		names = append(names, changefeed.StreamName(f.Name, shard))
	}
	if !state.Slots.Removed {
		names = append(names, f.kept.place.key)
	}
	slices.Sort(names)
	return names
}
