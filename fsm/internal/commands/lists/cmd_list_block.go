package lists

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/quicklist"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
)

var listBlockCommands = []engine.Command{
	blockingPopSpec("blpop key... timeout:double",
		quicklist.Front, "Removes and returns the element at the left end of the first list that has one, or waits for one.").
		WithPropagation(cmdutil.PropagatePop("LPOP")),
	blockingPopSpec("brpop key... timeout:double",
		quicklist.Back, "Removes and returns the element at the right end of the first list that has one, or waits for one.").
		WithPropagation(cmdutil.PropagatePop("RPOP")),
	{Spec: command.Spec{
		Syntax: "blmove source destination wherefrom(LEFT | RIGHT) whereto(LEFT | RIGHT) timeout:double",
		Arity:  6, Flags: command.Write | command.DenyOOM | command.NoScript | command.Blocking, Group: "list", Since: "6.2.0",
		Keys: listMoveKeys, Timeout: engine.TimeoutLast, Categories: []string{"blocking"},
		TimeoutPlace: effect.SecondsAt(-1),
		Summary:      "Moves an element from an end of a list to an end of another list and returns it, or waits for one.", Complexity: "O(1)",
	}, Run: blmove, Propagate: propagateNonBlocking("LMOVE")},
	engine.Deprecated(engine.Command{Spec: command.Spec{
		Syntax: "brpoplpush source destination timeout:double",
		Arity:  4, Flags: command.Write | command.DenyOOM | command.NoScript | command.Blocking, Group: "list", Since: "2.2.0",
		Keys: listMoveKeys, Timeout: engine.TimeoutLast, Categories: []string{"blocking"},
		TimeoutPlace: effect.SecondsAt(-1),
		Summary:      "Moves the element at the right end of a list to the left end of another and returns it, or waits for one.", Complexity: "O(1)",
	}, Run: brpoplpush, Propagate: propagateNonBlocking("RPOPLPUSH")}, "6.2.0", "`BLMOVE` with `RIGHT` and `LEFT`"),
	{Spec: command.Spec{
		Syntax: "blmpop timeout:double numkeys key... where(LEFT | RIGHT) [COUNT count]",
		Arity:  -5, Flags: command.Write | command.Blocking | command.MovableKeys, Group: "list", Since: "7.0.0",
		Keys:    cmdutil.CountedKeys(2, command.RW|command.Access|command.Delete),
		Timeout: engine.TimeoutFirst, Categories: []string{"blocking"},
		TimeoutPlace: effect.SecondsAt(1),
		Summary:      "Removes and returns elements at an end of the first list that has some, or waits for some.", Complexity: "O(N+M) for N keys and M elements",
	}, Run: blmpop, Propagate: cmdutil.PropagateMultiPop("LMPOP")},
}

func blockingPopSpec(syntax string, e quicklist.End, summary string) engine.Command {
	return engine.Command{Spec: command.Spec{
		Syntax: syntax, Arity: -3, Flags: command.Write | command.NoScript | command.Blocking, Group: "list", Since: "2.0.0",
		Keys:    []command.KeySpec{{Flags: command.RW | command.Access | command.Delete, Index: 1, Last: -2, Step: 1}},
		Timeout: engine.TimeoutLast, Categories: []string{"blocking"}, Summary: summary, Complexity: "O(N) for N keys",
		TimeoutPlace: effect.SecondsAt(-1),
	}, Run: blockingPop(e)}
}

func blockingPop(e quicklist.End) engine.Executor {
	return func(tx *engine.Tx, c *command.Call, r command.Reply) {
		engine.PopFirstOrWait(tx, c, store.KindList, r, func(key []byte, it *store.Item, l *store.List) {
			r.Array(2)
			r.Bulk(key)
			popList(tx, key, it, l, e, 1, r)
		})
	}
}

func blmove(tx *engine.Tx, c *command.Call, r command.Reply) {
	if m, ok := parseMove(c.Args, nil, r); ok && engine.CheckTimeout(c.Args[5], r) {
		moveOrWait(tx, c, m.from, m.to, r)
	}
}

func brpoplpush(tx *engine.Tx, c *command.Call, r command.Reply) {
	if engine.CheckTimeout(c.Args[3], r) {
		moveOrWait(tx, c, quicklist.Back, quicklist.Front, r)
	}
}

// moveOrWait moves an element from the call's first key to its second, or blocks if the source is missing.
func moveOrWait(tx *engine.Tx, c *command.Call, from, to quicklist.End, r command.Reply) {
	src := c.Args[1:2]
	if len(tx.KeysToTry(src, store.KindList)) == 1 && moveElement(tx, c.Args[1], from, c.Args[2], to, r) {
		return
	}
	tx.Wait(c, src, r, func() {
		if tx.Attempt == engine.AttemptTimeout {
			r.NullArray()
			return
		}
		r.Null() // in a transaction
	})
}

func blmpop(tx *engine.Tx, c *command.Call, r command.Reply) {
	if !engine.CheckTimeout(c.Args[1], r) {
		return
	}
	p, ok := cmdutil.ParseMultiPop(c.Args[2:], "left", "right", r)
	if ok && !popFirst(tx, tx.KeysToTry(p.Keys, store.KindList), p.Back, p.Count, r) {
		tx.Wait(c, p.Keys, r, r.NullArray)
	}
}

// propagateNonBlocking returns a rule that sends a blocking move as the named command, without its timeout.
func propagateNonBlocking(name string) engine.PropagationRule {
	return func(tx *engine.Tx, c *command.Call) {
		tx.Propagate(append([][]byte{[]byte(name)}, c.Args[1:len(c.Args)-1]...)...)
	}
}
