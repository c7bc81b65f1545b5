package bloom

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/internal/types/datatype"
	"github.com/redoubtdb/redoubt/fsm/internal/types/sketch"
)

// Type describes Bloom filters to the state machine.
var Type = &datatype.Type{
	Values: values, Commands: commands, Import: sketch.Importer(values, "BF.LOADCHUNK"), Module: sketch.Module,
	View: command.View{
		Length: []string{"BF.CARD"}, Fetch: []string{"BF.INFO"}, Paging: command.AsRows,
		Columns: []string{"Property", "Value"},
	},
}

const group cmdutil.Group = "bloom"

const (
	perItem  = "O(K) for each item, with K hash functions in all sub-filters"
	perLayer = "O(N) for N sub-filters"
	perChunk = "O(N) for a chunk of N bytes"
)

func read(syntax string, arity int, since string, run engine.Executor, summary, complexity string) engine.Command {
	c := group.Read(syntax, arity, since, command.Fast, command.Access, run, summary, complexity)
	c.CostAfter = engine.Spent
	return c
}

func write(syntax string, arity int, run engine.Executor, summary, complexity string) engine.Command {
	c := group.Write(syntax, arity, "1.0.0", command.DenyOOM, command.Access|command.Update, run, summary, complexity)
	c.CostAfter, c.Propagate, c.Amplifies = engine.Spent, engine.Verbatim, true
	return c
}

var commands = []engine.Command{
	write("bf.reserve key error_rate:double capacity:integer [EXPANSION expansion:integer] [NONSCALING]", -4, reserve,
		"Creates an empty Bloom filter.", "O(1)"),
	write("bf.add key item", 3, add, "Adds an item to a Bloom filter.", perItem),
	write("bf.madd key item...", -3, madd, "Adds items to a Bloom filter.", perItem),
	write("bf.insert key [CAPACITY capacity:integer] [ERROR error:double] [EXPANSION expansion:integer] [NOCREATE] "+
		"[NONSCALING] ITEMS item...", -4, insert,
		"Adds items to a Bloom filter, and says how to create it.", perItem).WithPropagation(propagateInsert),
	read("bf.exists key item", 3, "1.0.0", exists, "Reports whether an item may have been added.", perItem),
	read("bf.mexists key item...", -3, "1.0.0", mexists, "Reports whether items may have been added.", perItem),
	read("bf.card key", 2, "2.4.4", card, "Counts the items that were new when they were added.", perLayer),
	read("bf.info key [field[CAPACITY | SIZE | FILTERS | ITEMS | EXPANSION]]", -2, "1.0.0", info,
		"Describes a Bloom filter.", perLayer),
	read("bf.debug key", 2, "1.0.0", debug, "Describes each sub-filter.", perLayer),
	read("bf.scandump key iterator:integer", 3, "1.0.0", scanDump, "Returns a chunk of a Bloom filter.", perChunk),
	write("bf.loadchunk key iterator:integer data", 4, loadChunk, "Restores a chunk of `BF.SCANDUMP`.", perChunk).
		WithPropagation(propagateChunk),
}

// Replicas resynchronize where they would need Valkey's hashing. RedisBloom would refuse the command, and go on.

func propagateInsert(tx *engine.Tx, c *command.Call) {
	in := insertion{settings: defaults}
	in.parse(c, command.Discard)
	propagateUnless(in.seed != "", tx, c)
}

func propagateChunk(tx *engine.Tx, c *command.Call) {
	propagateUnless(tx.State.At(tx.State.Propagation.Modified[0]).Value().Obj.(*filter).valkey != nil, tx, c)
}

func propagateUnless(resync bool, tx *engine.Tx, c *command.Call) {
	if resync {
		tx.State.Propagation.Failed = true
	} else {
		engine.Verbatim(tx, c)
	}
}
