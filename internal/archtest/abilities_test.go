package archtest

import (
	"go/ast"
	"slices"
	"testing"
)

// notOfBackends are the interfaces that package resp and its parts may assert, because they ask a connection or an
// export for them.
var notOfBackends = []string{
	"internal/ability.ModuleExport",
	"internal/base/netio/sockio.Peeker",
	"internal/base/netio/sockio.Stream",
	"resp/internal/commands/sentinelcmd.Subscriber",
	"resp/internal/features/events.Listener",
	"resp/internal/features/events.Proxied",
	"resp/tracking.Conn",
}

// backendConstructors are the files with an exported constructor that takes a backend. Only they call ability.Of.
var backendConstructors = []string{"resp/server.go", "resp/replication/backlog.go"}

func declaredInterfaces(files []*file) map[string]bool {
	names := map[string]bool{}
	for _, f := range files {
		for n := range ast.Preorder(f.tree) {
			if spec, ok := n.(*ast.TypeSpec); ok {
				if _, ok := spec.Type.(*ast.InterfaceType); ok {
					names[f.dir+"."+spec.Name.Name] = true
				}
			}
		}
	}
	return names
}

// assertedTypes returns the types that a node asks for, if it is a type assertion or a type switch.
func assertedTypes(n ast.Node) (types []ast.Expr) {
	switch n := n.(type) {
	case *ast.TypeAssertExpr:
		return []ast.Expr{n.Type}
	case *ast.TypeSwitchStmt:
		for _, clause := range n.Body.List {
			types = append(types, clause.(*ast.CaseClause).List...)
		}
	}
	return types
}

func namesAbilityOf(f *file, n ast.Node) bool {
	selector, ok := n.(*ast.SelectorExpr)
	if !ok || selector.Sel.Name != "Of" {
		return false
	}
	pkg, ok := selector.X.(*ast.Ident)
	return ok && f.imports()[pkg.Name] == module+"/internal/ability"
}

// strayLookups returns the positions at which a file looks for an ability that it should have been given.
func strayLookups(f *file, interfaces map[string]bool) (found []string) {
	for n := range ast.Preorder(f.tree) {
		if namesAbilityOf(f, n) && !slices.Contains(backendConstructors, f.dir+"/"+f.name) {
			found = append(found, f.position(n))
		}
		for _, typ := range assertedTypes(n) {
			if name := typeName(f, typ); interfaces[name] && !slices.Contains(notOfBackends, name) {
				found = append(found, f.position(typ))
			}
		}
	}
	return found
}

func TestAbilitiesAreResolvedOnce(t *testing.T) {
	interfaces := declaredInterfaces(sources(t, "."))
	for _, f := range sources(t, "resp") {
		for _, at := range strayLookups(f, interfaces) {
			t.Errorf("%s: take this from the server's ability.Set, or list the interface in notOfBackends", at)
		}
	}
	control := parse(t, "resp", "a.go", `package resp; import "`+module+`/internal/ability"
		var _ = b.(ability.Lagger)
		var _ = ability.Of(b).StandIn
		func f() { switch b.(type) { case *conn, AllShards: } }
		var _, _ = c.(*conn), e.(ability.ModuleExport)`)
	want := []string{"resp/a.go:2", "resp/a.go:3", "resp/a.go:4"}
	if found := strayLookups(control, interfaces); !slices.Equal(found, want) {
		t.Errorf("found %q in the control", found)
	}
}
