package archtest

import (
	"cmp"
	"go/ast"
	"slices"
	"strings"
	"testing"
)

// A struct with more fields than this has more than one job.
const structFieldsMax = 30

// releasedStructs are plain records whose fields programs name, so they cannot be regrouped.
var releasedStructs = []string{
	"cluster.Config", "cluster/internal/api.MemberStatus", "cluster/internal/api.NodeStatus", "fsm/engine.State",
	"fsm/engine.Command", "fsm/engine.Tx", "fsm/slots.ShardStatus", "resp/info.Node",
}

// largeStructs are above structFieldsMax, and must not grow. Lower a number when a part has moved out. Regrouping
// fields only to meet a number helps no reader.
var largeStructs = map[string]int{
	"cluster.Node":                          60,
	"cluster/simtest/internal/simdisk.Disk": 31,
	"fsm.machine":                           36,
	"resp.conn":                             58,
	"resp/internal/clients/session.Session": 32,
	"resp/resptest.Server":                  33,
}

// structType is a declared struct, with the file whose imports give meaning to its fields.
type structType struct {
	*ast.StructType
	in *file
}

// structTypes has structs by their directories and names, such as "cluster.Node".
type structTypes map[string]structType

func findStructs(files []*file) structTypes {
	all := structTypes{}
	for _, f := range files {
		for n := range ast.Preorder(f.tree) {
			if spec, ok := n.(*ast.TypeSpec); ok {
				if s, ok := spec.Type.(*ast.StructType); ok {
					all.add(f.dir+"."+spec.Name.Name, structType{s, f})
				}
			}
		}
	}
	return all
}

// add keeps the largest of the structs that share a name, as those of several platforms do.
func (all structTypes) add(name string, s structType) {
	if old, ok := all[name]; !ok || s.Fields.NumFields() > old.Fields.NumFields() {
		all[name] = s
	}
}

// fields counts the fields of a struct. An embedded struct of this module counts with all of its own, since the methods
// of the outer one use them alike. outer has the structs that embed this one.
func (all structTypes) fields(name string, outer ...string) (n int) {
	s, ok := all[name]
	if !ok || slices.Contains(outer, name) {
		return 1
	}
	for _, field := range s.Fields.List {
		switch pointer, isPointer := field.Type.(*ast.StarExpr); {
		case len(field.Names) > 0:
			n += len(field.Names)
		case isPointer && largeStructs[typeName(s.in, pointer)] > 0:
			n++ // This is an adapter of a struct that has a ceiling of its own.
		default:
			n += all.fields(typeName(s.in, field.Type), append(outer, name)...)
		}
	}
	return n
}

// typeName returns the directory and name of a type, or "" if it has no name.
func typeName(f *file, typ ast.Expr) string {
	switch typ := typ.(type) {
	case *ast.StarExpr:
		return typeName(f, typ.X)
	case *ast.IndexExpr:
		return typeName(f, typ.X)
	case *ast.IndexListExpr:
		return typeName(f, typ.X)
	case *ast.SelectorExpr:
		return strings.TrimPrefix(f.imports()[typ.X.(*ast.Ident).Name], module+"/") + "." + typ.Sel.Name
	case *ast.Ident:
		return f.dir + "." + typ.Name
	}
	return ""
}

func TestStructsStaySmall(t *testing.T) {
	all := findStructs(sources(t, "."))
	for name := range all {
		most := cmp.Or(largeStructs[name], structFieldsMax)
		if n := all.fields(name); n > most && !slices.Contains(releasedStructs, name) {
			t.Errorf("%s has %d fields with the embedded ones, and may have %d: make the new part a package", name, n, most)
		}
	}
	for name := range largeStructs {
		if all.fields(name) <= structFieldsMax {
			t.Errorf("remove %s from largeStructs", name)
		}
	}
}

func TestEmbeddedFieldsCount(t *testing.T) {
	all := findStructs([]*file{
		parse(t, "a", "a.go", `package a
			import ("sync"; other "`+module+`/b")
			type outer struct { x, y int; named inner; *inner; other.Part[int]; sync.Mutex }
			type inner struct { p, q, r int; *outer }`),
		parse(t, "b", "b.go", `package b; type Part[T any] struct { s, t T }`),
	})
	if got, want := all.fields("a.outer"), 3+4+2+1; got != want {
		t.Errorf("%d fields, want %d", got, want)
	}
}
