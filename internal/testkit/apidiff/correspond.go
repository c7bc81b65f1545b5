package main

import (
	"go/types"
	"strings"
)

// correspond reports whether two types are identical once each defined type of the module stands for its successor. It
// pairs the defined types that it meets for the first time.
func (c *comparison) correspond(old, now types.Type) bool {
	now = types.Unalias(now)
	switch o := types.Unalias(old).(type) {
	case *types.Basic:
		n, ok := now.(*types.Basic)
		return ok && o.Kind() == n.Kind()
	case *types.Pointer:
		n, ok := now.(*types.Pointer)
		return ok && c.correspond(o.Elem(), n.Elem())
	case *types.Slice:
		n, ok := now.(*types.Slice)
		return ok && c.correspond(o.Elem(), n.Elem())
	case *types.Array:
		n, ok := now.(*types.Array)
		return ok && o.Len() == n.Len() && c.correspond(o.Elem(), n.Elem())
	case *types.Chan:
		n, ok := now.(*types.Chan)
		return ok && o.Dir() == n.Dir() && c.correspond(o.Elem(), n.Elem())
	case *types.Map:
		n, ok := now.(*types.Map)
		return ok && c.correspond(o.Key(), n.Key()) && c.correspond(o.Elem(), n.Elem())
	case *types.Tuple:
		n, ok := now.(*types.Tuple)
		return ok && all(o.Len(), n.Len(), func(i int) bool { return c.correspond(o.At(i).Type(), n.At(i).Type()) })
	case *types.Signature:
		n, ok := now.(*types.Signature)
		return ok && o.Variadic() == n.Variadic() && c.sameConstraints(o.TypeParams(), n.TypeParams()) &&
			c.correspond(o.Params(), n.Params()) && c.correspond(o.Results(), n.Results())
	case *types.Struct:
		n, ok := now.(*types.Struct)
		return ok && all(o.NumFields(), n.NumFields(), func(i int) bool {
			return o.Tag(i) == n.Tag(i) && o.Field(i).Embedded() == n.Field(i).Embedded() &&
				c.sameMember(o.Field(i), n.Field(i))
		})
	case *types.Interface:
		n, ok := now.(*types.Interface)
		return ok && c.sameInterface(o, n)
	case *types.Union:
		n, ok := now.(*types.Union)
		return ok && all(o.Len(), n.Len(), func(i int) bool {
			return o.Term(i).Tilde() == n.Term(i).Tilde() && c.correspond(o.Term(i).Type(), n.Term(i).Type())
		})
	case *types.TypeParam:
		n, ok := now.(*types.TypeParam)
		return ok && o.Index() == n.Index()
	case *types.Named:
		n, ok := now.(*types.Named)
		return ok && c.sameNamed(o, n)
	}
	return false
}

// all reports whether two lists have the same length, and same holds at each index.
func all(length, other int, same func(i int) bool) bool {
	ok := length == other
	for i := 0; ok && i < length; i++ {
		ok = same(i)
	}
	return ok
}

func (c *comparison) sameMember(old, now types.Object) bool {
	return old.Name() == now.Name() && c.correspond(old.Type(), now.Type())
}

func (c *comparison) sameConstraints(old, now *types.TypeParamList) bool {
	return all(old.Len(), now.Len(), func(i int) bool {
		return c.correspond(old.At(i).Constraint(), now.At(i).Constraint())
	})
}

// sameInterface compares constraints as they are written, since a defined interface in them has a check of its own.
func (c *comparison) sameInterface(old, now *types.Interface) bool {
	if old.IsMethodSet() && now.IsMethodSet() {
		return all(old.NumMethods(), now.NumMethods(), func(i int) bool {
			return c.sameMember(old.Method(i), now.Method(i))
		})
	}
	return all(old.NumExplicitMethods(), now.NumExplicitMethods(), func(i int) bool {
		return c.sameMember(old.ExplicitMethod(i), now.ExplicitMethod(i))
	}) && all(old.NumEmbeddeds(), now.NumEmbeddeds(), func(i int) bool {
		return c.correspond(old.EmbeddedType(i), now.EmbeddedType(i))
	})
}

func (c *comparison) sameNamed(old, now *types.Named) bool {
	if o, n := old.TypeArgs(), now.TypeArgs(); o != nil {
		return c.sameNamed(old.Origin(), now.Origin()) &&
			all(o.Len(), n.Len(), func(i int) bool { return c.correspond(o.At(i), n.At(i)) })
	}
	if pkg := old.Obj().Pkg(); pkg == nil || !strings.HasPrefix(pkg.Path()+"/", c.module+"/") {
		return old.String() == now.String()
	}
	if old.TypeParams() != nil {
		now = now.Origin() // A generic alias stands for an instance.
	}
	if c.successors[old] == nil {
		c.successors[old] = now
		c.paired = append(c.paired, old)
	}
	return types.Identical(c.successors[old], now)
}
