package cmddocs

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/command/syntax"
)

const intro = `# Commands

Commands behave as in Redis 7.0.15, in RESP2 and RESP3, except as listed here. Newer ones follow Redis 8.8 or Valkey 9.1,
though a malformed call may get a different error. [JSON](../build/DATA_TYPES.md#json), [search](../build/SEARCH.md),
[filters](../build/DATA_TYPES.md#filters-and-sketches) and [time series](../build/DATA_TYPES.md#time-series) have notes of their own.

## The version

INFO, HELLO and Lua report Redis 8.4.0. ` + "`redis-version`" + ` changes only that number: set it on every node, and to ` + "`default`" + ` to undo it.

Older clients count the fields of replies. So what Redis has added since 7.0 goes only to connections that have sent
CLIENT SETINFO, as current libraries do, and never to scripts:

| reply | with CLIENT SETINFO |
| --- | --- |
| XINFO CONSUMERS, XINFO STREAM FULL | inactive, active-time; after DUMP or the restore of a foreign file, they start as idle and seen-time |
| ACL LOG | entry-id, timestamp-created, timestamp-last-updated |
| ACL GETUSER | Valkey's databases, for a user that is confined to some |
| CLIENT LIST | watch, io-thread, tot-net-in, tot-net-out, tot-cmds; not in CLIENT INFO, where go-redis 9 refuses unknown fields |
| INFO keyspace | subexpiry |
| scores and other doubles | the fewest digits, such as 1.1 for 1.1000000000000001; not in ZSCAN |

The texts of errors stay those of Redis 7.0. So does the text of a number that a script passes to a command, such as
19.989999999999998 for 19.99, because stored names may depend on it. Where an integer is expected, -0 and 1e18 work as in Redis 8.

## What differs in general

- Keys and fields expire by log time, which follows the clocks of a majority and never goes back by itself. DBSIZE counts an
  expired key until the log removes it.
- A failover pops nothing for blocked clients: they wait on, or time out and are disconnected. If a client
  hangs up just as its pop is served, the element is [put back](../start/GUARANTEES.md#exceptions-that-applications-can-meet), unless the node dies first.
- ` + "`appendfsync`" + ` and settings for encodings have no effect. A write is on a majority's disks before its reply, unless you set
  ` + "`lose-acknowledged-writes yes`" + `.
- A script's changes to the options of cjson, such as ` + "`cjson.encode_number_precision(3)`" + `, end with that script or function call.
  Redis keeps them in the process until it restarts. Here a script that only reads runs on one node, so the nodes would come to
  differ. Set the options in each script that needs them.
- Keyspace events include Redis 8.8's channels for the fields of hashes (the letters S, T, I and V). The letter a is refused,
  because there are no arrays.
- LATENCY and INFO latencystats include a write's commit.
- ` + "`maxmemory`" + ` counts only data, so the process [needs more](../operate/SIZING.md). The cluster keeps
  one value for all nodes of a shard.

<!-- make rewrite generates this page. -->
`

const allCommands = `
## All commands

Arguments in ` + "`[ ]`" + ` are optional, ` + "`|`" + ` separates alternatives, ` + "`...`" + ` means once or more. Commands that are newer than
Redis 7.0 show the Redis or Valkey version that introduced them after a ` + "`#`" + `.
`

// Page renders the reference of all commands in a table: first what differs, then everything.
func Page(t *command.Table) string {
	var b strings.Builder
	b.WriteString(intro)
	groups := redisGroups()
	known := make(map[string]bool)
	for _, g := range groups {
		for _, name := range g.commands {
			known[name] = true
		}
	}
	writeDifferences(&b, t)
	writeRefusals(&b)
	writeOwn(&b, t, known)
	b.WriteString(allCommands)
	for _, g := range groups {
		writeGroup(&b, t, g.name)
	}
	for _, group := range moduleGroups(t) {
		writeGroup(&b, t, group)
	}
	return b.String()
}

// moduleGroups returns the groups of the commands that Redis has in modules.
func moduleGroups(t *command.Table) (groups []string) {
	for _, s := range t.All() {
		if s.Module != "" && !slices.Contains(groups, s.Group) {
			groups = append(groups, s.Group)
		}
	}
	return groups
}

// writeDifferences gives the commands that have the same note one row.
func writeDifferences(b *strings.Builder, t *command.Table) {
	b.WriteString("\n## What differs, by command\n\n| command | what differs |\n| --- | --- |\n")
	var notes []string
	commands := make(map[string][]string)
	for _, name := range slices.Sorted(maps.Keys(differences)) {
		if t.Get(name) == nil {
			continue
		}
		note := differences[name]
		if commands[note] == nil {
			notes = append(notes, note)
		}
		commands[note] = append(commands[note], display(name))
	}
	for _, note := range notes {
		fmt.Fprintf(b, "| %s | %s |\n", strings.Join(commands[note], ", "), note)
	}
}

// writeGroup lists a group's commands with their syntax. A container is listed only if it can be called on its own.
func writeGroup(b *strings.Builder, t *command.Table, group string) {
	var lines []string
	for _, s := range t.All() {
		if s.Group != group {
			continue
		}
		if len(s.Subcommands) == 0 || s.ArityOK(1) {
			lines = append(lines, usage(s))
		}
		for _, sub := range s.Subcommands {
			lines = append(lines, usage(sub))
		}
	}
	if len(lines) > 0 {
		slices.Sort(lines)
		fmt.Fprintf(b, "\n### %s\n\n```\n%s\n```\n", title(group), strings.Join(lines, "\n"))
	}
}

func usage(s *command.Spec) string {
	line := display(s.Name)
	if args := syntax.Arguments(s.Syntax); len(args) > 0 {
		line += " " + syntax.Usage(args)
	}
	if newerThanOracle(s.Since) {
		line += "  # " + s.Since
	}
	return line
}

func newerThanOracle(since string) bool {
	major, rest, _ := strings.Cut(since, ".")
	minor, _, _ := strings.Cut(rest, ".")
	return major > "7" || major == "7" && minor > "0"
}

// writeOwn writes the commands that Redis does not have.
func writeOwn(b *strings.Builder, t *command.Table, known map[string]bool) {
	b.WriteString("\n## Redoubt's own, and Sentinel's\n\n| command | what it does |\n| --- | --- |\n")
	for _, s := range t.All() {
		if known[s.Name] || s.Module != "" || newerThanOracle(s.Since) {
			continue
		}
		for _, s := range append([]*command.Spec{s}, s.Subcommands...) {
			fmt.Fprintf(b, "| %s | %s |\n", display(s.Name), s.Summary)
		}
	}
}

func writeRefusals(b *strings.Builder) {
	b.WriteString("\n## Without a meaning here\n\n| command | why |\n| --- | --- |\n")
	for _, r := range refusals {
		var names []string
		for _, n := range r.names {
			names = append(names, display(n))
		}
		fmt.Fprintf(b, "| %s | %s |\n", strings.Join(names, ", "), r.why)
	}
}

// display formats a command name as users type it.
func display(name string) string { return strings.ToUpper(strings.ReplaceAll(name, "|", " ")) }

// titles holds the group titles that are not simply the capitalized name.
var titles = map[string]string{
	"sorted-set": "Sorted sets", "hyperloglog": "HyperLogLog", "pubsub": "Pub/sub", "json": "JSON",
	"feed": "Change feeds", "bloom": "Bloom filters", "cuckoo": "Cuckoo filters", "cms": "Count-min sketches", "topk": "Top-k", "tdigest": "T-digest",
	"timeseries": "Time series",
}

func title(name string) string {
	if t, ok := titles[name]; ok {
		return t
	}
	return strings.ToUpper(name[:1]) + name[1:]
}
