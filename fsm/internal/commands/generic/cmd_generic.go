package generic

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/internal/feed"
	"github.com/redoubtdb/redoubt/fsm/internal/types/datatype"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series/labels"
	"github.com/redoubtdb/redoubt/fsm/store"
)

var genericCommands = []engine.Command{
	{Spec: command.Spec{
		Syntax: "del key...", Arity: -2, Flags: command.Write, Group: "generic", Since: "1.0.0",
		Keys: engine.ManyKeys(1, command.RM|command.Delete), Tips: engine.TipsSum,
		Summary: "Removes keys.", Complexity: "O(N) for N keys",
	}, Run: del, Propagate: engine.Verbatim},
	{Spec: command.Spec{
		Syntax: "unlink key...", Arity: -2, Flags: command.Write | command.Fast, Group: "generic", Since: "4.0.0",
		Keys: engine.ManyKeys(1, command.RM|command.Delete), Tips: engine.TipsSum,
		Summary: "Removes keys. Memory is freed in the background, as with `DEL`.", Complexity: "O(N) for N keys",
	}, Run: del, Propagate: engine.Verbatim},
	feed.Readable(engine.Command{Spec: command.Spec{
		Syntax: "exists key...", Arity: -2, Flags: command.ReadOnly | command.Fast, Group: "generic", Since: "1.0.0",
		Keys: engine.ManyKeys(1, command.RO), Tips: engine.TipsSum,
		Summary: "Counts the given keys that exist.", Complexity: "O(N) for N keys",
	}, Run: exists}),
	{Spec: command.Spec{
		Syntax: "touch key...", Arity: -2, Flags: command.ReadOnly | command.Fast, Group: "generic", Since: "3.2.1",
		Keys: engine.ManyKeys(1, command.RO), Tips: engine.TipsSum,
		Summary: "Counts the given keys that exist and updates their access time.", Complexity: "O(N) for N keys",
	}, Run: touch},
	feed.Readable(group.Read("type key", 2, "1.0.0", command.Fast, 0, typeOf,
		"Returns the type of a key's value.", "O(1)")),
	{Spec: command.Spec{
		Syntax: "rename key newkey", Arity: 3, Flags: command.Write, Group: "generic", Since: "1.0.0",
		Keys:    []command.KeySpec{engine.KeyAt(1, command.RW|command.Access|command.Delete), engine.KeyAt(2, command.OW|command.Update)},
		Summary: "Renames a key and overwrites the destination.", Complexity: "O(1)",
	}, Run: rename, CostAfter: engine.Spent, Propagate: propagateMoved, Amplifies: true},
	{Spec: command.Spec{
		Syntax: "renamenx key newkey", Arity: 3, Flags: command.Write | command.Fast, Group: "generic", Since: "1.0.0",
		Keys:    []command.KeySpec{engine.KeyAt(1, command.RW|command.Access|command.Delete), engine.KeyAt(2, command.OW|command.Insert)},
		Summary: "Renames a key if the destination does not exist.", Complexity: "O(1)",
	}, Run: renamenx, CostAfter: engine.Spent, Propagate: propagateMoved, Amplifies: true},
	{Spec: command.Spec{
		Syntax: "copy source destination [DB destination-db] [REPLACE]",
		Arity:  -3, Flags: command.Write | command.DenyOOM, Group: "generic", Since: "6.2.0",
		Keys:    []command.KeySpec{engine.KeyAt(1, command.RO|command.Access), engine.KeyAt(2, command.OW|command.Update)},
		Summary: "Copies a key's value to another key.", Complexity: "O(N) for a collection of N elements, O(1) for a short string",
	}, Run: copyKey, CostAfter: engine.Spent, Propagate: propagateMoved, Amplifies: true},
	{Spec: command.Spec{
		Syntax: "move key db", Arity: 3, Flags: command.Write | command.Fast, Group: "generic", Since: "1.0.0",
		Keys:    engine.OneKey(command.RW | command.Access | command.Update),
		Summary: "Moves a key to another database.", Complexity: "O(1)",
	}, Run: move, CostAfter: engine.Spent, Propagate: propagateMoved},
}

func del(tx *engine.Tx, c *command.Call, r command.Reply) {
	n := int64(0)
	for _, key := range c.Args[1:] {
		if it := tx.Peek(key); it != nil {
			tx.DeleteAndNotify(key, it)
			n++
		} else {
			tx.ForgetPops(tx.HashOf(key))
		}
	}
	r.Int(n)
}

func exists(tx *engine.Tx, c *command.Call, r command.Reply) { r.Int(countKeys(c, tx.Peek)) }

// touch records the access even for a client with CLIENT NO-TOUCH.
func touch(tx *engine.Tx, c *command.Call, r command.Reply) {
	noTouch := tx.NoTouch
	tx.NoTouch = false
	r.Int(countKeys(c, tx.Lookup))
	tx.NoTouch = noTouch
}

func countKeys(c *command.Call, find func(key []byte) *store.Item) (n int64) {
	for _, key := range c.Args[1:] {
		if find(key) != nil {
			n++
		}
	}
	return n
}

func typeOf(tx *engine.Tx, c *command.Call, r command.Reply) {
	it := tx.Peek(c.Args[1])
	if it == nil {
		r.Simple("none")
		return
	}
	r.Simple(it.Kind().String())
}

func rename(tx *engine.Tx, c *command.Call, r command.Reply) {
	it := tx.Lookup(c.Args[1])
	if it == nil {
		r.Error(command.ErrNoSuchKey)
		return
	}
	if !reserveRename(tx, it, c.Args[2], r) {
		return
	}
	if it.Key() != string(c.Args[2]) {
		renameKey(tx, c.Args[1], it, c.Args[2])
	}
	r.Simple("OK")
}

func renamenx(tx *engine.Tx, c *command.Call, r command.Reply) {
	it := tx.Lookup(c.Args[1])
	switch {
	case it == nil:
		r.Error(command.ErrNoSuchKey)
	case tx.Lookup(c.Args[2]) != nil: // includes renaming a key to itself
		r.Int(0)
	case reserveRename(tx, it, c.Args[2], r):
		renameKey(tx, c.Args[1], it, c.Args[2])
		r.Int(1)
	}
}

// reserveRename asks the budget for the new name, which linked values hold too.
func reserveRename(tx *engine.Tx, it *store.Item, name []byte, r command.Reply) bool {
	if l, ok := datatype.LinkedOf(it); ok && !tx.Reserve(len(l.LinkedKeys())*(len(name)-len(it.Key())), r) {
		return false
	}
	return cmdutil.ReserveName(tx, name, r)
}

// spendOnLabels charges a script for indexing the labels of a value under another key.
func spendOnLabels(tx *engine.Tx, it *store.Item) {
	if b := it.Big(); b != nil {
		if v, ok := b.Obj.(labels.Labeled); ok {
			tx.Spend(v.Labels().IndexSteps())
		}
	}
}

// unlinkedValue returns the value of an item as DUMP and COPY take it.
func unlinkedValue(it *store.Item) store.Value {
	if l, ok := datatype.LinkedOf(it); ok {
		return store.Value{Obj: l.Unlinked()}
	}
	return it.Value()
}

// renameKey detaches the item, because under a long name the value is no longer packed, and keeps pointing into it.
func renameKey(tx *engine.Tx, key []byte, it *store.Item, name []byte) {
	if l, ok := datatype.LinkedOf(it); ok {
		l.Renaming(tx, key, name)
	}
	spendOnLabels(tx, it)
	tx.Delete(it)
	overwrite := tx.Overwriting(name, it.Kind())
	tx.Replace(name, it.Detached().Value(), it.ExpireAt())
	tx.Event(command.EventGeneric, "rename_from", key)
	tx.Event(command.EventGeneric, "rename_to", name)
	overwrite.Notify(tx, name)
}

func move(tx *engine.Tx, c *command.Call, r command.Reply) {
	db, ok := tx.DBArg(c.Args[2], r)
	if !ok {
		return
	}
	if db == tx.DB {
		r.Error(command.ErrSameObject)
		return
	}
	it := tx.Lookup(c.Args[1])
	if it == nil || existsIn(tx, db, c.Args[1]) {
		r.Int(0)
		return
	}
	spendOnLabels(tx, it)
	tx.Delete(it)
	tx.InDB(db, func() { tx.Replace(c.Args[1], it.Value(), it.ExpireAt()) })
	tx.Event(command.EventGeneric, "move_from", c.Args[1])
	tx.InDB(db, func() { tx.Event(command.EventGeneric, "move_to", c.Args[1]) })
	r.Int(1)
}

func existsIn(tx *engine.Tx, db int, key []byte) (found bool) {
	tx.InDB(db, func() { found = tx.Peek(key) != nil })
	return found
}

func copyKey(tx *engine.Tx, c *command.Call, r command.Reply) {
	db, replace := tx.DB, false
	for i := 3; i < len(c.Args); i++ {
		switch opt := c.Args[i]; {
		case engine.IsOption(opt, "replace"):
			replace = true
		case engine.IsOption(opt, "db") && i+1 < len(c.Args):
			var ok bool
			if db, ok = tx.DBArg(c.Args[i+1], r); !ok {
				return
			}
			i++
		default:
			r.Error(command.ErrSyntax)
			return
		}
	}
	if db == tx.DB && string(c.Args[1]) == string(c.Args[2]) {
		r.Error(command.ErrSameObject)
		return
	}
	it := engine.LookupSource(tx, c.Args[1])
	if it == nil || (!replace && existsIn(tx, db, c.Args[2])) {
		r.Int(0)
		return
	}
	if !tx.ReserveLazily(int(it.CountedSize()), r) { // The copy shares memory only until one of the two is changed.
		return
	}
	spendOnLabels(tx, it)
	tx.InDB(db, func() {
		overwrite := tx.Overwriting(c.Args[2], it.Kind())
		tx.Replace(c.Args[2], unlinkedValue(it.Detached()).Share(tx.State.Gen), it.ExpireAt())
		tx.Event(command.EventGeneric, "copy_to", c.Args[2])
		overwrite.Notify(tx, c.Args[2])
	})
	r.Int(1)
}

// propagateMoved is the rule for RENAME, COPY and MOVE. A hash with field deadlines is sent by value, because it may
// hold expired fields that the replica must not keep under the new name.
func propagateMoved(tx *engine.Tx, c *command.Call) {
	for _, p := range tx.State.Propagation.Modified {
		if it := tx.State.At(p); it != nil && it.IndexedFieldDeadline() != 0 {
			tx.State.PropagateModified()
			return
		}
	}
	engine.Verbatim(tx, c)
}
