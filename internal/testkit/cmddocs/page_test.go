package cmddocs

import (
	"flag"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/command/syntax"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp"
)

var rewrite = flag.Bool("rewrite", false, "write docs/reference/COMMANDS.md anew")

const pagePath = "../../../docs/reference/COMMANDS.md"

var table = resp.BuildTable(fsm.Commands)

func TestPageIsFresh(t *testing.T) {
	page := Page(table)
	if *rewrite {
		testenv.Must(t, os.WriteFile(pagePath, []byte(page), 0o644))
		return
	}
	there := testenv.ReadFile(t, pagePath)
	if string(there) != page {
		t.Error("docs/reference/COMMANDS.md is out of date: run make rewrite")
	}
}

// Every note must refer to an existing command, and no existing command may be listed as unsupported.
func TestNotesFit(t *testing.T) {
	for name := range differences {
		if table.Get(name) == nil {
			t.Errorf("a note is about %q, which is not there", name)
		}
	}
	var redis []string
	for _, g := range redisGroups() {
		redis = append(redis, g.commands...)
	}
	for _, r := range refusals {
		for _, name := range r.names {
			command, _, option := strings.Cut(name, " ")
			switch {
			case !slices.Contains(redis, command):
				t.Errorf("Redis has no %q", command)
			case option && table.Get(command) == nil:
				t.Errorf("an option of %q is refused, which is not there", command)
			case !option && table.Get(command) != nil:
				t.Errorf("%q is there, and said to have no meaning", command)
			}
		}
	}
}

// The page says that whatever it does not list as a difference works as in Redis 7.0.
func TestEveryCommandOfRedisIsThereOrRefused(t *testing.T) {
	for _, g := range redisGroups() {
		for _, name := range g.commands {
			container, _, _ := strings.Cut(name, "|")
			refuses := func(r refusal) bool { return slices.Contains(r.names, name) || slices.Contains(r.names, container) }
			if table.Get(name) == nil && !slices.ContainsFunc(refusals, refuses) {
				t.Errorf("%s is missing", name)
			}
		}
	}
}

func TestSyntaxFitsArityAndKeys(t *testing.T) {
	for s := range table.Each {
		args := syntax.Arguments(s.Syntax)
		needsArgs := !s.ArityOK(1+strings.Count(s.Name, "|")) && len(s.Subcommands) == 0
		if needsArgs && len(args) == 0 && s.Name != "debug" { // Redis does not document DEBUG either
			t.Errorf("the table must give the arguments of %s after its name", s.Name)
		}
		for i := range args {
			if n, ok := args[i].KeySpec(); ok && n >= len(s.Keys) {
				t.Errorf("%s has no key specification %d for %s", s.Name, n, args[i].Name)
			}
		}
	}
}

// The page's groups must match those of the command table.
func TestGroups(t *testing.T) {
	groups := redisGroups()
	seen := make(map[string]bool)
	for _, g := range groups {
		for _, name := range g.commands {
			if seen[name] {
				t.Errorf("%s stands twice", name)
			}
			seen[name] = true
			if s := table.Get(name); s != nil && s.Group != g.name {
				t.Errorf("%s is of group %s in the table and of %s on the page", name, s.Group, g.name)
			}
		}
	}
	if len(groups) != 16 || len(seen) != 366 {
		t.Errorf("%d groups with %d commands, Redis 7.0 has 16 with 366", len(groups), len(seen))
	}
}

func TestPageOfATable(t *testing.T) {
	tab := command.NewTable()
	tab.Add(&command.Spec{Syntax: "get key", Group: "string", Since: "1.0.0"})
	tab.Add(&command.Spec{Name: "client", Arity: -2, Group: "connection", Since: "2.4.0", Subcommands: []*command.Spec{
		{Name: "client|id", Since: "5.0.0"}, {Syntax: "client|setname connection-name", Since: "2.6.9"},
		{Syntax: "client|setinfo (LIB-NAME name | LIB-VER version)", Since: "7.2.0"},
	}})
	tab.Add(&command.Spec{Name: "ours", Since: "0.1.0", Summary: "Does much."})
	page := Page(tab)
	for _, line := range []string{
		"### String\n\n```\nGET key\n```", "```\nCLIENT ID\nCLIENT SETINFO (LIB-NAME name | LIB-VER version)  # 7.2.0\nCLIENT SETNAME connection-name\n```",
		"| CLIENT SETINFO | " + differences["client|setinfo"] + " |",
		"| OURS | Does much. |",
	} {
		if !strings.Contains(page, line+"\n") {
			t.Errorf("not on the page: %s", line)
		}
	}
	if strings.Contains(page, "### Hash") {
		t.Error("a group without commands is listed")
	}
}
