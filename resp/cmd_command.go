package resp

import (
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/glob"
	"github.com/redoubtdb/redoubt/resp/cmdinfo"
)

var tipsUnordered = []string{"nondeterministic_output_order"}

// All replies of COMMAND are derived from the command table.
var commandCommands = []entry{{
	Spec: command.Spec{
		Syntax: "command", Arity: -1, Flags: anyTime, Group: "server", Since: "2.8.13", Categories: []string{"connection"},
		Tips: tipsUnordered, Summary: "Describes all commands.", Complexity: "O(N) where N is the number of commands",
	},
	run: commandAll,
	subs: []entry{
		commandEntry("count", 2, "2.8.13", commandCount, "Counts the commands.").withComplexity("O(1)"),
		commandEntry("docs [command-name...]",
			-2, "7.0.0", commandDocs, "Documents commands.").withTips(tipsUnordered...),
		commandEntry("getkeys command [arg...]",
			-4, "2.8.13", commandGetKeys, "Finds the keys in a command's arguments.").
			withComplexity("O(N) where N is the number of arguments"),
		commandEntry("getkeysandflags command [arg...]",
			-4, "7.0.0", commandGetKeysAndFlags, "Finds the keys in a command's arguments, and what is done with them.").
			withComplexity("O(N) where N is the number of arguments"),
		commandEntry("help", 2, "5.0.0", help("command"), "Lists the subcommands.").withComplexity("O(1)"),
		commandEntry("info [command-name...]",
			-2, "2.8.13", commandInfo, "Describes commands.").withTips(tipsUnordered...),
		commandEntry("list [FILTERBY filterby(MODULE module-name | ACLCAT category | PATTERN pattern)]",
			-2, "7.0.0", commandList, "Lists the names of commands.").withTips(tipsUnordered...),
	},
}}

func commandEntry(syntax string, arity int, since string, run handler, summary string) entry {
	return serverEntry("command|"+syntax, arity, anyTime, since, run, summary).
		withCategories("connection").withComplexity("O(N) where N is the number of commands")
}

func commandAll(c *conn, _ [][]byte) {
	all := c.srv.table.All()
	c.w.Array(len(all))
	for _, s := range all {
		cmdinfo.WriteInfo(c.w, s)
	}
}

func commandCount(c *conn, _ [][]byte) { c.w.Int(int64(len(c.srv.table.All()))) }

// commandByName looks a command up case-insensitively. A subcommand is written "container|sub".
func (c *conn) commandByName(name []byte) *command.Spec {
	return c.srv.table.Get(strings.ToLower(string(name)))
}

func commandInfo(c *conn, args [][]byte) {
	if len(args) == 2 {
		commandAll(c, args)
		return
	}
	c.w.Array(len(args) - 2)
	for _, a := range args[2:] {
		if s := c.commandByName(a); s != nil {
			cmdinfo.WriteInfo(c.w, s)
		} else {
			c.w.Null()
		}
	}
}

// commandFilter parses the FILTERBY option of COMMAND LIST. keep is nil if there is none.
func commandFilter(args [][]byte) (keep func(*command.Spec) bool, errText string) {
	if len(args) == 0 {
		return nil, ""
	}
	if len(args) != 3 || !command.IsWord(args[0], "filterby") {
		return nil, command.ErrSyntax
	}
	value := string(args[2])
	switch {
	case command.IsWord(args[1], "module"):
		return func(*command.Spec) bool { return false }, "" // there are no modules
	case command.IsWord(args[1], "aclcat"):
		cat, ok := command.CategoryByName(value)
		return func(s *command.Spec) bool { return ok && s.ACL()&cat != 0 }, ""
	case command.IsWord(args[1], "pattern"):
		return func(s *command.Spec) bool { return glob.Match(value, s.Name, true) }, ""
	}
	return nil, command.ErrSyntax
}

func commandList(c *conn, args [][]byte) {
	keep, errText := commandFilter(args[2:])
	if errText != "" {
		c.w.Error(errText)
		return
	}
	var names []string
	for _, s := range c.srv.table.All() {
		for _, spec := range append([]*command.Spec{s}, s.Subcommands...) {
			if keep == nil || keep(spec) {
				names = append(names, spec.Name)
			}
		}
	}
	c.w.BulkStrings(names)
}

// keysOf returns the keys of the command in args. If ok is false, it has replied with an error.
func (c *conn) keysOf(args [][]byte) (keys []command.KeyRef, ok bool) {
	s := c.srv.table.Lookup(args)
	switch {
	case s == nil, len(s.Subcommands) > 0 && len(args) > 1:
		c.w.Error("ERR Invalid command specified")
		return nil, false
	case !s.HasKeys():
		c.w.Error("ERR The command has no key arguments")
		return nil, false
	case !s.ArityOK(len(args)):
		c.w.Error("ERR Invalid number of arguments specified for command")
		return nil, false
	}
	keys, err := s.FindKeys(args)
	if err != nil {
		c.w.Error("ERR Invalid arguments specified for command")
		return nil, false
	}
	return keys, true
}

func commandGetKeys(c *conn, args [][]byte) {
	keys, ok := c.keysOf(args[2:])
	if !ok {
		return
	}
	c.w.Array(len(keys))
	for _, k := range keys {
		c.w.Bulk(args[2+k.Pos])
	}
}

func commandGetKeysAndFlags(c *conn, args [][]byte) {
	keys, ok := c.keysOf(args[2:])
	if !ok {
		return
	}
	c.w.Array(len(keys))
	for _, k := range keys {
		c.w.Array(2)
		c.w.Bulk(args[2+k.Pos])
		c.w.SimpleSet("", k.Flags.Names())
	}
}

// commandDocs skips names that are not commands, as Redis does.
func commandDocs(c *conn, args [][]byte) {
	specs := c.srv.table.All()
	if len(args) > 2 {
		specs = nil
		for _, a := range args[2:] {
			if s := c.commandByName(a); s != nil {
				specs = append(specs, s)
			}
		}
	}
	cmdinfo.WriteDocs(c.w, specs)
}
