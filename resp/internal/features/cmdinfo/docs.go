package cmdinfo

import (
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/command/syntax"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// systemCommands are those that COMMAND DOCS marks as not for applications.
var systemCommands = map[string]bool{
	"debug": true, "pfdebug": true, "pfselftest": true, "restore-asking": true,
	"restore-once": true, "rename-once": true, "restore-record": true,
}

// WriteDocs writes a map of names to documentation.
func WriteDocs(w *wire.Writer, specs []*command.Spec) {
	w.Map(len(specs))
	for _, s := range specs {
		w.BulkString(s.Name)
		documentOne(w, s)
	}
}

func documentOne(w *wire.Writer, s *command.Spec) {
	d := wire.Fields{W: w}
	d.Text("summary", s.Summary)
	d.Text("since", s.Since)
	if s.Module == "" {
		d.Text("group", s.Group)
	} else {
		d.Text("group", "module") // redis-cli knows only the groups of Redis.
	}
	d.Text("complexity", s.Complexity)
	d.Text("module", s.Module)
	d.Flags("doc_flags", docFlags(s))
	d.Text("deprecated_since", s.Deprecated)
	d.Text("replaced_by", s.ReplacedBy)
	documentArguments(w, &d, syntax.Arguments(s.Syntax))
	if len(s.Subcommands) > 0 {
		d.Add("subcommands", func() { WriteDocs(w, s.Subcommands) })
	}
	d.Write()
}

func docFlags(s *command.Spec) (flags []string) {
	if s.Deprecated != "" {
		flags = append(flags, "deprecated")
	}
	if systemCommands[s.Name] {
		flags = append(flags, "syscmd")
	}
	return flags
}

func documentArguments(w *wire.Writer, d *wire.Fields, args []syntax.Argument) {
	if len(args) == 0 {
		return
	}
	d.Add("arguments", func() {
		w.Array(len(args))
		for i := range args {
			documentArgument(w, &args[i])
		}
	})
}

func documentArgument(w *wire.Writer, a *syntax.Argument) {
	d := wire.Fields{W: w}
	d.Text("name", a.Name)
	d.Text("type", string(a.Type))
	if n, ok := a.KeySpec(); ok {
		d.Add("key_spec_index", func() { w.Int(int64(n)) })
	}
	if a.Token != "" || a.Type == syntax.PureToken { // MIGRATE has an empty token
		d.Add("token", func() { w.BulkString(a.Token) })
	}
	d.Text("since", a.Since)
	d.Text("deprecated_since", a.Deprecated)
	d.Flags("flags", a.Flags())
	documentArguments(w, &d, a.Arguments)
	d.Write()
}

// WriteHelp writes the reply of a HELP subcommand. lines describe the subcommands that are not in the table.
func WriteHelp(w *wire.Writer, container *command.Spec, lines ...string) {
	lines = append([]string{strings.ToUpper(container.Name) + " <subcommand> [<arg> [value] [opt] ...]. Subcommands are:"}, lines...)
	for _, s := range container.Subcommands {
		_, name, _ := strings.Cut(s.Name, "|")
		lines = append(lines, strings.TrimSpace(strings.ToUpper(name)+" "+syntax.Usage(syntax.Arguments(s.Syntax))), "    "+s.Summary)
	}
	w.Array(len(lines))
	for _, l := range lines {
		w.Simple(l)
	}
}
