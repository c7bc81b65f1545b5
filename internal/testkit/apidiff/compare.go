package main

import (
	"fmt"
	"go/constant"
	"go/token"
	"go/types"
	"maps"
	"slices"
	"strings"
)

// comparison pairs each defined type that a program can reach in the old module with its successor. The successor of an
// exported type is what its name means now. That of any other is the first type that is found in its place.
type comparison struct {
	module     string
	successors map[*types.Named]*types.Named
	paired     []*types.Named // the keys of successors, in the order of their discovery
	breaks     []string
}

// compare returns the changes that break a program.
func compare(old, now module) []string {
	c := &comparison{module: old.path, successors: make(map[*types.Named]*types.Named)}
	var kept [][2]types.Object
	for _, path := range slices.Sorted(maps.Keys(old.public)) {
		if now.public[path] == nil {
			c.report(path, "removed")
			continue
		}
		scope := old.public[path].Scope()
		for _, name := range slices.DeleteFunc(scope.Names(), func(s string) bool { return !token.IsExported(s) }) {
			o, n := scope.Lookup(name), now.public[path].Scope().Lookup(name)
			if n == nil {
				c.report(nameOf(o), "removed")
				continue
			}
			if t, ok := o.(*types.TypeName); ok && !t.IsAlias() {
				c.correspond(o.Type(), n.Type())
			}
			kept = append(kept, [2]types.Object{o, n})
		}
	}
	for _, pair := range kept {
		c.object(pair[0], pair[1])
	}
	for i := 0; i < len(c.paired); i++ { // The list grows meanwhile.
		c.defined(c.paired[i], c.successors[c.paired[i]])
	}
	c.implementations()
	slices.Sort(c.breaks)
	return slices.Compact(c.breaks)
}

func nameOf(o types.Object) string { return o.Pkg().Path() + "." + o.Name() }

func (c *comparison) report(name, format string, args ...any) {
	c.breaks = append(c.breaks, strings.ReplaceAll(name+": "+fmt.Sprintf(format, args...), c.module+"/", ""))
}

func (c *comparison) sameType(name string, old, now types.Type) {
	if !c.correspond(old, now) {
		c.report(name, "changed from %s to %s", old, now)
	}
}

// object compares what an exported name of a package stands for.
func (c *comparison) object(old, now types.Object) {
	name := nameOf(old)
	_, wasFunc := old.(*types.Func)
	if _, isVar := now.(*types.Var); fmt.Sprintf("%T", old) != fmt.Sprintf("%T", now) && !(wasFunc && isVar) {
		c.report(name, "is another kind of declaration")
		return
	}
	c.sameType(name, old.Type(), now.Type())
	// Constants that name the newest level or format are meant to grow, and the advice in a warning may be corrected.
	mayChange := strings.HasSuffix(name, "Newest") || strings.HasSuffix(name, "Version") || strings.HasSuffix(name, "Warning")
	if o, ok := old.(*types.Const); ok && !mayChange {
		if n := now.(*types.Const); o.Val().Kind() != n.Val().Kind() || constant.Compare(o.Val(), token.NEQ, n.Val()) {
			c.report(name, "value changed from %s to %s", o.Val(), n.Val())
		}
	}
}

// defined compares a defined type with its successor.
func (c *comparison) defined(old, now *types.Named) {
	name := nameOf(old.Obj())
	if !c.sameConstraints(old.TypeParams(), now.TypeParams()) && now.TypeArgs() == nil {
		c.report(name, "has other type parameters")
	}
	if types.Comparable(old) && !types.Comparable(now) {
		c.report(name, "is no longer comparable")
	}
	switch {
	case is[*types.Struct](old) && is[*types.Struct](now):
		c.literals(name, old.Underlying().(*types.Struct), now.Underlying().(*types.Struct))
		c.selectors(name, old, now)
	case is[*types.Interface](old) && is[*types.Interface](now):
		c.additions(name, old.Underlying().(*types.Interface), now.Underlying().(*types.Interface))
	default:
		c.sameType(name, old.Underlying(), now.Underlying())
	}
	c.methods(name, old, now)
	c.methods(name, types.NewPointer(old), types.NewPointer(now))
}

func is[T types.Type](t types.Type) bool {
	_, ok := t.Underlying().(T)
	return ok
}

// literals checks that a struct still declares its exported fields itself, in their order and with their tags.
func (c *comparison) literals(name string, old, now *types.Struct) {
	fields, previous := slices.Collect(now.Fields()), -1
	for i := range old.NumFields() {
		f := old.Field(i)
		if !f.Exported() {
			continue
		}
		at := slices.IndexFunc(fields, func(n *types.Var) bool { return n.Name() == f.Name() })
		switch {
		case at < 0:
			c.report(name+"."+f.Name(), "removed")
			continue
		case at < previous:
			c.report(name+"."+f.Name(), "has changed its place")
		case old.Tag(i) != now.Tag(at):
			c.report(name+"."+f.Name(), "tag changed from %q to %q", old.Tag(i), now.Tag(at))
		}
		previous = at
	}
}

// selectors compares the exported fields, including those of embedded structs.
func (c *comparison) selectors(name string, old, now types.Type) {
	for _, field := range fieldNames(old, make(map[types.Type]bool)) {
		o, _, _ := types.LookupFieldOrMethod(old, true, nil, field)
		if _, selectable := o.(*types.Var); !selectable {
			continue
		}
		n, _, _ := types.LookupFieldOrMethod(now, true, nil, field)
		if _, ok := n.(*types.Var); ok {
			c.sameType(name+"."+field, o.Type(), n.Type())
		} else {
			c.report(name+"."+field, "removed")
		}
	}
}

func fieldNames(t types.Type, seen map[types.Type]bool) (names []string) {
	if p, ok := t.Underlying().(*types.Pointer); ok {
		t = p.Elem()
	}
	s, ok := t.Underlying().(*types.Struct)
	if !ok || seen[s] {
		return nil
	}
	seen[s] = true
	for f := range s.Fields() {
		if f.Exported() {
			names = append(names, f.Name())
		}
		if f.Embedded() {
			names = append(names, fieldNames(f.Type(), seen)...)
		}
	}
	return names
}

func (c *comparison) methods(name string, old, now types.Type) {
	kept := types.NewMethodSet(now)
	for o := range types.NewMethodSet(old).Methods() {
		if method := o.Obj().Name(); !o.Obj().Exported() {
			continue
		} else if n := kept.Lookup(nil, method); n == nil {
			c.report(name+"."+method, "removed")
		} else {
			c.sameType(name+"."+method, o.Type(), n.Type())
		}
	}
}

// additions reports the new methods of an interface that a program could implement.
func (c *comparison) additions(name string, old, now *types.Interface) {
	had := slices.Collect(old.Methods())
	if slices.ContainsFunc(had, func(m *types.Func) bool { return !m.Exported() }) {
		return
	}
	for n := range now.Methods() {
		if !slices.ContainsFunc(had, func(m *types.Func) bool { return m.Name() == n.Name() }) {
			c.report(name+"."+n.Name(), "added to an interface")
		}
	}
	if !old.IsMethodSet() || !now.IsMethodSet() {
		c.sameType(name, old, now)
	}
}

// implementations checks that types still satisfy the module's interfaces, which may have unexported methods.
func (c *comparison) implementations() {
	plain := slices.DeleteFunc(slices.Clone(c.paired), func(t *types.Named) bool { return t.TypeParams() != nil })
	for _, i := range plain {
		for _, t := range plain {
			next, nextI := c.successors[t], c.successors[i]
			if types.IsInterface(i) && (types.AssignableTo(t, i) && !types.AssignableTo(next, nextI) ||
				types.AssignableTo(types.NewPointer(t), i) && !types.AssignableTo(types.NewPointer(next), nextI)) {
				c.report(nameOf(t.Obj()), "no longer implements %s", nameOf(i.Obj()))
			}
		}
	}
}
