package sets

import (
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/scanpage"
	"github.com/redoubtdb/redoubt/fsm/store"
)

var setCommands = []engine.Command{
	group.Write("sadd key member...", -3, "1.0.0", command.DenyOOM|command.Fast, command.Insert, sadd,
		"Adds members to a set.", "O(N) for N members").WithPropagation(engine.Verbatim),
	group.Write("srem key member...", -3, "1.0.0", command.Fast, command.Delete, srem,
		"Removes members of a set.", "O(N) for N members").WithPropagation(engine.Verbatim),
	group.Read("smembers key", 2, "1.0.0", 0, command.Access, smembers,
		"Returns all members of a set.", "O(N) for N members of the set", engine.TipsUnordered...),
	group.Read("sismember key member", 3, "1.0.0", command.Fast, 0, sismember,
		"Checks whether a set has a member.", "O(1)"),
	group.Read("smismember key member...", -3, "6.2.0", command.Fast, command.Access, smismember,
		"Checks which of several members a set has.", "O(N) for N members"),
	group.Read("scard key", 2, "1.0.0", command.Fast, 0, scard,
		"Returns the number of members of a set.", "O(1)"),
	{Spec: command.Spec{
		Syntax: "smove source destination member",
		Arity:  4, Flags: command.Write | command.Fast, Group: "set", Since: "1.0.0",
		Keys:    []command.KeySpec{engine.KeyAt(1, command.RW|command.Access|command.Delete), engine.KeyAt(2, command.RW|command.Insert)},
		Summary: "Moves a member from one set to another.", Complexity: "O(1)",
	}, Run: smove, NoOp: cmdutil.NoOpWithoutSource, Propagate: engine.Verbatim, Amplifies: true},
	group.Read("sscan key cursor [MATCH pattern] [COUNT count]", -3, "2.8.0", 0, command.Access, sscan,
		"Iterates over the members of a set, page by page.", "O(1) a call, O(N) for all N members of the set", engine.TipsVaries...).
		WithCost(cmdutil.ScanCost),
}

func sadd(tx *engine.Tx, c *command.Call, r command.Reply) {
	it, s, ok := engine.Find[*store.Set](tx, c.Args[1], r)
	if !ok {
		return
	}
	members := c.Args[2:]
	first := s.IndexOf(members, false)
	if first < 0 {
		r.Int(0)
		return
	}
	s = engine.Writable(tx, s, store.NewSet)
	tx.Patch(c.Args[1]).EveryMember(members[first:], 1)
	added := int64(0)
	for _, m := range members[first:] {
		added += engine.BoolInt(s.Add(store.UnsafeString(m)))
	}
	tx.Store(c.Args[1], it, s)
	tx.Event(command.EventSet, "sadd", c.Args[1])
	r.Int(added)
}

func srem(tx *engine.Tx, c *command.Call, r command.Reply) {
	it, s, ok := engine.Find[*store.Set](tx, c.Args[1], r)
	if !ok {
		return
	}
	members := c.Args[2:]
	first := s.IndexOf(members, true)
	if first < 0 {
		r.Int(0)
		return
	}
	s = engine.Writable(tx, s, store.NewSet)
	tx.Patch(c.Args[1]).EveryMember(members[first:], 1)
	removed := int64(0)
	for _, m := range members[first:] {
		removed += engine.BoolInt(s.Remove(store.UnsafeString(m)))
	}
	tx.StoreAfterRemove(c.Args[1], it, s, command.EventSet, "srem")
	r.Int(removed)
}

func smembers(tx *engine.Tx, c *command.Call, r command.Reply) {
	s, ok := engine.FindOr[*store.Set](tx, c.Args[1], r, func() { r.Set(0) })
	if !ok || !tx.AffordAll(s) {
		return
	}
	r.Set(s.Size())
	for member := range s.Elements() {
		r.BulkString(member)
	}
}

func sismember(tx *engine.Tx, c *command.Call, r command.Reply) {
	if _, s, ok := engine.Find[*store.Set](tx, c.Args[1], r); ok {
		r.Int(engine.BoolInt(s.Has(store.UnsafeString(c.Args[2]))))
	}
}

func smismember(tx *engine.Tx, c *command.Call, r command.Reply) {
	_, s, ok := engine.Find[*store.Set](tx, c.Args[1], r)
	if !ok {
		return
	}
	r.Array(len(c.Args) - 2)
	for _, m := range c.Args[2:] {
		r.Int(engine.BoolInt(s.Has(store.UnsafeString(m))))
	}
}

func scard(tx *engine.Tx, c *command.Call, r command.Reply) {
	if s, ok := engine.FindOr[*store.Set](tx, c.Args[1], r, func() { r.Int(0) }); ok {
		r.Int(int64(s.Size()))
	}
}

func smove(tx *engine.Tx, c *command.Call, r command.Reply) {
	from, to, member := c.Args[1], c.Args[2], store.UnsafeString(c.Args[3])
	it, s, ok := engine.Find[*store.Set](tx, from, r)
	if !ok {
		return
	}
	if s == nil {
		r.Int(0) // the type of the destination is not checked
		return
	}
	s = retained(it)
	toIt, dst, ok := engine.Find[*store.Set](tx, to, r)
	if !ok {
		return
	}
	if it == toIt || !s.Has(member) {
		r.Int(engine.BoolInt(s.Has(member)))
		return
	}
	if dst == nil && !cmdutil.ReserveName(tx, to, r) {
		return
	}
	s = engine.Writable(tx, s, store.NewSet)
	s.Remove(member)
	tx.Patch(from).Member(member)
	tx.StoreAfterRemove(from, it, s, command.EventSet, "srem")
	if !dst.Has(member) {
		dst = engine.Writable(tx, dst, store.NewSet)
		dst.Add(member)
		tx.Patch(to).Member(member)
		tx.Store(to, toIt, dst)
		tx.Event(command.EventSet, "sadd", to)
	}
	r.Int(1)
}

func sscan(tx *engine.Tx, c *command.Call, r command.Reply) {
	s, o, ok := cmdutil.BeginScan[*store.Set](tx, c, "", r)
	if !ok {
		return
	}
	var found []string
	collect := func(member string) {
		if o.Matches(member) {
			found = append(found, member)
		}
	}
	for _, n := range s.Ints { // An intset is a single page, and has no Members.
		collect(strconv.FormatInt(n, 10))
	}
	page := scanpage.New(tx.State.Level, o.Cursor, o.PageSize())
	next := s.Members.ScanPage(page, func(member string, _ struct{}) { collect(member) })
	cmdutil.ReplyScan(next, found, r)
}

// retained returns the set of an item. Unlike the result of engine.Find, it stays valid when another is looked up.
func retained(it *store.Item) *store.Set { return it.Value().Obj.(*store.Set) }
