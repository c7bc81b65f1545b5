package cuckoo

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/types/datatype"
	"github.com/redoubtdb/redoubt/fsm/internal/types/sketch"
)

// Type describes cuckoo filters to the state machine.
var Type = &datatype.Type{
	Values: values, Commands: commands, Module: sketch.Module,
	Import: sketch.Importer(values, "CF.LOADCHUNK"), View: sketch.InfoView("CF.INFO"),
}

var group = sketch.Group{Name: "cuckoo", Since: "1.0.0"}

const (
	perItem      = "O(N) for each item, with N sub-filters"
	perInsertion = "O(N+M) for each item, with N sub-filters and M iterations"
	perChunk     = "O(N) for a chunk of N bytes"
)

var commands = []engine.Command{
	group.Write("cf.reserve key capacity:integer [BUCKETSIZE bucketsize:integer] [MAXITERATIONS maxiterations:integer] "+
		"[EXPANSION expansion:integer]", -3, command.DenyOOM|command.Fast, reserve,
		"Creates an empty cuckoo filter.", "O(1)").Amplifying(),
	group.Write("cf.add key item", 3, command.DenyOOM, insertion{single: true}.add,
		"Adds an item to a cuckoo filter, even if it is there already.", perInsertion).Amplifying(),
	group.Write("cf.addnx key item", 3, command.DenyOOM, insertion{single: true, unique: true}.add,
		"Adds an item to a cuckoo filter, unless it may be there.", perInsertion).Amplifying(),
	group.Write("cf.insert key [CAPACITY capacity:integer] [NOCREATE] ITEMS item...", -4, command.DenyOOM, insertion{}.insert,
		"Adds items to a cuckoo filter, and says how to create it.", perInsertion).Amplifying(),
	group.Write("cf.insertnx key [CAPACITY capacity:integer] [NOCREATE] ITEMS item...", -4, command.DenyOOM,
		insertion{unique: true}.insert, "Is like `CF.INSERT`, for the items that are not there.", perInsertion).Amplifying(),
	group.Write("cf.del key item", 3, command.Fast, del, "Removes an item from a cuckoo filter once.", perItem),
	group.Write("cf.compact key", 2, 0, compact, "Moves items to earlier sub-filters, and drops those that become empty.",
		"O(N) for N slots"),
	group.Read("cf.exists key item", 3, command.Fast, exists, "Reports whether an item may be in a cuckoo filter.", perItem),
	group.Read("cf.mexists key item...", -3, command.Fast, mexists, "Reports whether items may be in a cuckoo filter.", perItem),
	group.Read("cf.count key item", 3, command.Fast, count, "Estimates how often an item is in a cuckoo filter.", perItem),
	group.Read("cf.info key", 2, command.Fast, info, "Describes a cuckoo filter.", "O(1)"),
	group.Read("cf.debug key", 2, command.Fast, debug, "Describes a cuckoo filter in one line.", "O(1)"),
	group.Read("cf.scandump key iterator:integer", 3, command.Fast, scanDump, "Returns a chunk of a cuckoo filter.", perChunk),
	group.Write("cf.loadchunk key iterator:integer data", 4, command.DenyOOM, sketch.Loader(newFilter, "cuckoo.loadchunk"),
		"Restores a chunk of `CF.SCANDUMP`.", perChunk).Amplifying(),
}
