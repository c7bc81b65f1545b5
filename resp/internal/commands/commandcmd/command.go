// Package commandcmd is COMMAND. All its replies are derived from the command table, so it is safe under the state
// machine's lock.
package commandcmd

import (
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
	"github.com/redoubtdb/redoubt/internal/base/text/glob"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/internal/features/cmdinfo"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Env is what the handlers may use.
type Env struct {
	Table *command.Table
}

// Commands is the family's table.
var Commands = []commands.Entry[Env]{{
	Spec: command.Spec{
		Syntax: "command", Arity: -1, Flags: commands.AnyTime, Group: "server", Since: "2.8.13",
		Effect:     effect.Query,
		Categories: []string{"connection"},
		Tips:       []string{commands.Unordered}, Summary: "Describes all commands.",
		Complexity: "O(N) where N is the number of commands",
	},
	Run: Env.all,
	Subs: []commands.Entry[Env]{
		sub("count", 2, "2.8.13", Env.count, "Counts the commands.").WithComplexity("O(1)").As(effect.Query),
		sub("docs [command-name...]", -2, "7.0.0", Env.docs, "Documents commands.").WithTips(commands.Unordered).
			As(effect.Query),
		sub("getkeys command [arg...]", -4, "2.8.13", Env.getKeys, "Finds the keys in a command's arguments.").
			WithComplexity("O(N) where N is the number of arguments").As(effect.Query),
		sub("getkeysandflags command [arg...]", -4, "7.0.0", Env.getKeysAndFlags,
			"Finds the keys in a command's arguments, and what is done with them.").
			WithComplexity("O(N) where N is the number of arguments").As(effect.Query),
		commands.Help[Env]("server", "command", "5.0.0").WithCategories("connection"),
		sub("info [command-name...]", -2, "2.8.13", Env.info, "Describes commands.").WithTips(commands.Unordered).
			As(effect.Query),
		sub("list [FILTERBY filterby(MODULE module-name | ACLCAT category | PATTERN pattern)]", -2, "7.0.0", Env.list,
			"Lists the names of commands.").WithTips(commands.Unordered).As(effect.Query),
	},
}}

func sub(syntax string, arity int, since string, run commands.Handler[Env], summary string) commands.Entry[Env] {
	return commands.Server("command|"+syntax, arity, commands.AnyTime, since, run, summary).
		WithCategories("connection").WithComplexity("O(N) where N is the number of commands")
}

func (e Env) all(w *wire.Writer, _ [][]byte) {
	all := e.Table.All()
	w.Array(len(all))
	for _, s := range all {
		cmdinfo.WriteInfo(w, s)
	}
}

func (e Env) count(w *wire.Writer, _ [][]byte) { w.Int(int64(len(e.Table.All()))) }

// byName looks a command up case-insensitively. A subcommand is written "container|sub".
func (e Env) byName(name []byte) *command.Spec {
	return e.Table.Get(strings.ToLower(string(name)))
}

func (e Env) info(w *wire.Writer, args [][]byte) {
	if len(args) == 2 {
		e.all(w, args)
		return
	}
	w.Array(len(args) - 2)
	for _, a := range args[2:] {
		if s := e.byName(a); s != nil {
			cmdinfo.WriteInfo(w, s)
		} else {
			w.Null()
		}
	}
}

// parseFilter parses the FILTERBY option of COMMAND LIST. keep is nil if there is none.
func parseFilter(args [][]byte) (keep func(*command.Spec) bool, errText string) {
	if len(args) == 0 {
		return nil, ""
	}
	if len(args) != 3 || !command.IsWord(args[0], "filterby") {
		return nil, command.ErrSyntax
	}
	value := string(args[2])
	switch {
	case command.IsWord(args[1], "module"):
		return func(s *command.Spec) bool { return s.Module != "" && s.Module == value }, ""
	case command.IsWord(args[1], "aclcat"):
		cat, ok := command.CategoryByName(value)
		return func(s *command.Spec) bool { return ok && s.ACL()&cat != 0 }, ""
	case command.IsWord(args[1], "pattern"):
		return func(s *command.Spec) bool { return glob.Match(value, s.Name, true) }, ""
	}
	return nil, command.ErrSyntax
}

func (e Env) list(w *wire.Writer, args [][]byte) {
	keep, errText := parseFilter(args[2:])
	if errText != "" {
		w.Error(errText)
		return
	}
	var names []string
	for _, s := range e.Table.All() {
		for _, spec := range append([]*command.Spec{s}, s.Subcommands...) {
			if keep == nil || keep(spec) {
				names = append(names, spec.Name)
			}
		}
	}
	w.BulkStrings(names)
}

// keysOf returns the keys of the command in args. If ok is false, it has replied with an error.
func (e Env) keysOf(w *wire.Writer, args [][]byte) (keys []command.KeyRef, ok bool) {
	s := e.Table.Lookup(args)
	switch {
	case s == nil, len(s.Subcommands) > 0 && len(args) > 1:
		w.Error("ERR Invalid command specified")
		return nil, false
	case !s.HasKeys():
		w.Error("ERR The command has no key arguments")
		return nil, false
	case !s.ArityOK(len(args)):
		w.Error("ERR Invalid number of arguments specified for command")
		return nil, false
	}
	keys, err := s.FindKeys(args)
	if err != nil {
		w.Error("ERR Invalid arguments specified for command")
		return nil, false
	}
	return keys, true
}

func (e Env) getKeys(w *wire.Writer, args [][]byte) {
	keys, ok := e.keysOf(w, args[2:])
	if !ok {
		return
	}
	w.Array(len(keys))
	for _, k := range keys {
		w.Bulk(args[2+k.Pos])
	}
}

func (e Env) getKeysAndFlags(w *wire.Writer, args [][]byte) {
	keys, ok := e.keysOf(w, args[2:])
	if !ok {
		return
	}
	w.Array(len(keys))
	for _, k := range keys {
		w.Array(2)
		w.Bulk(args[2+k.Pos])
		w.SimpleSet("", k.Flags.Names())
	}
}

// docs skips names that are not commands, as Redis does.
func (e Env) docs(w *wire.Writer, args [][]byte) {
	specs := e.Table.All()
	if len(args) > 2 {
		specs = nil
		for _, a := range args[2:] {
			if s := e.byName(a); s != nil {
				specs = append(specs, s)
			}
		}
	}
	cmdinfo.WriteDocs(w, specs)
}
