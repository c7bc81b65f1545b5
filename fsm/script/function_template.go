package script

import (
	"github.com/redoubtdb/redoubt/fsm/internal/lua"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
)

// topLevel is what a node remembers of a run of a library's top level. Nodes differ in what they remember, so a call
// must have the same outcome and the same charges with it and without it.
type topLevel struct {
	under conditions
	// template is nil if the outcome is too large or cannot be copied. Each call then runs the top level.
	template *lua.Template
}

// conditions are all that the outcome of a top level depends on, apart from its code and from running out of steps or
// of the memory budget. A top level can neither read data nor draw random numbers.
type conditions struct {
	env     *environments
	level   uint32
	limits  lua.Limits
	limited bool
}

// callback returns f as the top level of its library makes it, and charges the new State st for a run of that.
func (run *scriptRun) callback(st *lua.State, env *environments, f *libFunction) (_ lua.Value, errText string) {
	tx, name := run.tx, unicode15.ToLower(f.name)
	compiler := stateOf(tx).Compiler
	c, errText := compiler.library(f.lib)
	if errText != "" {
		return lua.Nil, errText
	}
	now := conditions{env, tx.State.Level, Limits, tx.Limited()}
	if c.top.under == now && c.top.template != nil {
		callback, err := st.Resume(c.top.template, name)
		if err != nil {
			return lua.Nil, run.loadError(err)
		}
		return callback, ""
	}
	var callbacks map[string]lua.Value
	register := func() map[string]lua.Value {
		callbacks, errText = registerFunctions(tx, st, c.proto, new(Library))
		return callbacks
	}
	if c.top.under == now {
		register()
	} else if template := st.Record(compiler.templateBytesMax(), register); errText == "" {
		compiler.add(f.lib.compiledAs, &compiled{source: c.source, proto: c.proto, top: topLevel{now, template}})
	}
	return callbacks[name], errText
}
