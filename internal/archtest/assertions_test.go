package archtest

import (
	"go/ast"
	"slices"
	"testing"
)

// uncheckedAssertions returns the type assertions to an interface of this module that the compiler holds no type to.
// A declaration such as "var _ I = T{}" does that for I, and for the interfaces that I embeds.
func uncheckedAssertions(files []*file) (found []string) {
	embedded := map[string][]string{} // It has every interface.
	var checked []string
	asserted := map[string]string{} // by position
	for _, f := range files {
		for n := range ast.Preorder(f.tree) {
			switch n := n.(type) {
			case *ast.TypeSpec:
				if declared, ok := n.Type.(*ast.InterfaceType); ok {
					embedded[f.dir+"."+n.Name.Name] = embeddedInterfaces(f, declared)
				}
			case *ast.ValueSpec:
				if n.Names[0].Name == "_" {
					checked = append(checked, typeName(f, n.Type))
				}
			case *ast.TypeAssertExpr:
				asserted[f.position(n)] = typeName(f, n.Type)
			}
		}
	}
	for i := 0; i < len(checked); i++ {
		checked = append(checked, embedded[checked[i]]...)
	}
	for at, name := range asserted {
		if _, ours := embedded[name]; ours && !slices.Contains(checked, name) {
			found = append(found, at+": "+name)
		}
	}
	slices.Sort(found)
	return found
}

func embeddedInterfaces(f *file, declared *ast.InterfaceType) (names []string) {
	for _, method := range declared.Methods.List {
		if len(method.Names) == 0 {
			names = append(names, typeName(f, method.Type))
		}
	}
	return names
}

// Without a check, renaming a method would switch a feature off and the program would still build.
func TestAssertedInterfacesAreChecked(t *testing.T) {
	// Each type of values has other methods, and the recorded log holds it to them.
	ofValues := func(f *file) bool { return f.dir == "fsm/store" || f.dir == "fsm/internal/types/sketch" }
	for _, what := range uncheckedAssertions(slices.DeleteFunc(productSources(t), ofValues)) {
		t.Errorf("%s needs a line such as var _ I = T{}", what)
	}
	control := parse(t, "a", "a.go", `package a
		type (inner interface{ A() }; outer interface{ inner }; loose interface{ B() })
		var _ outer = real{}
		var p, q, r = x.(inner), x.(real), x.([]byte)
		var s = x.(loose)`)
	if found := uncheckedAssertions([]*file{control}); !slices.Equal(found, []string{"a/a.go:5: a.loose"}) {
		t.Errorf("found %q in the control", found)
	}
}
