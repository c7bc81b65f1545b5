package fsm

import (
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/bulk/restoreonce"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/generic"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
	"github.com/redoubtdb/redoubt/fsm/internal/types/datatype"
	"github.com/redoubtdb/redoubt/fsm/internal/types/typeregistry"
	"github.com/redoubtdb/redoubt/fsm/script"
)

func init() {
	for _, t := range typeregistry.All {
		addType(t)
	}
	engine.AddCommands(generic.Commands, script.Commands, restoreonce.Commands)
	engine.AddContainers(slices.Concat(generic.Containers, script.Containers))
	for level, names := range commandLevels {
		for _, name := range unicode15.Fields(names) {
			if spec := engine.Table.Get(name); spec != nil {
				spec.Level = uint32(level)
			}
		}
	}
}

func addType(t *datatype.Type) {
	first := len(engine.Table.All())
	engine.AddCommands(t.Commands)
	engine.AddContainers(t.Containers)
	if t.Module.Name == "" {
		return
	}
	engine.Table.AddModule(t.Module)
	for _, s := range engine.Table.All()[first:] {
		for _, s := range append([]*command.Spec{s}, s.Subcommands...) {
			s.Module, s.Flags = t.Module.Name, s.Flags|command.Module
		}
	}
}

// ValueTypes returns the types that a key can have.
func ValueTypes() (all []command.ValueType) {
	for _, t := range typeregistry.All {
		if t.Values != nil {
			all = append(all, command.ValueType{Name: t.Values.Name, View: t.View})
		}
	}
	return all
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
	for _, m := range engine.Table.Modules() {
		t.AddModule(m)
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
