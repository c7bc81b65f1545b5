package lists

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/quicklist"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

var listMoveManyCommands = []engine.Command{
	{Spec: command.Spec{
		Syntax: "lmovem source destination wherefrom(LEFT | RIGHT) whereto(LEFT | RIGHT) " +
			"how-many[selector(COUNT count | EXACTLY exactly:integer) ordering(OBO | BULK)]",
		Arity: -5, Flags: command.Write | command.DenyOOM, Group: "list", Since: "8.10.0",
		Keys:    listMoveKeys,
		Summary: "Moves elements from an end of a list to an end of another list and returns them.", Complexity: "O(N) for N elements",
	}, Run: lmovem, NoOp: cmdutil.NoOpWithoutSource, Propagate: engine.AlreadyPropagated, Amplifies: true},
	{Spec: command.Spec{
		Syntax: "blmovem source destination wherefrom(LEFT | RIGHT) whereto(LEFT | RIGHT) " +
			"timeout:double how-many[selector(COUNT count | EXACTLY exactly:integer) ordering(OBO | BULK)]",
		Arity: -6, Flags: command.Write | command.DenyOOM | command.Blocking, Group: "list", Since: "8.10.0",
		Keys: listMoveKeys, Categories: []string{"blocking"},
		Timeout:      func(args [][]byte) (int64, bool) { return engine.TimeoutOf(args[5]) },
		TimeoutPlace: effect.SecondsAt(5),
		Summary:      "Moves elements from a list to another list and returns them, or waits for them.", Complexity: "O(N) for N elements",
	}, Run: blmovem, Propagate: engine.AlreadyPropagated, Amplifies: true},
}

// listMove holds the arguments of LMOVE, LMOVEM and their blocking variants.
type listMove struct {
	src, dst []byte
	from, to quicklist.End
	count    int64
	exactly  bool // nothing is moved unless there are count elements
	bulk     bool // the elements keep their order; otherwise they are pushed as they were popped
}

// parseMove parses the keys and ends in args, and then the options of LMOVEM, if any.
func parseMove(args, options [][]byte, r command.Reply) (m listMove, ok bool) {
	m = listMove{src: args[1], dst: args[2], count: 1}
	if m.from, ok = endArg(args[3], r); !ok {
		return m, false
	}
	if m.to, ok = endArg(args[4], r); !ok || len(options) == 0 {
		return m, ok
	}
	how, order := options[0], options[len(options)-1]
	m.exactly, m.bulk = engine.IsOption(how, "exactly"), engine.IsOption(order, "bulk")
	if len(options) != 3 || !m.exactly && !engine.IsOption(how, "count") || !m.bulk && !engine.IsOption(order, "obo") {
		r.Error(command.ErrSyntax)
		return m, false
	}
	m.count, ok = cmdutil.CountArg(options[1], 1, cmdutil.ErrCount, r)
	return m, ok
}

func lmovem(tx *engine.Tx, c *command.Call, r command.Reply) {
	if m, ok := parseMove(c.Args, c.Args[5:], r); ok && !m.run(tx, r) {
		r.NullArray()
	}
}

func blmovem(tx *engine.Tx, c *command.Call, r command.Reply) {
	m, ok := parseMove(c.Args, c.Args[6:], r)
	if !ok || !engine.CheckTimeout(c.Args[5], r) {
		return
	}
	if src := c.Args[1:2]; len(tx.KeysToTry(src, store.KindList)) == 0 || !m.run(tx, r) {
		tx.Wait(c, src, r, r.NullArray)
	}
}

// run moves the elements and replies with them in destination order, or with an error. If the source has too few, it
// returns false without replying.
func (m *listMove) run(tx *engine.Tx, r command.Reply) bool {
	it, l, ok := engine.Find[*store.List](tx, m.src, r)
	if !ok || l == nil || m.exactly && int64(l.Size()) < m.count {
		return !ok
	}
	l = retained(it)
	dstItem, dstList, ok := engine.Find[*store.List](tx, m.dst, r)
	if !ok {
		return true
	}
	const elementBytes = 48 // a slice and a small allocation
	n := int(min(m.count, int64(l.Size())))
	each := elementBytes
	if tx.HasLevel(release.LevelMemory) { // The copies last until the reply is written.
		each += store.Bytes(l) / l.Size()
	}
	if n > 1 && !tx.Borrow(each*n, r) {
		return true
	}
	l = engine.Writable(tx, l, store.NewList)
	reportPop(tx.Patch(m.src), l, m.from, n)
	elems := make([][]byte, n)
	for i := range elems {
		elems[i] = bytes.Clone(l.Elems.Pop(m.from))
	}
	if m.bulk && m.from == m.to {
		slices.Reverse(elems)
	}
	m.propagate(tx, elems, it.ExpireAt())
	if bytes.Equal(m.src, m.dst) {
		pushList(tx, m.src, it, l, m.to, elems...)
		tx.Event(command.EventList, popEvents[m.from], m.src)
	} else {
		pushList(tx, m.dst, dstItem, dstList, m.to, elems...)
		tx.StoreAfterRemove(m.src, it, l, command.EventList, popEvents[m.from])
	}
	if m.to == quicklist.Front {
		slices.Reverse(elems)
	}
	r.Array(len(elems))
	for _, elem := range elems {
		r.Bulk(elem)
	}
	return true
}

// propagate sends the move to Redis replicas as a pop and a push, whose command names equal their event names. A list
// that is moved onto itself may be empty in between, so its TTL is set again.
func (m *listMove) propagate(tx *engine.Tx, elems [][]byte, deadline int64) {
	if tx.State.Propagation.Listen == nil {
		return
	}
	tx.Propagate([]byte(popEvents[m.from]), m.src, strconv.AppendInt(nil, int64(len(elems)), 10))
	tx.Propagate(append([][]byte{[]byte(pushEvents[m.to]), m.dst}, elems...)...)
	if deadline != 0 && bytes.Equal(m.src, m.dst) {
		tx.Propagate([]byte("PEXPIREAT"), m.src, strconv.AppendInt(nil, deadline, 10))
	}
}
