package archtest

import (
	"go/ast"
	"go/types"
	"slices"
	"strings"
	"testing"
)

// A test or subtest must report a failure itself, or hand its t to something that can.
func TestEveryTestHasACheck(t *testing.T) {
	for _, f := range sourcesAndTests(t, ".") {
		for _, n := range testsWithoutCheck(f) {
			t.Errorf("%s: this test checks nothing", f.position(n))
		}
	}
}

func TestMissingChecksAreFound(t *testing.T) {
	for body, want := range map[string]int{
		`if f() { t.Error() }`:                        0,
		`expect(t, f())`:                              0,
		`client{t: t}.expect()`:                       0,
		`t.Run("", other)`:                            0,
		`t.Run("", func(u *testing.T) { u.Fatal() })`: 0,
		`if f() { t.Skip() }; t.Fail()`:               0,
		``:                                            1,
		`t.Parallel(); t.Log(f(t.TempDir()))`:         1,
		`testenv.FullOnly(t, ""); f()`:                1,
		`_ = t`:                                       1,
		`t.Skip(); t.Fail()`:                          1,
		`return; t.Fail()`:                            1,
		`f(t); t.Run("", func(t *testing.T) { g() })`:   1,
		`synctest.Test(t, func(t *testing.T) { f() })`:  2,
		`inCluster(t, func(t *testing.T, c *Nodes) {})`: 1,
	} {
		f := parse(t, ".", "example_test.go", "package p\nfunc TestX(t *testing.T) { "+body+" }")
		if got := len(testsWithoutCheck(f)); got != want {
			t.Errorf("%s: found %d, want %d", body, got, want)
		}
	}
}

func testsWithoutCheck(f *file) (found []ast.Node) {
	for _, decl := range f.tree.Decls {
		test, ok := decl.(*ast.FuncDecl)
		if !ok || !strings.HasPrefix(test.Name.Name, "Test") || nameOfT(test.Type) == "" {
			continue
		}
		if !canFail(test.Body, nameOfT(test.Type)) {
			found = append(found, test)
		}
		for n := range ast.Preorder(test.Body) {
			if sub := subtestOf(n); sub != nil && !subtestCanFail(sub) {
				found = append(found, sub)
			}
		}
	}
	return found
}

// nameOfT returns the name of a function's first parameter if that is a *testing.T, or else "".
func nameOfT(fn *ast.FuncType) string {
	switch params := fn.Params.List; {
	case len(params) == 0 || types.ExprString(params[0].Type) != "*testing.T":
		return ""
	case len(params[0].Names) == 0:
		return "_"
	default:
		return params[0].Names[0].Name
	}
}

// subtestOf returns the last argument of a call if that is a function with a t of its own.
func subtestOf(n ast.Node) *ast.FuncLit {
	if call, ok := n.(*ast.CallExpr); ok && len(call.Args) > 0 {
		if sub, ok := call.Args[len(call.Args)-1].(*ast.FuncLit); ok && nameOfT(sub.Type) != "" {
			return sub
		}
	}
	return nil
}

func subtestCanFail(sub *ast.FuncLit) bool {
	if sub.Type.Params.NumFields() > 1 { // The other parameters may hold the t.
		return len(sub.Body.List) > 0
	}
	return canFail(sub.Body, nameOfT(sub.Type))
}

// canFail reports whether a body has a check before it returns or skips unconditionally.
func canFail(body *ast.BlockStmt, t string) bool {
	for _, statement := range body.List {
		switch s := statement.(type) {
		case *ast.ReturnStmt:
			return hasCheck(s, t)
		case *ast.ExprStmt:
			if text := types.ExprString(s.X); strings.HasPrefix(text, t+".Skip") || strings.HasPrefix(text, "testenv.Skip") {
				return false
			}
		}
		if hasCheck(statement, t) {
			return true
		}
	}
	return false
}

var failingMethods = []string{"Error", "Errorf", "Fail", "FailNow", "Fatal", "Fatalf", "Run"}

func hasCheck(statement ast.Stmt, t string) (found bool) {
	isT := func(e ast.Expr) bool {
		id, ok := e.(*ast.Ident)
		return ok && id.Name == t
	}
	ast.Inspect(statement, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			found = found || isT(n.X) && slices.Contains(failingMethods, n.Sel.Name)
		case *ast.KeyValueExpr:
			found = found || isT(n.Value)
		case *ast.CompositeLit:
			found = found || slices.ContainsFunc(n.Elts, isT)
		case *ast.CallExpr:
			switch callee := types.ExprString(n.Fun); {
			case callee == "testenv.FullOnly", callee == "testenv.Skipf":
			case callee == "synctest.Test" && subtestOf(n) != nil:
				found = found || subtestCanFail(subtestOf(n))
			default:
				found = found || slices.ContainsFunc(n.Args, isT)
			}
		}
		return !found
	})
	return found
}
