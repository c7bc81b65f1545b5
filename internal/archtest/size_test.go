package archtest

import (
	"go/ast"
	"slices"
	"testing"
)

// A package or a type beyond these sizes has more than one job.
const (
	packageLinesMax = 5000
	structFieldsMax = 30
)

// releasedStructs are plain records whose fields programs name, so they cannot be regrouped.
var releasedStructs = []string{
	"cluster.Config", "cluster/internal/api.MemberStatus", "cluster/internal/api.NodeStatus", "fsm/engine.Tx",
	"resp/info.Node",
}

func TestPackagesStaySmall(t *testing.T) {
	lines := make(map[string]int)
	for _, f := range sources(t, ".") {
		lines[f.dir] += f.set.File(f.tree.Pos()).LineCount()
	}
	for dir, n := range lines {
		if n > packageLinesMax {
			t.Errorf("%s has %d lines without its tests: move a part into a package of its own", dir, n)
		}
	}
}

func TestStructsStaySmall(t *testing.T) {
	for _, f := range sources(t, ".") {
		for n := range ast.Preorder(f.tree) {
			spec, ok := n.(*ast.TypeSpec)
			if !ok {
				continue
			}
			name := f.dir + "." + spec.Name.Name
			s, ok := spec.Type.(*ast.StructType)
			if ok && s.Fields.NumFields() > structFieldsMax && !slices.Contains(releasedStructs, name) {
				t.Errorf("%s has %d fields", name, s.Fields.NumFields())
			}
		}
	}
}
