package zsets

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/scanpage"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/zset"
	"github.com/redoubtdb/redoubt/fsm/store"
)

var zsetCommands = []engine.Command{
	group.Write("zadd key condition[NX | XX]@3.0.2 comparison[GT | LT]@6.2.0 change[CH]@3.0.2 increment[INCR]@3.0.2 "+
		"(score member)...",
		-4, "1.2.0", command.DenyOOM|command.Fast, command.Update, zadd,
		"Sets the scores of members of a sorted set.", "O(log(N)) a member, for N members of the set").
		WithPropagation(engine.Verbatim),
	group.Write("zincrby key increment:integer member",
		4, "1.2.0", command.DenyOOM|command.Fast, command.Access|command.Update, zincrby,
		"Adds to the score of a member of a sorted set.", "O(log(N)) for N members").WithPropagation(engine.Verbatim),
	group.Write("zrem key member...", -3, "1.2.0", command.Fast, command.Delete, zrem,
		"Removes members of a sorted set.", "O(log(N)) a member, for N members of the set").
		WithPropagation(engine.Verbatim),
	group.Write("zpopmin key [count]", -2, "5.0.0", command.Fast, command.Access|command.Delete, zpopmin,
		"Removes the members of a sorted set that have the lowest scores, and returns them.", complexityPop).
		WithNoOp(cmdutil.NoOpWithoutSource).
		WithPropagation(engine.Verbatim),
	group.Write("zpopmax key [count]", -2, "5.0.0", command.Fast, command.Access|command.Delete, zpopmax,
		"Removes the members of a sorted set that have the highest scores, and returns them.", complexityPop).
		WithNoOp(cmdutil.NoOpWithoutSource).
		WithPropagation(engine.Verbatim),
	{Spec: command.Spec{
		Syntax: "zmpop numkeys key... where(MIN | MAX) [COUNT count]",
		Arity:  -4, Flags: command.Write | command.MovableKeys, Group: "sorted-set", Since: "7.0.0",
		Keys:    cmdutil.CountedKeys(1, command.RW|command.Access|command.Delete),
		Summary: "Removes members from an end of the first sorted set that has any, and returns them.", Complexity: complexityPop,
	}, Run: zmpop, NoOp: cmdutil.NoOpWithoutSources("min", "max"), Propagate: engine.Verbatim},
	group.Read("zcard key", 2, "1.2.0", command.Fast, 0, zcard,
		"Returns the number of members of a sorted set.", "O(1)"),
	group.Read("zscore key member", 3, "1.2.0", command.Fast, command.Access, zscore,
		"Returns the score of a member of a sorted set.", "O(log(N)) for N members"),
	group.Read("zmscore key member...", -3, "6.2.0", command.Fast, command.Access, zmscore,
		"Returns the scores of members of a sorted set.", "O(log(N)) a member, for N members of the set"),
	group.Read("zrank key member [WITHSCORE]@7.2.0", -3, "2.0.0", command.Fast, command.Access, zrank,
		"Returns the rank of a member of a sorted set.", complexityRank),
	group.Read("zrevrank key member [WITHSCORE]@7.2.0", -3, "2.0.0", command.Fast, command.Access, zrevrank,
		"Returns the rank of a member of a sorted set, counted from the end.", complexityRank),
	group.Read("zrandmember key options[count [WITHSCORES]]", -2, "6.2.0", 0, command.Access, zrandmember,
		"Returns random members of a sorted set.", "O(M*log(N)) for M members that are returned of N", engine.TipsVaries...).
		WithCost(cmdutil.RandomCost),
	group.Read("zscan key cursor [MATCH pattern] [COUNT count] [NOSCORES]@8.1.0", -3, "2.8.0", 0, command.Access, zscan,
		"Iterates over the members of a sorted set, page by page.", "O(1) a call, O(N) for all N members of the set", engine.TipsVaries...).
		WithCost(cmdutil.ScanCost),
}

const complexityPop = "O(M*log(N)) for M members that are removed of N"

// beginRange writes the array header for n calls of replyEntry.
func beginRange(n int, withScores bool, r command.Reply) {
	if withScores {
		r.Pairs(n)
		return
	}
	r.Array(n)
}

func replyEntry(e zset.Entry, withScores bool, r command.Reply) {
	if withScores {
		r.Pair()
	}
	r.BulkString(e.Member)
	if withScores {
		r.Double(e.Score)
	}
}

func replyEntries(entries []zset.Entry, withScores bool, r command.Reply) {
	beginRange(len(entries), withScores, r)
	for _, e := range entries {
		replyEntry(e, withScores, r)
	}
}

// storeEntries overwrites key with the sorted entries, or deletes it if there are none, and replies with their number.
func storeEntries(tx *engine.Tx, key []byte, entries []zset.Entry, event string, r command.Reply) {
	bytes := 0
	for _, e := range entries {
		bytes += store.ZSetMemberSize(len(e.Member))
	}
	if !tx.Reserve(bytes, r) {
		return
	}
	if len(entries) > 0 {
		tx.Set(key, store.Value{Obj: store.NewZSetOf(tx.State.Gen, entries)}, 0)
		tx.Event(command.EventZset, event, key)
	} else if it := tx.Peek(key); it != nil {
		tx.DeleteAndNotify(key, it)
	}
	r.Int(int64(len(entries)))
}

func zrem(tx *engine.Tx, c *command.Call, r command.Reply) {
	it, z, ok := engine.Find[*store.ZSet](tx, c.Args[1], r)
	if !ok {
		return
	}
	has := func(member []byte) bool {
		_, exists := z.Score(member)
		return exists
	}
	if !slices.ContainsFunc(c.Args[2:], has) {
		r.Int(0)
		return
	}
	z = engine.Writable(tx, z, store.NewZSet)
	tx.Patch(c.Args[1]).EveryMember(c.Args[2:], 1)
	removed := 0
	for _, member := range c.Args[2:] {
		if z.Members.Delete(store.UnsafeString(member)) {
			removed++
		}
	}
	tx.StoreAfterRemove(c.Args[1], it, z, command.EventZset, "zrem")
	r.Int(int64(removed))
}

func zcard(tx *engine.Tx, c *command.Call, r command.Reply) {
	if z, ok := engine.FindOr[*store.ZSet](tx, c.Args[1], r, func() { r.Int(0) }); ok {
		r.Int(int64(z.Size()))
	}
}

func zscore(tx *engine.Tx, c *command.Call, r command.Reply) {
	if _, z, ok := engine.Find[*store.ZSet](tx, c.Args[1], r); ok {
		replyScore(z, c.Args[2], r)
	}
}

func zmscore(tx *engine.Tx, c *command.Call, r command.Reply) {
	_, z, ok := engine.Find[*store.ZSet](tx, c.Args[1], r)
	if !ok {
		return
	}
	r.Array(len(c.Args) - 2)
	for _, member := range c.Args[2:] {
		replyScore(z, member, r)
	}
}

func replyScore(z *store.ZSet, member []byte, r command.Reply) {
	if score, exists := z.Score(member); exists {
		r.Double(score)
		return
	}
	r.Null()
}

func zrank(tx *engine.Tx, c *command.Call, r command.Reply)    { replyRank(tx, c, false, r) }
func zrevrank(tx *engine.Tx, c *command.Call, r command.Reply) { replyRank(tx, c, true, r) }

func replyRank(tx *engine.Tx, c *command.Call, back bool, r command.Reply) {
	withScore, null := len(c.Args) == 4, r.Null
	switch {
	case len(c.Args) > 4:
		r.Error(command.ErrWrongArgs(c.Spec))
		return
	case withScore && !engine.IsOption(c.Args[3], "withscore"):
		r.Error(command.ErrSyntax)
		return
	case withScore:
		null = r.NullArray
	}
	z, ok := engine.FindOr[*store.ZSet](tx, c.Args[1], r, null)
	if !ok {
		return
	}
	rank, exists := z.Members.Rank(store.UnsafeString(c.Args[2]))
	if !exists {
		null()
		return
	}
	score := z.Members.At(rank).Score
	if back {
		rank = z.Size() - 1 - rank
	}
	if !withScore {
		r.Int(int64(rank))
		return
	}
	r.Array(2)
	r.Int(int64(rank))
	r.Double(score)
}

func zrandmember(tx *engine.Tx, c *command.Call, r command.Reply) {
	if len(c.Args) == 2 {
		if z, ok := engine.FindOr[*store.ZSet](tx, c.Args[1], r, r.Null); ok {
			r.BulkString(z.Members.At(tx.RandN(z.Size())).Member)
		}
		return
	}
	count, withScores, ok := engine.ParseRandomCount(c, "withscores", r)
	if !ok {
		return
	}
	z, ok := engine.FindOr[*store.ZSet](tx, c.Args[1], r, func() { r.Array(0) })
	if !ok || !tx.AffordRandom(z, count) {
		return
	}
	at := z.Members.ForDraws(count)
	if !engine.RepeatsFit(tx, count, z.Size(), func(rank int) int { return len(at(rank).Member) }, r) {
		return
	}
	engine.RandomElements(tx, count, z.Size(),
		func(n int) { beginRange(n, withScores, r) },
		func(rank int) { replyEntry(at(rank), withScores, r) })
}

// zscan returns scores as strings even in RESP3.
func zscan(tx *engine.Tx, c *command.Call, r command.Reply) {
	z, o, ok := cmdutil.BeginScan[*store.ZSet](tx, c, "noscores", r)
	if !ok {
		return
	}
	var found []string
	page := scanpage.New(tx.State.Level, o.Cursor, o.PageSize())
	next := z.Members.ScanPage(page, func(member string, score float64) {
		if !o.Matches(member) {
			return
		}
		found = append(found, member)
		if !o.Bare {
			found = append(found, engine.FormatScanned(score, !z.Members.Big()))
		}
	})
	cmdutil.ReplyScan(next, found, r)
}
