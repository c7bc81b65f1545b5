package fsm

import (
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/commands/generic"
	"github.com/redoubtdb/redoubt/fsm/commands/hashes"
	"github.com/redoubtdb/redoubt/fsm/commands/lists"
	"github.com/redoubtdb/redoubt/fsm/commands/sets"
	"github.com/redoubtdb/redoubt/fsm/commands/streams"
	"github.com/redoubtdb/redoubt/fsm/commands/strs"
	"github.com/redoubtdb/redoubt/fsm/commands/zsets"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/script"
)

func init() {
	engine.AddCommands(strs.Commands, hashes.Commands, lists.Commands, sets.Commands, zsets.Commands, streams.Commands,
		generic.Commands, script.Commands)
	engine.AddContainers(slices.Concat(generic.Containers, streams.Containers, script.Containers))
	for level, names := range commandLevels {
		for name := range strings.FieldsSeq(names) {
			if spec := engine.Table.Get(name); spec != nil {
				spec.Level = uint32(level)
			}
		}
	}
}

// Commands adds the state machine's commands to t. The caller may supply more subcommands for its containers, such as
// "memory|doctor". Containers are copied, so these additions affect only t.
func Commands(t *command.Table, more ...*command.Spec) {
	for _, s := range engine.Table.All() {
		if len(s.Subcommands) > 0 {
			s = withSubcommands(s, more)
		}
		t.Add(s)
	}
}

func withSubcommands(s *command.Spec, more []*command.Spec) *command.Spec {
	c := *s
	c.Subcommands = nil
	for _, sub := range s.Subcommands {
		c.Subcommands = append(c.Subcommands, new(*sub))
	}
	for _, sub := range more {
		if strings.HasPrefix(sub.Syntax, s.Name+"|") {
			c.Subcommands = append(c.Subcommands, sub)
		}
	}
	return &c
}

// lookupLogged looks up a command from the log, including the internal ones.
func lookupLogged(args [][]byte) *command.Spec {
	if s := engine.Table.Lookup(args); s != nil {
		return s
	}
	return logTable.Lookup(args)
}
