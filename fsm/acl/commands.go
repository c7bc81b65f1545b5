package acl

import (
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
)

// Commands indexes the commands that ACL rules can refer to.
type Commands struct {
	list  []*command.Spec // each container is followed by its subcommands
	cats  []command.Categories
	index map[string]int // position in list, by name
}

// NewCommands indexes the commands of all tables, which must be complete.
func NewCommands(tables ...*command.Table) *Commands {
	c := &Commands{index: map[string]int{}}
	for _, t := range tables {
		for _, s := range t.All() {
			c.add(s)
			for _, sub := range s.Subcommands {
				c.add(sub)
			}
		}
	}
	return c
}

func (c *Commands) add(s *command.Spec) {
	c.index[s.Name] = len(c.list)
	c.list = append(c.list, s)
	c.cats = append(c.cats, s.ACL())
}

func (c *Commands) get(name string) *command.Spec {
	if at, ok := c.index[unicode15.ToLower(name)]; ok {
		return c.list[at]
	}
	return nil
}

// Known checks that a rule names an existing command or "command|subcommand". A "+" rule may also name
// "command|first-argument" if the command has no subcommands.
func (c *Commands) Known(rule string) error {
	name := rule[1:]
	bar := strings.LastIndexByte(name, '|')
	if rule[0] == '-' || bar < 0 {
		if c.get(name) == nil {
			return errUnknown
		}
		return nil
	}
	switch container := c.get(name[:bar]); {
	case container == nil:
		return errUnknown
	case container.Parent != nil:
		return errFirstArg
	case bar == len(name)-1:
		return errSyntax
	case len(container.Subcommands) > 0 && c.get(name) == nil:
		return errUnknown
	}
	return nil
}

// In lists the names of the commands of a category.
func (c *Commands) In(cat command.Categories) (names []string) {
	for i, s := range c.list {
		if c.cats[i]&cat != 0 {
			names = append(names, s.Name)
		}
	}
	return names
}

// commandSet is the set of commands that a selector allows.
type commandSet struct {
	// all is set if every command is allowed. future is set if the rules start from +@all, so that commands added by
	// later versions are allowed too.
	all, future bool
	bits        []uint64            // indexed like Commands.list
	first       map[string][]string // allowed first arguments of otherwise forbidden commands
}

func (c *Commands) compile(rules []string) *commandSet {
	g := &commandSet{bits: make([]uint64, (len(c.list)+63)/64)}
	for _, r := range rules {
		c.apply(g, r)
	}
	return g
}

func (g *commandSet) has(at int) bool { return g.bits[at/64]&(1<<(at%64)) != 0 }

func (g *commandSet) set(at int, on bool) {
	if on {
		g.bits[at/64] |= 1 << (at % 64)
		return
	}
	g.bits[at/64] &^= 1 << (at % 64)
	g.all = false
}

// apply applies one rule to g. Unknown commands are ignored.
func (c *Commands) apply(g *commandSet, rule string) {
	on, name := rule[0] == '+', rule[1:]
	if name == "@all" {
		for i := range c.list {
			g.set(i, on)
		}
		g.all, g.future, g.first = on, on, nil
		return
	}
	if name[0] == '@' {
		cat, _ := command.CategoryByName(name[1:])
		for i, s := range c.list {
			if c.cats[i]&cat != 0 {
				c.allow(g, s, on)
			}
		}
		return
	}
	if s := c.get(name); s != nil {
		c.allow(g, s, on)
		return
	}
	if command, arg, ok := strings.Cut(name, "|"); ok && on && c.get(command) != nil && len(c.get(command).Subcommands) == 0 {
		if g.first == nil {
			g.first = map[string][]string{}
		}
		if !slices.Contains(g.first[command], arg) {
			g.first[command] = append(g.first[command], arg)
		}
	}
}

// allow allows or forbids a command, with its subcommands.
func (c *Commands) allow(g *commandSet, s *command.Spec, on bool) {
	g.set(c.index[s.Name], on)
	delete(g.first, s.Name)
	for _, sub := range s.Subcommands {
		g.set(c.index[sub.Name], on)
	}
}
