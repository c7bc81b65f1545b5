package zsets

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/zset"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/receipt"
)

func zpopmin(tx *engine.Tx, c *command.Call, r command.Reply) { zpop(tx, c, false, r) }
func zpopmax(tx *engine.Tx, c *command.Call, r command.Reply) { zpop(tx, c, true, r) }

// zpop implements ZPOPMIN and ZPOPMAX. Without a count, the reply is a flat array even in RESP3.
func zpop(tx *engine.Tx, c *command.Call, highest bool, r command.Reply) {
	if len(c.Args) > 3 {
		r.Error(command.ErrSyntax)
		return
	}
	count, counted := int64(1), len(c.Args) == 3
	if counted {
		var ok bool
		if count, ok = cmdutil.CountArg(c.Args[2], 0, cmdutil.ErrNegativeCount, r); !ok {
			return
		}
	}
	it, z, ok := engine.Find[*store.ZSet](tx, c.Args[1], r)
	if !ok {
		return
	}
	var popped []zset.Entry
	if z != nil && count > 0 {
		popped = popEnd(tx, c.Args[1], it, z, count, highest)
	}
	if counted || len(popped) == 0 {
		replyEntries(popped, counted, r)
		return
	}
	r.Array(2)
	r.BulkString(popped[0].Member)
	r.Double(popped[0].Score)
}

// popEnd pops up to count members, at least one, and returns them in pop order. it and z are the result of engine.Find
// for key.
func popEnd(tx *engine.Tx, key []byte, it *store.Item, z *store.ZSet, count int64, highest bool) []zset.Entry {
	n := int(min(count, int64(z.Size())))
	from, event := 0, "zpopmin"
	if highest {
		from, event = z.Size()-n, "zpopmax"
	}
	popped := z.Range(from, from+n)
	if highest {
		slices.Reverse(popped)
	}
	if taken := tx.BeginPop(key, receipt.SortedSet, n); taken != nil {
		for _, e := range popped {
			taken.Add(store.UnsafeBytes(e.Member))
			taken.AddScore(e.Score)
		}
		tx.EndPop(taken)
	}
	removeRanks(tx, key, it, z, from, from+n, event)
	return popped
}

func zmpop(tx *engine.Tx, c *command.Call, r command.Reply) {
	p, ok := cmdutil.ParseMultiPop(c.Args[1:], "min", "max", r)
	if ok && !zpopFirst(tx, p.Keys, p.Back, p.Count, r) {
		r.NullArray()
	}
}

// zpopFirst pops from the first existing sorted set and replies with its key and the members, or with an error. If none
// of the keys exist, it returns false without replying.
func zpopFirst(tx *engine.Tx, keys [][]byte, highest bool, count int64, r command.Reply) bool {
	for _, key := range keys {
		it, z, ok := engine.Find[*store.ZSet](tx, key, r)
		if !ok {
			return true
		}
		if z != nil {
			replyPopped(key, popEnd(tx, key, it, z, count, highest), r)
			return true
		}
	}
	return false
}

// replyPopped writes the reply of ZMPOP, which nests the member-score pairs even in RESP2.
func replyPopped(key []byte, popped []zset.Entry, r command.Reply) {
	r.Array(2)
	r.Bulk(key)
	r.Array(len(popped))
	for _, e := range popped {
		r.Array(2)
		r.BulkString(e.Member)
		r.Double(e.Score)
	}
}
