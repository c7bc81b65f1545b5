package zsets

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
)

var zsetBlockCommands = []engine.Command{
	blockingZpopSpec("bzpopmin key... timeout:double",
		false, "Removes and returns the member with the lowest score of the first sorted set that has one, or waits for one.").
		WithPropagation(cmdutil.PropagatePop("ZPOPMIN")),
	blockingZpopSpec("bzpopmax key... timeout:double",
		true, "Removes and returns the member with the highest score of the first sorted set that has one, or waits for one.").
		WithPropagation(cmdutil.PropagatePop("ZPOPMAX")),
	{Spec: command.Spec{
		Syntax: "bzmpop timeout:double numkeys key... where(MIN | MAX) [COUNT count]",
		Arity:  -5, Flags: command.Write | command.Blocking | command.MovableKeys, Group: "sorted-set", Since: "7.0.0",
		Keys:    cmdutil.CountedKeys(2, command.RW|command.Access|command.Delete),
		Timeout: engine.TimeoutFirst, Categories: []string{"blocking"},
		TimeoutPlace: effect.SecondsAt(1),
		Summary:      "Removes and returns members at an end of the first sorted set that has some, or waits for some.",
		Complexity:   "O(K+M*log(N)) for K keys and M members of a set of N",
	}, Run: bzmpop, Propagate: cmdutil.PropagateMultiPop("ZMPOP")},
}

func blockingZpopSpec(syntax string, highest bool, summary string) engine.Command {
	return engine.Command{Spec: command.Spec{
		Syntax: syntax, Arity: -3, Flags: command.Write | command.NoScript | command.Blocking | command.Fast, Group: "sorted-set", Since: "5.0.0",
		Keys:    []command.KeySpec{{Flags: command.RW | command.Access | command.Delete, Index: 1, Last: -2, Step: 1}},
		Timeout: engine.TimeoutLast, Categories: []string{"blocking"}, Summary: summary, Complexity: "O(log(N)) for N members",
		TimeoutPlace: effect.SecondsAt(-1),
	}, Run: blockingZpop(highest)}
}

func blockingZpop(highest bool) engine.Executor {
	return func(tx *engine.Tx, c *command.Call, r command.Reply) {
		engine.PopFirstOrWait(tx, c, store.KindZSet, r, func(key []byte, it *store.Item, z *store.ZSet) {
			popped := popEnd(tx, key, it, z, 1, highest)
			r.Array(3)
			r.Bulk(key)
			r.BulkString(popped[0].Member)
			r.Double(popped[0].Score)
		})
	}
}

func bzmpop(tx *engine.Tx, c *command.Call, r command.Reply) {
	if !engine.CheckTimeout(c.Args[1], r) {
		return
	}
	p, ok := cmdutil.ParseMultiPop(c.Args[2:], "min", "max", r)
	if ok && !zpopFirst(tx, tx.KeysToTry(p.Keys, store.KindZSet), p.Back, p.Count, r) {
		tx.Wait(c, p.Keys, r, r.NullArray)
	}
}
