package main

import (
	"go/token"
	"go/types"
	"slices"
	"strings"
)

// checkAdditions returns the differences between the new exported names and a list of them.
func checkAdditions(old, now module, list string) (problems []string) {
	added := additions(old, now)
	for _, name := range listedNames(list) {
		if !added[name] {
			problems = append(problems, name+": is listed as new, but is not")
		}
		delete(added, name)
	}
	for name := range added {
		problems = append(problems, name+": is new")
	}
	slices.Sort(problems)
	return problems
}

// additions returns the exported names that only the newer module has. A new type stands for its fields and methods.
func additions(old, now module) map[string]bool {
	added := make(map[string]bool)
	for path, pkg := range now.public {
		prefix := strings.TrimPrefix(path, now.path+"/") + "."
		for _, name := range pkg.Scope().Names() {
			if !token.IsExported(name) {
				continue
			}
			if old.public[path] == nil || old.public[path].Scope().Lookup(name) == nil {
				added[prefix+name] = true
				continue
			}
			had := members(old.public[path].Scope().Lookup(name))
			for _, member := range members(pkg.Scope().Lookup(name)) {
				if !slices.Contains(had, member) {
					added[prefix+name+"."+member] = true
				}
			}
		}
	}
	return added
}

// members returns the exported fields and methods of an object that is a type.
func members(o types.Object) []string {
	if _, ok := o.(*types.TypeName); !ok {
		return nil
	}
	names := fieldNames(o.Type(), make(map[types.Type]bool))
	for _, t := range []types.Type{o.Type(), types.NewPointer(o.Type())} {
		for method := range types.NewMethodSet(t).Methods() {
			if method.Obj().Exported() {
				names = append(names, method.Obj().Name())
			}
		}
	}
	return names
}
