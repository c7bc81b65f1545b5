package ft

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/search/catalog"
	"github.com/redoubtdb/redoubt/fsm/internal/search/cmdargs"
	"github.com/redoubtdb/redoubt/fsm/internal/search/live"
	"github.com/redoubtdb/redoubt/fsm/internal/search/schema"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// unlessDone turns the error that a command's work is done already into success.
func unlessDone(f run) run {
	return func(tx *engine.Tx, c *command.Call, r command.Reply) {
		switch err := try(func() { f(tx, c, r) }); {
		case err != nil && command.IndexChangeIsDone(c.Args[0], err.Error()):
			r.Simple("OK")
		case err != nil:
			panic(err)
		}
	}
}

// copyArgs copies arguments that become a part of a definition.
func copyArgs(args [][]byte) []string {
	out, size := make([]string, len(args)), 0
	for i, arg := range args {
		if size += len(arg) + 1; size > schema.DefinitionBytesMax {
			panic(cmdargs.Errorf("ERR the definition of an index is limited to %d bytes", schema.DefinitionBytesMax))
		}
		out[i] = string(arg)
	}
	return out
}

func newName(arg []byte) string {
	if len(arg) > catalog.NameBytesMax {
		panic(cmdargs.Errorf("ERR the name of an index is limited to %d bytes", catalog.NameBytesMax))
	}
	return string(arg)
}

// The costs for a script, in steps of the Lua interpreter.
const (
	definitionSteps = 50 // for an argument of a definition, or an entry of the catalog
	keySteps        = 5
	documentSteps   = 200
)

func parse(tx *engine.Tx, args []string) *schema.Definition {
	tx.Spend(definitionSteps * len(args))
	s, err := live.ParseSchemaAt(args, tx.State.Level)
	if err != nil {
		panic(err)
	}
	return s
}

const errNoPermission = cmdargs.Error("NOPERM User does not have the required permissions to query the index")

// authorize requires what Redis does: that the user may read every key that the index could have.
func authorize(tx *engine.Tx, prefixes []string, use command.KeyFlags) {
	remote := tx.Searches != nil && tx.Searches.MayRead != nil
	for _, prefix := range prefixes {
		if tx.Caller != nil && !tx.Caller.AllowsPrefix(prefix, use) || remote && !tx.Searches.MayRead(prefix) {
			panic(errNoPermission)
		}
	}
}

// coversAllSlots reports whether the node has all keys of the cluster.
func coversAllSlots(tx *engine.Tx) bool {
	return tx.State.Slots == nil || tx.State.Slots.Owned.Len() == slots.Count
}

func errOneShard(c *command.Call) cmdargs.Error {
	return cmdargs.Errorf("ERR %s covers all shards, so it cannot be part of a transaction or a script",
		unicode15.ToUpper(c.Spec.Name))
}

// beginChange refuses a change that would reach only one of several shards.
func beginChange(tx *engine.Tx, c *command.Call) {
	alone := tx.Attempt == engine.AttemptFirst && !tx.Scripted
	if c.Spec.AllShards && !alone && tx.State.Slots != nil {
		panic(errOneShard(c))
	}
	tx.Spend(definitionSteps * (len(tx.State.Indexes.Definitions()) + len(tx.State.Indexes.Aliases())))
}

// changeable returns the index that a command names, if its user may change it.
func changeable(tx *engine.Tx, d *catalog.Definition) (*catalog.Definition, *schema.Definition) {
	if d == nil {
		panic(cmdargs.Error(command.ErrUnknownIndex))
	}
	s, err := live.ParseSchema(d.Args)
	if err != nil { // Even one from a forged backup must be removable.
		s = &schema.Definition{Prefixes: []string{""}}
	}
	tx.Spend(definitionSteps * len(d.Args))
	authorize(tx, s.Prefixes, command.Access)
	return d, s
}

// commit replaces the catalog, and tells Redis replicas by a command that cannot fail there.
func commit(tx *engine.Tx, next *catalog.Catalog, r command.Reply, name string, args [][]byte) {
	if !next.Fits() {
		panic(cmdargs.Errorf("ERR a cluster is limited to %d indexes, %d aliases and %d bytes of definitions",
			catalog.IndexesMax, catalog.AliasesMax, catalog.BytesMax))
	}
	tx.State.Indexes = next
	tx.PropagateToModule(append([][]byte{[]byte(name)}, args...))
	r.Simple("OK")
}

func create(tx *engine.Tx, c *command.Call, r command.Reply) {
	beginChange(tx, c)
	d := &catalog.Definition{Name: newName(c.Args[1]), Args: copyArgs(c.Args[2:])}
	if tx.DB != 0 {
		panic(cmdargs.Error("Cannot create index on db != 0"))
	}
	if tx.State.Indexes.Find(d.Name) != nil {
		panic(cmdargs.Error(command.ErrIndexExists))
	}
	s := parse(tx, d.Args)
	authorize(tx, s.Prefixes, command.Access)
	if s.SkipInitialScan {
		d.Since = tx.State.Seq
	}
	commit(tx, tx.State.Indexes.With(d), r, "FT._CREATEIFNX", c.Args[1:])
}

func alter(tx *engine.Tx, c *command.Call, r command.Reply) {
	beginChange(tx, c)
	old, before := changeable(tx, tx.State.Indexes.Find(string(c.Args[1])))
	args := cmdargs.Reader(copyArgs(c.Args[2:]))
	switch {
	case args.Take("SKIPINITIALSCAN"):
		panic(cmdargs.Unsupported("SKIPINITIALSCAN in FT.ALTER"))
	case !args.Take("SCHEMA") || !args.Take("ADD"):
		panic(cmdargs.Error("Unknown action passed to ALTER SCHEMA"))
	}
	d := &catalog.Definition{Name: old.Name, Args: slices.Concat(old.Args, args), Since: old.Since}
	after := parse(tx, d.Args)
	// A first word such as SORTABLE would be taken for an option of the field before it.
	if len(after.Fields) <= len(before.Fields) || after.Fields[len(before.Fields)].Path.Text != args[0] {
		panic(cmdargs.Errorf("ERR `%.100s` cannot be the name of an added field", args[0]))
	}
	commit(tx, tx.State.Indexes.With(d), r, "FT._ALTERIFNX", c.Args[1:])
}

func dropIndex(tx *engine.Tx, c *command.Call, r command.Reply) {
	beginChange(tx, c)
	withKeys := len(c.Args) == 3 && engine.IsOption(c.Args[2], "dd")
	if len(c.Args) > 2 && !withKeys {
		panic(cmdargs.Errorf("Unknown argument `%.100s`", c.Args[len(c.Args)-1]))
	}
	d, s := changeable(tx, tx.State.Indexes.Find(string(c.Args[1])))
	if withKeys && len(s.Fields) > 0 {
		authorize(tx, s.Prefixes, command.Access|command.Delete)
		if st := tx.State.Slots; st != nil && (st.Fenced || st.Import != nil || len(st.Releases) > 0) {
			panic(cmdargs.Error("ERR slots are moving, and DD would miss their keys; repeat it when the move has ended"))
		}
		tx.InDB(0, func() { deleteDocuments(tx, d, s) })
	}
	commit(tx, tx.State.Indexes.Without(d.Name), r, "FT._DROPINDEXIFX", [][]byte{[]byte(d.Name)})
}

// askFeeds fails if a change feed would refuse a DEL of some keys.
func askFeeds(tx *engine.Tx, doomed []*store.Item) {
	if tx.State.Feeds == nil || !tx.HasLevel(release.LevelFeedSpare) {
		return
	}
	del := command.Call{Spec: engine.Table.Get("del"), Args: [][]byte{[]byte("del")}, DB: tx.DB}
	for _, it := range doomed {
		del.Args = append(del.Args, store.UnsafeBytes(it.Key()))
	}
	if text := tx.FeedRefusal(&del); text != "" {
		panic(cmdargs.Error(text))
	}
}

// deleteDocuments deletes what the complete index would have. It asks the keys and not the index, which some nodes may
// still be building.
func deleteDocuments(tx *engine.Tx, d *catalog.Definition, s *schema.Definition) {
	if !tx.HasLevel(release.LevelSearchFilters) { // All nodes must delete what the index has on the older ones.
		if former, err := live.ParseSchemaAt(d.Args, tx.State.Level); err == nil {
			s = former
		}
	}
	reader := live.Reader{Now: tx.Now}
	if tx.HasLevel(release.LevelMemory) {
		reader.OnNeed = borrower(tx)
	}
	var record schema.Record
	var doomed []*store.Item
	for it := range tx.Keyspace.Each {
		doc := reader.Open(d, s, it)
		if doc != nil && tx.Present(it) && !tx.Keyspace.Hides(it.Key()) && s.Extract(&record, it.Key(), doc) == nil {
			doomed = append(doomed, it)
		}
		if tx.Refused() { // Extract has taken the panic for a fault of the document.
			panic(cmdargs.Error(command.ErrOOM))
		}
	}
	tx.Spend(keySteps*tx.Keyspace.Keys + documentSteps*len(doomed))
	askFeeds(tx, doomed)
	for _, it := range doomed {
		key := []byte(it.Key())
		tx.DeleteAndNotify(key, it)
		tx.Propagate([]byte("DEL"), key)
	}
}

// borrower returns a function that borrows the most working memory that it is told of.
func borrower(tx *engine.Tx) func(bytes int) {
	const step = 64 << 10
	borrowed := 0
	return func(bytes int) {
		if bytes < borrowed+step {
			return
		}
		if !tx.Borrow(bytes-borrowed, command.Discard) {
			panic(cmdargs.Error(command.ErrOOM))
		}
		borrowed = bytes
	}
}

func addAlias(tx *engine.Tx, c *command.Call, r command.Reply) {
	if tx.State.Indexes.Aliased(string(c.Args[1])) != nil {
		panic(cmdargs.Error(command.ErrAliasExists))
	}
	updateAlias(tx, c, r)
}

func updateAlias(tx *engine.Tx, c *command.Call, r command.Reply) {
	beginChange(tx, c)
	all, name := tx.State.Indexes, newName(c.Args[1])
	d, _ := changeable(tx, all.Named(string(c.Args[2])))
	if all.Named(name) != nil {
		panic(cmdargs.Error("Alias conflicts with an existing index name"))
	}
	if old := all.Aliased(name); old != nil {
		changeable(tx, old)
	}
	commit(tx, all.WithAlias(catalog.Alias{Name: name, Index: d.Name}), r, "FT.ALIASUPDATE", c.Args[1:])
}

func deleteAlias(tx *engine.Tx, c *command.Call, r command.Reply) {
	beginChange(tx, c)
	name := string(c.Args[1])
	if tx.State.Indexes.Aliased(name) == nil {
		panic(cmdargs.Error(command.ErrUnknownAlias))
	}
	changeable(tx, tx.State.Indexes.Aliased(name))
	commit(tx, tx.State.Indexes.WithoutAlias(name), r, "FT._ALIASDELIFX", c.Args[1:])
}

func list(tx *engine.Tx, _ *command.Call, r command.Reply) {
	all := tx.State.Indexes.Definitions()
	r.Set(len(all))
	for _, d := range all {
		r.BulkString(d.Name)
	}
}

func listAliases(tx *engine.Tx, c *command.Call, r command.Reply) {
	d := tx.State.Indexes.Named(string(c.Args[1]))
	if d == nil { // The command is newer than the words that clients know from the others.
		panic(cmdargs.Errorf("SEARCH_INDEX_NOT_FOUND Index not found: %.100s", c.Args[1]))
	}
	changeable(tx, d)
	others := func(a catalog.Alias) bool { return a.Index != d.Name }
	aliases := slices.DeleteFunc(slices.Clone(tx.State.Indexes.Aliases()), others)
	r.Set(len(aliases))
	for _, a := range aliases {
		r.BulkString(a.Name)
	}
}

func dump(tx *engine.Tx, _ *command.Call, r command.Reply) {
	authorize(tx, []string{""}, command.Access)
	if !affordVocabulary(tx, tx.State.Indexes.VocabularyBytes()) {
		return
	}
	all := tx.State.Indexes.Commands()
	tx.Afford(definitionSteps * len(all))
	r.Array(len(all))
	for _, args := range all {
		writeStrings(r, args)
	}
}

func writeStrings(r command.Reply, all []string) {
	r.Array(len(all))
	for _, s := range all {
		r.BulkString(s)
	}
}
