package archtest

import (
	"go/ast"
	"go/token"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// unpinned lists what may give other results after an upgrade of Go or of a library, so that two builds would apply one
// entry differently (docs/adr/0057). The state machine may use it only in the given files and directories.
var unpinned = []struct {
	// names has imports, which include the packages below them, and members of packages.
	names   string
	instead string
	allowed []string
}{
	{
		names: `unicode. strings.EqualFold strings.Fields strings.FieldsSeq strings.Title strings.ToLower strings.ToTitle
			strings.ToUpper strings.TrimSpace bytes.EqualFold bytes.Fields bytes.FieldsSeq bytes.Title bytes.ToLower
			bytes.ToTitle bytes.ToUpper bytes.TrimSpace strconv.AppendQuote strconv.AppendQuoteRune strconv.IsGraphic
			strconv.IsPrint strconv.Quote strconv.QuoteRune strconv.QuoteToGraphic`,
		instead: "use fsm/internal/stable/unicode15",
		allowed: []string{"fsm/internal/stable/unicode15"}, // only for ASCII
	},
	{
		names:   "%q",
		instead: "use %+q, which escapes all beyond ASCII, or unicode15.Quote",
		// These texts stop the node or go to an operator. None becomes a reply of an entry, or state.
		allowed: []string{
			"fsm/command/syntax", "fsm/entry.go", "fsm/internal/search/live", "fsm/redisimport", "fsm/slots/set.go",
			"fsm/snapshot_load.go",
		},
	},
	{names: "regexp. regexp/syntax", instead: "use fsm/internal/stable/pattern", allowed: []string{"fsm/internal/stable/pattern"}},
	{names: "compress/", instead: "its output may change; fsm/rdb has LZF"},
	{
		names:   "slices.SortFunc slices.SortedFunc sort.Slice sort.Sort",
		instead: "the order of equal elements may change, so use a stable sort",
		allowed: []string{
			// No two elements are equal here: they are members, shards, keys or ranks.
			"fsm/cluster.go", "fsm/internal/commands/zsets/cmd_zset_algebra.go", "fsm/internal/types/jsondoc/jsonval/edit.go",
			"fsm/internal/types/jsondoc/jsonval/large.go", "fsm/rdb/rdbtest", "fsm/slots/routing.go", "fsm/store/keyspace.go",
			"fsm/internal/types/jsondoc/jsonval/names.go",
			// What an index says never reaches a write.
			"fsm/internal/search/index", "fsm/internal/search/plan", "fsm/internal/search/vector",
		},
	},
	{
		names: `math.Acos math.Acosh math.Asin math.Asinh math.Atan math.Atan2 math.Atanh math.Cbrt math.Cos math.Cosh
			math.Erf math.Erfc math.Exp math.Exp2 math.Expm1 math.Gamma math.Hypot math.Lgamma math.Log math.Log10
			math.Log1p math.Log2 math.Pow math.Sin math.Sincos math.Sinh math.Tan math.Tanh`,
		instead: "its last bits may change, so use fsm/internal/stable/portable",
		allowed: []string{
			"fsm/internal/stable/portable",                            // only for exact special cases
			"fsm/internal/lua/mathlib.go", "fsm/internal/lua/meta.go", // only below level 11
			"fsm/internal/search/expr", // refused in the FILTER of an index
			"fsm/internal/search/index", "fsm/internal/search/plan", "fsm/internal/search/vector",
		},
	},
	{
		names:   "encoding/gob github.com/blevesearch/snowballstem",
		instead: "only searches may depend on it",
		allowed: []string{"fsm/internal/search"},
	},
}

// fixedLibraries may be imported by the state machine. The hashes have specifications, the tree is only asked for the
// order of its elements, and the stemmer is confined above.
var fixedLibraries = []string{
	module, "github.com/cespare/xxhash", "github.com/dchest/siphash", "github.com/zeebo/xxh3", "github.com/tidwall/btree",
	"github.com/blevesearch/snowballstem",
}

// quoteVerb finds %q without the flag +.
var quoteVerb = regexp.MustCompile(`%[-#0-9.*\[\]]*q`)

// covers reports whether an item of unpinned's names stands for a use. "p." stands for all members of p.
func covers(name, use string) bool {
	return within(use, strings.TrimSuffix(name, "/")) || strings.HasSuffix(name, ".") && strings.HasPrefix(use, name)
}

// toolchainDependencies lists what a file of the state machine does that could differ between two builds.
func toolchainDependencies(f *file) (out []string) {
	check := func(n ast.Node, use string) {
		for _, u := range unpinned {
			listed := slices.ContainsFunc(strings.Fields(u.names), func(name string) bool { return covers(name, use) })
			if listed && !withinAny(path.Join(f.dir, f.name), u.allowed) {
				out = append(out, f.position(n)+": "+use+" depends on the build: "+u.instead)
			}
		}
	}
	imports := f.imports()
	for n := range ast.Preorder(f.tree) {
		switch n := n.(type) {
		case *ast.ImportSpec:
			p := strings.Trim(n.Path.Value, `"`)
			check(n, p)
			if host, _, _ := strings.Cut(p, "/"); strings.Contains(host, ".") && !withinAny(p, fixedLibraries) {
				out = append(out, f.position(n)+": an upgrade of "+p+" could change what an entry does")
			}
		case *ast.SelectorExpr:
			if x, ok := n.X.(*ast.Ident); ok && imports[x.Name] != "" {
				check(n, imports[x.Name]+"."+n.Sel.Name)
			}
		case *ast.BasicLit:
			if n.Kind == token.STRING && quoteVerb.MatchString(n.Value) {
				check(n, "%q")
			}
		}
	}
	return out
}

func TestStateMachineIsEqualOnEveryBuild(t *testing.T) {
	for _, f := range sources(t, "fsm") {
		for _, what := range toolchainDependencies(f) {
			t.Error(what)
		}
	}
}

func TestToolchainDependenciesAreFound(t *testing.T) {
	for src, want := range map[string]string{
		`import "strings"; var f = strings.ToUpper`:              "strings.ToUpper depends",
		`import b "bytes"; var f = b.EqualFold`:                  "bytes.EqualFold depends",
		`import "strings"; var f = strings.FieldsFunc`:           "",
		`import "unicode"; var f = unicode.IsLetter`:             "unicode.IsLetter depends",
		`import "unicode/utf8"; var f = utf8.Valid`:              "",
		`import "regexp"; var f = regexp.Compile`:                "regexp.Compile depends",
		`import "compress/flate"`:                                "compress/flate depends",
		`import "slices"; var f = slices.SortFunc[[]int]`:        "stable sort",
		`import "slices"; var f = slices.SortStableFunc[[]int]`:  "",
		`import "math"; var f, g = math.Sqrt, math.Log`:          "math.Log depends",
		`import "github.com/klauspost/compress/zstd"`:            "an upgrade of",
		`import "github.com/blevesearch/snowballstem/english"`:   "only searches",
		`const a = "key %.100q"`:                                 "%q depends",
		`const a = "key %+q"; var strings struct{ ToUpper int }`: "",
	} {
		got := strings.Join(toolchainDependencies(parse(t, "fsm", "x.go", "package fsm\n"+src)), "; ")
		if (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%s: %q", src, got)
		}
	}
}
