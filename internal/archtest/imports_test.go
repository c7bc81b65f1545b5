package archtest

import (
	"slices"
	"strings"
	"testing"
)

// floors lists the groups of packages from the top down. A package may import its own group and the floors below, but
// no other group of its own floor.
var floors = [][]string{
	{"cmd", "integration", "deploy"},
	{"internal/archtest"},
	{"internal/app/node", "internal/app/tools"},
	{"internal/app/proxy"},
	{"internal/app/clusterclient"},
	{"cluster", "resp"},
	{"internal/middle/archive", "internal/middle/httpapi", "internal/middle/leadership"},
	{"fsm", "transport"},
	{"internal/base"},
}

// testkit stands beside the floors: it may import them all, and only tests and their helpers import it.
const testkit = "internal/testkit"

var testHelpers = []string{
	testkit, "integration", "cluster/simtest", "cluster/internal/parttest", "cluster/internal/simload",
	"resp/resptest", "fsm/rdb/rdbtest",
}

// walls forbid imports that the floors would allow. Each name stands for a directory and everything below it.
var walls = []struct {
	from, to             string
	exceptFrom, exceptTo []string
}{
	// The RESP server reaches the state and the node through its own interface, resp.Backend.
	{"resp", "fsm", []string{"resp/resptest"}, []string{"fsm/acl", "fsm/command", "fsm/slots"}},
	{"resp", "transport", nil, nil},
	// The Raft node is handed its storage, so that simulations can replace it.
	{"cluster", "cluster/storage", []string{"cluster/storage"}, nil},
	// A family of commands does not depend on another.
	{"fsm/internal/commands", "fsm/internal/commands", nil, []string{"fsm/internal/commands/cmdutil"}},
	// The tests of whole processes see the program from outside.
	{"integration", "cluster", nil, nil},
	{"integration", "resp", nil, nil},
	{"integration", "fsm", nil, []string{"fsm/command", "fsm/slots"}},
}

// serverCommands has a package for each family of the server's commands. They import it, and not each other.
const serverCommands = "resp/internal/commands"

func within(dir, group string) bool { return dir == group || strings.HasPrefix(dir, group+"/") }

func withinAny(dir string, groups []string) bool {
	return slices.ContainsFunc(groups, func(group string) bool { return within(dir, group) })
}

// groupOf returns the group of a directory and the number of its floor from the top, or "" if it is in none.
func groupOf(dir string) (string, int) {
	for floor, groups := range floors {
		for _, group := range groups {
			if within(dir, group) {
				return group, floor
			}
		}
	}
	return "", 0
}

func mayImport(from, to string) bool {
	if within(to, testkit) {
		return withinAny(from, testHelpers)
	}
	if within(from, testkit) {
		return true
	}
	if within(from, serverCommands) && strings.HasPrefix(to, serverCommands+"/") {
		return false
	}
	for _, w := range walls {
		if within(from, w.from) && within(to, w.to) && !withinAny(from, w.exceptFrom) && !withinAny(to, w.exceptTo) {
			return false
		}
	}
	fromGroup, fromFloor := groupOf(from)
	toGroup, toFloor := groupOf(to)
	return fromGroup != "" && toGroup != "" && (fromGroup == toGroup || fromFloor < toFloor)
}

// isFloorComment reports whether a file only describes a folder of several groups.
func isFloorComment(f *file) bool {
	return len(f.tree.Decls) == 0 && (f.dir == "internal/app" || f.dir == "internal/middle")
}

func TestImportsRunDown(t *testing.T) {
	for _, f := range sources(t, ".") {
		if group, _ := groupOf(f.dir); group == "" && !within(f.dir, testkit) && !isFloorComment(f) {
			t.Errorf("%s is on no floor: move it into one of the groups", f.dir)
			continue
		}
		for _, im := range f.tree.Imports {
			dir, ours := strings.CutPrefix(strings.Trim(im.Path.Value, `"`), module+"/")
			if ours && !mayImport(f.dir, dir) {
				t.Errorf("%s must not import %s", f.position(im), dir)
			}
		}
	}
}

// Only cmd knows cobra, and it has none of the means to do a command's work: sockets, processes, locks and retry loops.
func TestCmdOnlyWires(t *testing.T) {
	work := []string{"net", "os/exec", "sync", "sync/atomic", module + "/internal/base/netio/respclient", module + "/internal/base/process/tick"}
	for _, f := range sources(t, ".") {
		inCmd := strings.HasPrefix(f.dir, "cmd/")
		if inCmd && f.tree.Name.Name != "main" {
			t.Errorf("%s: libraries belong in internal", f.dir)
		}
		for _, path := range f.imports() {
			if inCmd && slices.Contains(work, path) || !inCmd && strings.HasPrefix(path, "github.com/spf13/cobra") {
				t.Errorf("%s/%s must not import %s", f.dir, f.name, path)
			}
		}
	}
}

func TestMayImport(t *testing.T) {
	for _, tc := range []struct {
		from, to string
		want     bool
	}{
		{"fsm", "fsm/command", true},
		{"fsm/engine", "internal/base/text/glob", true},
		{"fsm", "cluster", false},
		{"fsm/internal/commands/lists", "fsm/internal/commands/sets", false},
		{"cluster", "cluster/storage", false},
		{"cluster", "resp", false},
		{"resp", "fsm", false},
		{"resp", "fsm/command", true},
		{"resp/internal/commands/aclcmd", "resp/internal/commands", true},
		{"resp/internal/commands/aclcmd", "resp/internal/commands/infocmd", false},
		{"transport", "fsm", false},
		{"internal/app/node/server", "resp", true},
		{"internal/app/tools/importer", "internal/app/node/server", false},
		{"internal/base/config", "resp", false},
		{"internal/app/node/server", "internal/testkit/testenv", false},
		{"cluster/simtest", "internal/testkit/testenv", true},
		{"fsmother", "internal/base/text/glob", false},
	} {
		if got := mayImport(tc.from, tc.to); got != tc.want {
			t.Errorf("%s may import %s: %v", tc.from, tc.to, got)
		}
	}
}
