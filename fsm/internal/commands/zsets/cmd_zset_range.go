package zsets

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/internal/feed/patch"
	"github.com/redoubtdb/redoubt/fsm/store"
)

var zsetRangeCommands = []engine.Command{
	group.Read("zrange key start stop sortby[BYSCORE | BYLEX]@6.2.0 [REV]@6.2.0 [LIMIT offset count]@6.2.0 "+
		"[WITHSCORES]",
		-4, "1.2.0", 0, command.Access, rangeForm{generic: true}.reply,
		"Returns the members of a sorted set in a rank, score or lexicographical range.", complexityRange),
	{Spec: command.Spec{
		Syntax: "zrangestore dst src min max sortby[BYSCORE | BYLEX] [REV] [LIMIT offset count]",
		Arity:  -5, Flags: command.Write | command.DenyOOM, Group: "sorted-set", Since: "6.2.0",
		Keys:    []command.KeySpec{engine.KeyAt(1, command.OW|command.Update), engine.KeyAt(2, command.RO|command.Access)},
		Summary: "Stores the members of a sorted set in a rank, score or lexicographical range.", Complexity: complexityRange,
	}, Run: zrangestore, CostAfter: storedCost, Amplifies: true},
	engine.Deprecated(group.Read("zrevrange key start:integer stop:integer [WITHSCORES]",
		-4, "1.2.0", 0, command.Access, rangeForm{reverse: true}.reply,
		"Returns the members of a sorted set in a range of ranks, counted from the end.", complexityRange), "6.2.0", "`ZRANGE` with `REV`"),
	engine.Deprecated(group.Read("zrangebyscore key min:double max:double [WITHSCORES]@2.0.0 [LIMIT offset count]",
		-4, "1.0.5", 0, command.Access, rangeForm{by: byScore}.reply,
		"Returns the members of a sorted set in a range of scores.", complexityRange), "6.2.0", "`ZRANGE` with `BYSCORE`"),
	engine.Deprecated(group.Read("zrevrangebyscore key max:double min:double [WITHSCORES] [LIMIT offset count]",
		-4, "2.2.0", 0, command.Access, rangeForm{by: byScore, reverse: true}.reply,
		"Returns the members of a sorted set in a range of scores, in reverse order.", complexityRange),
		"6.2.0", "`ZRANGE` with `REV` and `BYSCORE`"),
	engine.Deprecated(group.Read("zrangebylex key min max [LIMIT offset count]",
		-4, "2.8.9", 0, command.Access, rangeForm{by: byLex}.reply,
		"Returns the members of a sorted set in a lexicographical range.", complexityRange), "6.2.0", "`ZRANGE` with `BYLEX`"),
	engine.Deprecated(group.Read("zrevrangebylex key max min [LIMIT offset count]",
		-4, "2.8.9", 0, command.Access, rangeForm{by: byLex, reverse: true}.reply,
		"Returns the members of a sorted set in a lexicographical range, in reverse order.", complexityRange),
		"6.2.0", "`ZRANGE` with `REV` and `BYLEX`"),
	group.Read("zcount key min:double max:double", 4, "2.0.0", command.Fast, command.Access, byScore.count,
		"Counts the members of a sorted set in a range of scores.", complexityRank),
	group.Read("zlexcount key min max", 4, "2.8.9", command.Fast, command.Access, byLex.count,
		"Counts the members of a sorted set in a lexicographical range.", complexityRank),
	group.Write("zremrangebyrank key start:integer stop:integer", 4, "2.0.0", 0, command.Delete, byRank.remove,
		"Removes the members of a sorted set in a range of ranks.", complexityRange).WithPropagation(engine.Verbatim),
	group.Write("zremrangebyscore key min:double max:double", 4, "1.2.0", 0, command.Delete, byScore.remove,
		"Removes the members of a sorted set in a range of scores.", complexityRange).WithPropagation(engine.Verbatim),
	group.Write("zremrangebylex key min max", 4, "2.8.9", 0, command.Delete, byLex.remove,
		"Removes the members of a sorted set in a lexicographical range.", complexityRange).
		WithPropagation(engine.Verbatim),
}

const (
	complexityRank  = "O(log(N)^2) for N members"
	complexityRange = "O(log(N)^2 + M) for N members, M of which are in the range"
)

// rangeQuery holds the arguments of a command in the ZRANGE family.
type rangeQuery struct {
	span
	reverse    bool
	withScores bool
	window     window
}

// rangeForm holds the options that the name of a command in the ZRANGE family implies.
type rangeForm struct {
	by      spanKind
	reverse bool
	generic bool // BYSCORE, BYLEX and REV are accepted
	store   bool
}

// reply implements the ZRANGE family, except ZRANGESTORE.
func (f rangeForm) reply(tx *engine.Tx, c *command.Call, r command.Reply) {
	q, ok := parseRange(c.Args[2:], f, r)
	if !ok {
		return
	}
	z, ok := engine.FindOr[*store.ZSet](tx, c.Args[1], r, func() { r.Array(0) })
	if !ok {
		return
	}
	if from, to := q.resolve(z); tx.AffordElements(z, to-from, engine.ElementSteps) {
		replyZSetRange(z, from, to, q.reverse, q.withScores, r)
	}
}

func zrangestore(tx *engine.Tx, c *command.Call, r command.Reply) {
	q, ok := parseRange(c.Args[3:], rangeForm{generic: true, store: true}, r)
	if !ok {
		return
	}
	_, z, ok := engine.FindSource[*store.ZSet](tx, c.Args[2], r)
	if !ok {
		return
	}
	if z == nil {
		z = store.NewZSet(tx.State.Gen)
	}
	from, to := q.resolve(z)
	const entryBytes = 24
	if !tx.Borrow(entryBytes*(to-from), r) {
		return
	}
	entries := z.Range(from, to)
	// Redis inserts the members one by one, so the destination is a listpack until the first long member.
	if len(entries) <= store.ZSetSmallMembersMax {
		for i := range entries {
			if len(entries[i].Member) > store.ZSetSmallBytesMax {
				break
			}
			entries[i].Score += 0 // a listpack stores -0 as 0
		}
	}
	storeEntries(tx, c.Args[1], entries, "zrangestore", r)
}

// parseRange parses the two ends of a range and the options that follow.
func parseRange(args [][]byte, f rangeForm, r command.Reply) (q rangeQuery, ok bool) {
	q.window = noLimit
	if !q.parseOptions(args[2:], &f, r) {
		return q, false
	}
	switch {
	case q.window.limit != -1 && f.by == byRank:
		r.Error("ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX")
		return q, false
	case q.withScores && f.by == byLex:
		r.Error("ERR syntax error, WITHSCORES not supported in combination with BYLEX")
		return q, false
	}
	least, most := args[0], args[1]
	if f.by == byRank {
		q.window = noLimit // LIMIT with a count of -1 is accepted and ignored
	} else if f.reverse {
		least, most = most, least
	}
	q.reverse = f.reverse
	q.span, ok = spanArg(f.by, least, most, r)
	return q, ok
}

func (q *rangeQuery) parseOptions(args [][]byte, f *rangeForm, r command.Reply) bool {
	kindGiven, ok := false, true
	for i := 0; i < len(args); i++ {
		switch opt := args[i]; {
		case engine.IsOption(opt, "withscores") && !f.store:
			q.withScores = true
		case engine.IsOption(opt, "limit") && i+2 < len(args):
			if q.window.offset, q.window.limit, ok = cmdutil.IntPair(args[i+1], args[i+2], r); !ok {
				return false
			}
			i += 2
		case engine.IsOption(opt, "rev") && f.generic && !f.reverse:
			f.reverse = true
		case engine.IsOption(opt, "byscore") && f.generic && !kindGiven:
			f.by, kindGiven = byScore, true
		case engine.IsOption(opt, "bylex") && f.generic && !kindGiven:
			f.by, kindGiven = byLex, true
		default:
			r.Error(command.ErrSyntax)
			return false
		}
	}
	return true
}

// resolve returns the ranks [from, to) that the query selects.
func (q *rangeQuery) resolve(z *store.ZSet) (from, to int) {
	from, to = q.ranks(&z.Members, q.reverse)
	return q.window.apply(from, to, q.reverse)
}

// replyZSetRange writes the members with ranks [from, to), in reverse if back is set.
func replyZSetRange(z *store.ZSet, from, to int, back, withScores bool, r command.Reply) {
	beginRange(to-from, withScores, r)
	left := to - from
	if left == 0 {
		return
	}
	walk := z.Members.Ascend(from)
	if back {
		walk = z.Members.Descend(to - 1)
	}
	for e := range walk {
		replyEntry(e, withScores, r)
		if left--; left == 0 {
			return
		}
	}
}

// count implements ZCOUNT and ZLEXCOUNT.
func (k spanKind) count(tx *engine.Tx, c *command.Call, r command.Reply) {
	sp, ok := spanArg(k, c.Args[2], c.Args[3], r)
	if !ok {
		return
	}
	if z, ok := engine.FindOr[*store.ZSet](tx, c.Args[1], r, func() { r.Int(0) }); ok {
		from, to := sp.ranks(&z.Members, false)
		r.Int(int64(to - from))
	}
}

// remove implements the ZREMRANGEBY commands.
func (k spanKind) remove(tx *engine.Tx, c *command.Call, r command.Reply) {
	sp, ok := spanArg(k, c.Args[2], c.Args[3], r)
	if !ok {
		return
	}
	it, z, ok := engine.Find[*store.ZSet](tx, c.Args[1], r)
	if !ok {
		return
	}
	from, to := 0, 0
	if z != nil {
		from, to = sp.ranks(&z.Members, false)
	}
	if from < to {
		removeRanks(tx, c.Args[1], it, z, from, to, c.Spec.Name)
	}
	r.Int(int64(to - from))
}

// removeRanks removes the non-empty range of ranks [from, to) and emits event. it and z are the result of engine.Find
// for key.
func removeRanks(tx *engine.Tx, key []byte, it *store.Item, z *store.ZSet, from, to int, event string) {
	if from == 0 && to == z.Size() {
		z = store.NewZSet(tx.State.Gen) // cheaper than removing every member
	} else {
		z = engine.Writable(tx, z, store.NewZSet)
		reportRanks(tx.Patch(key), z, from, to)
		z.Members.DeleteRange(from, to)
	}
	tx.StoreAfterRemove(key, it, z, command.EventZset, event)
}

// reportRanks adds the members of the ranks [from, to) to a patch.
func reportRanks(p *patch.Patch, z *store.ZSet, from, to int) {
	if p == nil {
		return
	}
	for e := range z.Members.Ascend(from) {
		if from == to || p.Lost {
			return
		}
		p.Member(e.Member)
		from++
	}
}

// storedCost charges for the members that ZRANGESTORE has stored.
func storedCost(tx *engine.Tx, c *command.Call) int {
	const memberSteps = 25
	return memberSteps * cmdutil.Elements(tx, c.Args[1])
}
