package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

type importOnly struct{ pkg *types.Package }

func (i importOnly) Import(string) (*types.Package, error) { return i.pkg, nil }

func check(t *testing.T, path, source string, imports *types.Package) *types.Package {
	files := token.NewFileSet()
	f, err := parser.ParseFile(files, "", source, 0)
	testenv.Must(t, err)
	pkg, err := (&types.Config{Importer: importOnly{imports}}).Check(path, files, []*ast.File{f}, nil)
	testenv.Must(t, err)
	return pkg
}

const released = `
type Status struct { ID string; Term int; Peer *peer; base }
type base struct { Up bool }
type peer struct { Addr string }
type Store interface { Get(Level) Status }
type Sealed interface { seal() }
type Level uint8
type List[T any] struct { Items []T }
const Max, LevelNewest Level = 3, 9
func (Status) String() string { return "" }
func (Level) seal() {}
func Open(Store) (l List[Status]) { return }
`

const forwards = `package p
import "m/internal/q"
type (Status = q.Status; Store = q.Store; Sealed = q.Sealed; Level = q.Level; List[T any] = q.List[T])
const Max, LevelNewest = q.Max, q.LevelNewest
var Open = q.Open
`

func TestAdditions(t *testing.T) {
	version := func(source string) module {
		return module{"m", map[string]*types.Package{"m/p": check(t, "m/p", "package p"+source, nil)}}
	}
	for _, c := range []struct{ from, to, list, want string }{
		{"", "", "", ""},
		{"Term int;", "Term int; term int;", "", ""},
		{"Term int;", "Term int; New int;", "", "p.Status.New: is new"},
		{"Up bool", "Up, Down bool", "", "p.Status.Down: is new"},
		{"func Open", "func (*Status) Reset() {}\nfunc Open", "", "p.Status.Reset: is new"},
		{"func Open", "func Close() {}\nfunc Open", "", "p.Close: is new"},
		{"func Open", "func Close() {}\nfunc Open", "# why\r\n\r\np.Close\r\n", ""},
		{"func Open", "type New struct{ A, B int }\nfunc Open", "p.New", ""},
		{"", "", "p.Close", "p.Close: is listed as new, but is not"},
	} {
		got := checkAdditions(version(released), version(strings.Replace(released, c.from, c.to, 1)), c.list)
		if text := strings.Join(got, "\n"); text != c.want {
			t.Errorf("%q to %q: got %q, want %q", c.from, c.to, text, c.want)
		}
	}
}

// Everything moves to an internal package, and one thing changes on the way.
func TestChangesBehindAliases(t *testing.T) {
	version := func(p *types.Package) module { return module{"m", map[string]*types.Package{"m/p": p}} }
	old := version(check(t, "m/p", "package p"+released, nil))
	for _, c := range []struct{ from, to, want string }{
		{"", "", ""},
		{"Term int;", "Term int; New int;", ""},
		{"3, 9", "3, 10", ""},
		{"Term int;", "", "p.Status.Term: removed"},
		{"Term int", "Term uint", "p.Status.Term: changed from int to uint"},
		{"Term int", "Term int `json:\"t\"`", "p.Status.Term: tag changed"},
		{"ID string; Term int", "Term int; ID string", "p.Status.Term: has changed its place"},
		{"Term int;", "Term int; list []int;", "p.Status: is no longer comparable"},
		{"Up bool", "", "p.Status.Up: removed"},
		{"Addr string", "", "p.peer.Addr: removed"},
		{"(Status) String", "(*Status) String", "p.Status.String: removed"},
		{"Get(Level)", "Get(uint8)", "p.Store.Get: changed"},
		{"Get(Level) Status", "Get(Level) Status; Put()", "p.Store.Put: added to an interface"},
		{"{ seal() }", "{ seal(); more() }", "p.Level: no longer implements p.Sealed"},
		{"Level uint8", "Level int8", "p.Level: changed from uint8 to int8"},
		{"Items []T", "Items []*T", "p.List.Items: changed"},
		{"3, 9", "4, 9", "p.Max: value changed from 3 to 4"},
		{"List[Status]", "List[base]", "p.Open: changed"},
	} {
		moved := check(t, "m/internal/q", "package q"+strings.Replace(released, c.from, c.to, 1), nil)
		got := compare(old, version(check(t, "m/p", forwards, moved)))
		if text := strings.Join(got, "\n"); len(got) != min(len(c.want), 1) || !strings.HasPrefix(text, c.want) {
			t.Errorf("%q to %q: got %q, want %q", c.from, c.to, got, c.want)
		}
	}
	if got := compare(old, version(check(t, "m/p", "package p", nil))); len(got) != 8 {
		t.Errorf("without any name: %q", got)
	}
	if got := compare(old, module{}); len(got) != 1 {
		t.Errorf("without the package: %q", got)
	}
}
