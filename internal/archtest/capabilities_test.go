package archtest

import (
	"go/ast"
	"testing"
)

// unnamedAssertions returns the type assertions of a file to an interface that has no name.
func unnamedAssertions(f *file) (found []string) {
	ast.Inspect(f.tree, func(n ast.Node) bool {
		if assertion, ok := n.(*ast.TypeAssertExpr); ok {
			if _, unnamed := assertion.Type.(*ast.InterfaceType); unnamed {
				found = append(found, f.position(assertion))
			}
		}
		return true
	})
	return found
}

// The simulation can only be held to a capability that has a name.
func TestOptionalCapabilitiesAreNamed(t *testing.T) {
	for _, f := range sources(t, "cluster") {
		for _, at := range unnamedAssertions(f) {
			t.Errorf("%s: name this interface in internal/base/capability", at)
		}
	}
	const control = "package p; var _, _ = x.(interface{ Probe() }); var _, _ = x.(Prober)"
	if found := unnamedAssertions(parse(t, "cluster", "control.go", control)); len(found) != 1 {
		t.Errorf("found %q in the control", found)
	}
}
