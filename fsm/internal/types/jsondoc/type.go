package jsondoc

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/internal/types/datatype"
)

// Type describes JSON documents to the state machine.
var Type = &datatype.Type{
	Values: values, Commands: commands, Containers: containers, Import: importDocument,
	Module: command.ModuleInfo{Name: "ReJSON", Version: 80800},
	View: command.View{
		Length: []string{"JSON.DEBUG|MEMORY"}, Fetch: []string{"JSON.GET"}, Paging: command.AsText,
		Columns: []string{"Document"},
	},
}

const group cmdutil.Group = "json"

// Finding a value takes O(log N) for each name and index of a path, and O(N) for the other kinds of path.
const (
	perMatch = "O(1) for each match of the path"
	perValue = "O(N) for N bytes of matched values"
	perArg   = "O(N) for a value of N bytes, for each match of the path"
)

func read(syntax string, arity int, run func(*request) error, summary, complexity string) engine.Command {
	c := group.Read(syntax, arity, "1.0.0", 0, command.Access, executor(run), summary, complexity)
	c.CostAfter = engine.Spent
	return c
}

func write(syntax string, arity int, flags command.Flags, run func(*request) error, summary, complexity string,
) engine.Command {
	c := group.Write(syntax, arity, "1.0.0", flags, command.Access|command.Update, executor(run), summary, complexity)
	c.CostAfter, c.Propagate, c.Amplifies = engine.Spent, engine.Verbatim, true
	return c
}

func since(version string, c engine.Command) engine.Command {
	c.Since = version
	return c
}

func withKeys(keys command.KeySpec, c engine.Command) engine.Command {
	c.Keys = []command.KeySpec{keys}
	return c
}

var commands = []engine.Command{
	read("json.get key [INDENT indent] [NEWLINE newline] [SPACE space] [FORMAT format] [path...]", -2, get,
		"Returns the values at paths as JSON.", perValue),
	withKeys(command.KeySpec{Flags: command.RO | command.Access, Index: 1, Last: -2, Step: 1},
		read("json.mget key... path", -3, mget, "Returns the values at a path of several documents.", perValue)),
	write("json.set key path value condition[NX | XX] [FPHA type]", -4, command.DenyOOM, set,
		"Sets the values at a path, or adds a member.", perArg).WithPropagation(propagateSet),
	since("2.6.0", withKeys(engine.ManyKeys(3, command.RW|command.Access|command.Update)[0],
		write("json.mset triplet(key path value)...", -4, command.DenyOOM, mset,
			"Sets values in several documents at once.", perArg))),
	since("2.6.0", write("json.merge key path value", -4, command.DenyOOM, merge,
		"Applies a merge patch to the values at a path.", perArg).WithPropagation(propagateSet)),
	write("json.del key [path]", -2, 0, del, "Removes the values at a path.", perMatch).WithPropagation(propagateDel),
	write("json.forget key [path]", -2, 0, del, "Is `JSON.DEL`.", perMatch).WithPropagation(propagateDel),
	since("2.0.0", write("json.clear key [path]", -2, 0, clearValues,
		"Empties arrays and objects, and sets numbers to 0.", perMatch)),
	read("json.type key [path]", -2, typeOf, "Returns the types of the values at a path.", perMatch),
	read("json.resp key [path]", -2, resp.run, "Returns the values at a path as nested arrays.", perValue),

	write("json.numincrby key path value:double", 4, 0, addition.run, "Adds to numbers.", perMatch),
	write("json.nummultby key path value:double", 4, 0, multiplication.run, "Multiplies numbers.", perMatch),
	write("json.numpowby key path value:double", 4, 0, exponentiation.run, "Raises numbers to a power.", perMatch),
	since("2.0.0", write("json.toggle key path", 3, 0, toggle, "Inverts booleans.", perMatch)),
	write("json.strappend key [path] value", -3, command.DenyOOM, strappend, "Appends to strings.", perValue),
	read("json.strlen key [path]", -2, strlen.run, "Returns the lengths of strings in bytes.", perMatch),

	write("json.arrappend key path value...", -4, command.DenyOOM, arrappend, "Appends values to arrays.", perArg),
	write("json.arrinsert key path index:integer value...", -5, command.DenyOOM, arrinsert,
		"Inserts values into arrays.", perArg),
	write("json.arrpop key [FORMAT format] [path [index:integer]]", -2, 0, arrpop,
		"Removes and returns an element of arrays.", "O(N) for elements of N bytes").WithPropagation(propagatePop),
	write("json.arrtrim key path start:integer stop:integer", 5, 0, arrtrim,
		"Keeps a range of the elements of arrays.", "O(N) for N removed elements"),
	read("json.arrindex key path value [start:integer [stop:integer]]", -4, arrindex,
		"Returns the first index of a value in arrays.", perValue),
	read("json.arrlen key [path]", -2, arrlen.run, "Returns the lengths of arrays.", perMatch),
	read("json.objkeys key [path]", -2, objkeys.run, "Returns the names in objects.", "O(N) for N members"),
	read("json.objlen key [path]", -2, objlen.run, "Counts the members of objects.", perMatch),
}

var containers = []engine.Container{{
	Spec: command.Spec{
		Syntax: "json.debug", Arity: -2, Group: string(group), Since: "1.0.0",
		Summary: "Inspects JSON documents.", Complexity: "Depends on the subcommand.",
	},
	Subs: []engine.Command{
		withKeys(engine.KeyAt(2, command.RO), read("json.debug|memory key [path]", -3, debugMemory,
			"Estimates how many bytes of memory the values at a path take.", perMatch)),
		group.Help("json.debug|help", "1.0.0", cmdutil.ReplyLines([]string{
			"MEMORY <key> [path] - estimates the memory of values",
			"HELP                - prints these lines",
		})),
	},
}}

// A replica gets no options, which older versions of RedisJSON and valkey-json lack. The conditions have held.
func propagateSet(tx *engine.Tx, c *command.Call) { tx.Propagate(c.Args[:4]...) }

func propagatePop(tx *engine.Tx, c *command.Call) {
	args, _ := cutFormat(c.Args)
	tx.Propagate(args...)
}

// propagateDel sends DEL if the key is gone, because only Redis 8 removes an emptied document by itself.
func propagateDel(tx *engine.Tx, c *command.Call) {
	if tx.State.At(tx.State.Propagation.Modified[0]) == nil {
		tx.State.PropagateModified()
	} else {
		tx.Propagate(c.Args[:3]...)
	}
}
