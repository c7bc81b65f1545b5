package lists

import (
	"bytes"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/quicklist"
	"github.com/redoubtdb/redoubt/fsm/store"
)

var listMoveCommands = []engine.Command{
	{Spec: command.Spec{
		Syntax: "lmove source destination wherefrom(LEFT | RIGHT) whereto(LEFT | RIGHT)",
		Arity:  5, Flags: command.Write | command.DenyOOM, Group: "list", Since: "6.2.0",
		Keys:    listMoveKeys,
		Summary: "Moves an element from an end of a list to an end of another list, or of the same, and returns it.", Complexity: "O(1)",
	}, Run: lmove, NoOp: cmdutil.NoOpWithoutSource, Propagate: engine.Verbatim},
	engine.Deprecated(engine.Command{Spec: command.Spec{
		Syntax: "rpoplpush source destination",
		Arity:  3, Flags: command.Write | command.DenyOOM, Group: "list", Since: "1.2.0",
		Keys:    listMoveKeys,
		Summary: "Moves the element at the right end of a list to the left end of another list, or of the same, and returns it.", Complexity: "O(1)",
	}, Run: rpoplpush, NoOp: cmdutil.NoOpWithoutSource, Propagate: engine.Verbatim}, "6.2.0", "`LMOVE` with `RIGHT` and `LEFT`"),
	{Spec: command.Spec{
		Syntax: "lmpop numkeys key... where(LEFT | RIGHT) [COUNT count]",
		Arity:  -4, Flags: command.Write | command.MovableKeys, Group: "list", Since: "7.0.0",
		Keys:    cmdutil.CountedKeys(1, command.RW|command.Access|command.Delete),
		Summary: "Removes and returns elements at an end of the first list of several that exists.", Complexity: "O(N+M) for N keys and M elements",
	}, Run: lmpop, NoOp: cmdutil.NoOpWithoutSources("left", "right"), Propagate: engine.Verbatim},
}

var listMoveKeys = []command.KeySpec{
	engine.KeyAt(1, command.RW|command.Access|command.Delete), engine.KeyAt(2, command.RW|command.Insert),
}

// endArg parses LEFT or RIGHT.
func endArg(arg []byte, r command.Reply) (e quicklist.End, ok bool) {
	switch {
	case engine.IsOption(arg, "left"):
		return quicklist.Front, true
	case engine.IsOption(arg, "right"):
		return quicklist.Back, true
	}
	r.Error(command.ErrSyntax)
	return 0, false
}

func lmove(tx *engine.Tx, c *command.Call, r command.Reply) {
	if m, ok := parseMove(c.Args, nil, r); ok && !moveElement(tx, m.src, m.from, m.dst, m.to, r) {
		r.Null()
	}
}

func rpoplpush(tx *engine.Tx, c *command.Call, r command.Reply) {
	if !moveElement(tx, c.Args[1], quicklist.Back, c.Args[2], quicklist.Front, r) {
		r.Null()
	}
}

// moveElement moves an element from src to dst, which may be the same list, and replies with it or with an error. If
// src is missing, it returns false without replying.
func moveElement(tx *engine.Tx, src []byte, from quicklist.End, dst []byte, to quicklist.End, r command.Reply) bool {
	it, l, ok := engine.Find[*store.List](tx, src, r)
	if !ok || l == nil {
		return !ok
	}
	if bytes.Equal(src, dst) {
		rotateList(tx, src, it, l, from, to, r)
		return true
	}
	l = retained(it)
	dstItem, dstList, ok := engine.Find[*store.List](tx, dst, r)
	if !ok {
		return true
	}
	l = engine.Writable(tx, l, store.NewList)
	reportPop(tx.Patch(src), l, from, 1)
	elem := l.Elems.Pop(from)
	pushList(tx, dst, dstItem, dstList, to, elem)
	r.Bulk(elem)
	tx.StoreAfterRemove(src, it, l, command.EventList, popEvents[from])
	return true
}

// retained returns the list of an item. Unlike the result of engine.Find, it stays valid when another is looked up.
func retained(it *store.Item) *store.List { return it.Value().Obj.(*store.List) }

// rotateList moves an element between the ends of one list.
func rotateList(tx *engine.Tx, key []byte, it *store.Item, l *store.List, from, to quicklist.End, r command.Reply) {
	l = engine.Writable(tx, l, store.NewList)
	reportPop(tx.Patch(key), l, from, 1)
	elem := bytes.Clone(l.Elems.Pop(from))
	reportPush(tx.Patch(key), l, to, elem)
	l.Elems.Push(to, elem)
	tx.Store(key, it, l)
	tx.Event(command.EventList, pushEvents[to], key)
	tx.Event(command.EventList, popEvents[from], key)
	r.Bulk(elem)
}

func lmpop(tx *engine.Tx, c *command.Call, r command.Reply) {
	p, ok := cmdutil.ParseMultiPop(c.Args[1:], "left", "right", r)
	if ok && !popFirst(tx, p.Keys, p.Back, p.Count, r) {
		r.NullArray()
	}
}

// popFirst pops up to count elements from the first existing list and replies with its key and the elements, or with an
// error. If none of the keys exist, it returns false without replying.
func popFirst(tx *engine.Tx, keys [][]byte, back bool, count int64, r command.Reply) bool {
	e := quicklist.Front
	if back {
		e = quicklist.Back
	}
	for _, key := range keys {
		it, l, ok := engine.Find[*store.List](tx, key, r)
		if !ok {
			return true
		}
		if l == nil {
			continue
		}
		n := int(min(count, int64(l.Size())))
		r.Array(2)
		r.Bulk(key)
		r.Array(n)
		popList(tx, key, it, l, e, n, r)
		return true
	}
	return false
}
