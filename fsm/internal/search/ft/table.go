// Package ft has the commands of search (ADR 53).
//
// Those that change definitions are writes like any other. Those that read an index answer from what only this node
// has, so a script that is logged may not call them, and in a logged transaction they run only where the client is.
package ft

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/search/cmdargs"
	"github.com/redoubtdb/redoubt/fsm/internal/types/datatype"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
)

// Type describes the commands to the state machine.
var Type = &datatype.Type{
	Commands: commands, Containers: containers,
	Module: command.ModuleInfo{Name: command.SearchModule, Version: 80800},
}

// run is the body of a command. It reports an error by a panic with a cmdargs.Error, before it has written any reply.
type run func(tx *engine.Tx, c *command.Call, r command.Reply)

func executor(f run) engine.Executor {
	return func(tx *engine.Tx, c *command.Call, r command.Reply) {
		if err := try(func() { f(tx, c, r) }); err != nil {
			r.Error(err.Error())
		}
	}
}

func try(f func()) (err error) {
	defer cmdargs.Catch(&err)
	f()
	return nil
}

func describe(syntax string, arity int, flags command.Flags, f run, summary, complexity string) engine.Command {
	return engine.Command{Spec: command.Spec{
		Syntax: syntax, Arity: arity, Flags: flags, Group: "search", Since: "2.0.0",
		Summary: summary, Complexity: complexity,
	}, Run: executor(f)}
}

func read(syntax string, arity int, f run, summary, complexity string) engine.Command {
	return describe(syntax, arity, command.ReadOnly, f, summary, complexity)
}

func write(syntax string, arity int, flags command.Flags, f run, summary string) engine.Command {
	c := describe(syntax, arity, command.Write|flags, f, summary, "O(N) for N bytes of definitions")
	c.Propagate, c.CostAfter = engine.AlreadyPropagated, engine.Spent
	return c
}

// addsWords describes a write that takes much more memory for each word than its argument has.
func addsWords(syntax string, arity int, f run, summary string) engine.Command {
	c := write(syntax, arity, command.DenyOOM, f, summary)
	c.Amplifies = true
	return c
}

func dangerous(c engine.Command) engine.Command {
	c.Categories, c.Complexity = []string{"dangerous"}, "O(1), or O(N) for N keys in the database with DD"
	return c
}

// spending marks a read whose cost for a script is what it passes to Spend.
func spending(c engine.Command) engine.Command {
	c.CostAfter = engine.Spent
	return c
}

// everywhere marks a command that covers all shards.
func everywhere(c engine.Command) engine.Command {
	c.AllShards = true
	return c
}

const (
	createSyntax   = " index [option...] SCHEMA field..."
	alterSyntax    = " index SCHEMA ADD field..."
	synonymsSyntax = " index group [SKIPINITIALSCAN] word..."
	wordsSyntax    = " dictionary word..."
	perWord        = "O(N) for N words"
	perTerm        = "O(N) for N terms in the query"
	perCandidate   = "O(N) for the N documents that meet the narrowest condition"
)

// The writes with an underscore concern one shard, and do nothing where the others would fail because their work is
// done. Redis sends most of them to its replicas.
var commands = []engine.Command{
	everywhere(write("ft.create"+createSyntax, -3, command.DenyOOM, create, "Defines an index.")),
	everywhere(write("ft.alter"+alterSyntax, -5, command.DenyOOM, alter, "Adds fields to an index.")),
	everywhere(dangerous(write("ft.dropindex index [DD]", -2, 0, dropIndex, "Removes an index; DD its keys too."))),
	everywhere(write("ft.aliasadd alias index", 3, command.DenyOOM, addAlias, "Gives an index another name.")),
	everywhere(write("ft.aliasupdate alias index", 3, command.DenyOOM, updateAlias, "Adds an alias, or moves it.")),
	everywhere(write("ft.aliasdel alias", 2, 0, deleteAlias, "Removes an alias.")),
	everywhere(addsWords("ft.synupdate"+synonymsSyntax, -4, updateSynonyms, "Adds words to a group of synonyms.")),
	everywhere(addsWords("ft.dictadd"+wordsSyntax, -3, addToDictionary, "Adds words to a dictionary.")),
	everywhere(write("ft.dictdel"+wordsSyntax, -3, 0, deleteFromDictionary, "Removes words from a dictionary.")),
	write("ft._createifnx"+createSyntax, -3, command.DenyOOM, unlessDone(create), "Defines an index unless it exists."),
	write("ft._alterifnx"+alterSyntax, -5, command.DenyOOM, unlessDone(alter), "Adds fields unless one exists."),
	dangerous(write("ft._dropindexifx index [DD]", -2, 0, unlessDone(dropIndex), "Removes an index if it exists.")),
	write("ft._aliasaddifnx alias index", 3, command.DenyOOM, unlessDone(addAlias), "Adds an alias unless it exists."),
	write("ft._aliasdelifx alias", 2, 0, unlessDone(deleteAlias), "Removes an alias if it exists."),
	addsWords("ft._synupdate"+synonymsSyntax, -4, updateSynonyms, "Adds synonyms on one shard."),
	addsWords("ft._dictadd"+wordsSyntax, -3, addToDictionary, "Adds words to a dictionary on one shard."),
	write("ft._dictdel"+wordsSyntax, -3, 0, deleteFromDictionary, "Removes words from a dictionary on one shard."),

	spending(read("ft.syndump index", 2, dumpSynonyms, "Returns each synonym with its groups.", perWord)),
	spending(read("ft.dictdump dictionary", 2, dumpDictionary, "Returns the words of a dictionary.", perWord)),
	read("ft.explain index query [option...]", -3, explain, "Shows how a query is understood.", perTerm),
	read("ft.explaincli index query [option...]", -3, explainLines, "Shows that as a list of lines.", perTerm),
	everywhere(read("ft.tagvals index field", 3, tagValues, "Returns the values of a TAG field.", "O(N) for N values")),
	everywhere(read("ft.spellcheck index query [option...]", -3, spellCheck,
		"Proposes corrections for the unknown words of a query.", "O(N) for N words in the index, for each unknown word")),
	read("ft._list", 1, list, "Returns the names of the indexes.", "O(N) for N indexes"),
	read("ft.aliaslist index", 2, listAliases, "Returns the aliases of an index.", "O(N) for N aliases"),
	read("ft._dump", 1, dump, "Returns the commands that define all indexes.", "O(N) for N bytes of definitions"),
	everywhere(read("ft.info index", 2, info, "Describes an index.", "O(N) for N fields")),
	everywhere(read("ft.search index query [option...]", -3, search, "Finds documents.", perCandidate)),
	everywhere(read("ft.aggregate index query [step...]", -3, aggregate,
		"Finds documents, and groups, sorts and transforms their values.", perCandidate)),
	everywhere(read("ft.hybrid index SEARCH query VSIM field vector [option...]", -7, hybrid,
		"Ranks documents by their words and their vectors together.", perCandidate)),
}

var containers = []engine.Container{{
	Spec: command.Spec{
		Syntax: "ft.cursor", Arity: -2, Group: "search", Since: "2.0.0",
		Summary: "Continues or ends an aggregation.", Complexity: "Depends on subcommand.",
	},
	Subs: []engine.Command{
		onCursor(read("ft.cursor|read index cursor:integer [COUNT count:integer]", -4, readCursor,
			"Returns the next rows of an aggregation.", "O(N) for N rows")),
		onCursor(read("ft.cursor|del index cursor:integer", 4, deleteCursor, "Closes a cursor.", "O(1)")),
	},
}}

// onCursor marks a command that moves a node's cursor. If the proxy sent it again, a page would be skipped.
func onCursor(c engine.Command) engine.Command {
	c.Effect = effect.Operation
	return c
}
