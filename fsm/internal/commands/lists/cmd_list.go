package lists

import (
	"math"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/quicklist"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/receipt"
)

var listCommands = []engine.Command{
	group.Write("lpush key element...",
		-3, "1.0.0", command.DenyOOM|command.Fast, command.Insert, push(quicklist.Front),
		"Prepends elements to a list.", "O(N) for N elements").WithPropagation(engine.Verbatim),
	group.Write("rpush key element...", -3, "1.0.0", command.DenyOOM|command.Fast, command.Insert, push(quicklist.Back),
		"Appends elements to a list.", "O(N) for N elements").WithPropagation(engine.Verbatim),
	group.Write("lpushx key element...",
		-3, "2.2.0", command.DenyOOM|command.Fast, command.Insert, pushx(quicklist.Front),
		"Prepends elements to a list that exists.", "O(N) for N elements").WithPropagation(engine.Verbatim),
	group.Write("rpushx key element...",
		-3, "2.2.0", command.DenyOOM|command.Fast, command.Insert, pushx(quicklist.Back),
		"Appends elements to a list that exists.", "O(N) for N elements").WithPropagation(engine.Verbatim),
	group.Write("lpop key [count]@6.2.0",
		-2, "1.0.0", command.Fast, command.Access|command.Delete, pop(quicklist.Front),
		"Removes and returns elements at the left end of a list.", "O(N) for N elements").
		WithNoOp(cmdutil.NoOpWithoutSource).
		WithPropagation(engine.Verbatim),
	group.Write("rpop key [count]@6.2.0", -2, "1.0.0", command.Fast, command.Access|command.Delete, pop(quicklist.Back),
		"Removes and returns elements at the right end of a list.", "O(N) for N elements").
		WithNoOp(cmdutil.NoOpWithoutSource).
		WithPropagation(engine.Verbatim),
	group.Read("llen key", 2, "1.0.0", command.Fast, 0, llen,
		"Returns the number of elements of a list.", "O(1)"),
	group.Read("lindex key index", 3, "1.0.0", 0, command.Access, lindex,
		"Returns an element of a list by its index.", "O(1) at the ends, O(N) for an element N away from the nearer one"),
	group.Read("lrange key start:integer stop:integer", 4, "1.0.0", 0, command.Access, lrange,
		"Returns a range of elements of a list.", "O(S+N) for N elements that begin S away from the nearer end"),
	group.Write("lset key index element", 4, "1.0.0", command.DenyOOM, command.Update, lset,
		"Replaces an element of a list by its index.", "O(1) at the ends, O(N) for an element N away from the nearer one").
		WithPropagation(engine.Verbatim),
	group.Write("ltrim key start:integer stop:integer", 4, "1.0.0", 0, command.Delete, ltrim,
		"Removes the elements of a list that are outside a range.", "O(N) for N elements that are removed").
		WithPropagation(engine.Verbatim),
	group.Write("lrem key count element", 4, "1.0.0", 0, command.Delete, lrem,
		"Removes elements of a list by their value.", "O(N) for a list of N elements").
		WithCostMax(cmdutil.PerElement(2)).WithPropagation(engine.Verbatim),
	group.Write("linsert key where(BEFORE | AFTER) pivot element", 5, "2.2.0", command.DenyOOM, command.Insert, linsert,
		"Inserts an element before or after another element in a list.", "O(N) for N elements up to the other one").
		WithCostMax(cmdutil.PerElement(2)).WithPropagation(engine.Verbatim),
}

// These are the keyspace event names for each end of a list.
var (
	popSources = [...]receipt.Source{quicklist.Front: receipt.ListFront, quicklist.Back: receipt.ListBack}
	pushEvents = [...]string{quicklist.Front: "lpush", quicklist.Back: "rpush"}
	popEvents  = [...]string{quicklist.Front: "lpop", quicklist.Back: "rpop"}
)

func push(e quicklist.End) engine.Executor {
	return func(tx *engine.Tx, c *command.Call, r command.Reply) {
		if it, l, ok := engine.Find[*store.List](tx, c.Args[1], r); ok {
			r.Int(int64(pushList(tx, c.Args[1], it, l, e, c.Args[2:]...)))
		}
	}
}

func pushx(e quicklist.End) engine.Executor {
	return func(tx *engine.Tx, c *command.Call, r command.Reply) {
		it, l, ok := engine.Find[*store.List](tx, c.Args[1], r)
		switch {
		case !ok:
		case l == nil:
			r.Int(0)
		default:
			r.Int(int64(pushList(tx, c.Args[1], it, l, e, c.Args[2:]...)))
		}
	}
}

// pushList pushes the elements in order and returns the new length. it and l are the result of engine.Find for key.
func pushList(tx *engine.Tx, key []byte, it *store.Item, l *store.List, e quicklist.End, elems ...[]byte) int {
	l = engine.Writable(tx, l, store.NewList)
	reportPush(tx.Patch(key), l, e, elems...)
	for _, elem := range elems {
		l.Elems.Push(e, elem)
	}
	tx.Store(key, it, l)
	tx.Event(command.EventList, pushEvents[e], key)
	return l.Size()
}

func pop(e quicklist.End) engine.Executor {
	return func(tx *engine.Tx, c *command.Call, r command.Reply) {
		if len(c.Args) > 3 {
			r.Error(command.ErrWrongArgs(c.Spec))
			return
		}
		if len(c.Args) == 3 {
			popMany(tx, c, e, r)
			return
		}
		it, l, ok := engine.Find[*store.List](tx, c.Args[1], r)
		switch {
		case !ok:
		case l == nil:
			r.Null()
		default:
			popList(tx, c.Args[1], it, l, e, 1, r)
		}
	}
}

// popMany implements LPOP and RPOP with a count.
func popMany(tx *engine.Tx, c *command.Call, e quicklist.End, r command.Reply) {
	count, ok := cmdutil.CountArg(c.Args[2], 0, cmdutil.ErrNegativeCount, r)
	if !ok {
		return
	}
	it, l, ok := engine.Find[*store.List](tx, c.Args[1], r)
	switch {
	case !ok:
	case l == nil:
		r.NullArray()
	case count == 0:
		r.Array(0)
	default:
		n := int(min(count, int64(l.Size())))
		r.Array(n)
		popList(tx, c.Args[1], it, l, e, n, r)
	}
}

// popList pops n elements, which must exist, and replies with each. it and l are the result of engine.Find for key.
func popList(tx *engine.Tx, key []byte, it *store.Item, l *store.List, e quicklist.End, n int, r command.Reply) {
	l = engine.Writable(tx, l, store.NewList)
	reportPop(tx.Patch(key), l, e, n)
	taken := tx.BeginPop(key, popSources[e], n)
	for range n {
		elem := l.Elems.Pop(e)
		r.Bulk(elem)
		taken.Add(elem)
	}
	tx.EndPop(taken)
	tx.StoreAfterRemove(key, it, l, command.EventList, popEvents[e])
}

func llen(tx *engine.Tx, c *command.Call, r command.Reply) {
	if l, ok := engine.FindOr[*store.List](tx, c.Args[1], r, func() { r.Int(0) }); ok {
		r.Int(int64(l.Size()))
	}
}

func lindex(tx *engine.Tx, c *command.Call, r command.Reply) {
	l, ok := engine.FindOr[*store.List](tx, c.Args[1], r, r.Null)
	if !ok {
		return
	}
	i, ok := engine.IntArg(c.Args[2], r)
	if !ok {
		return
	}
	at, ok := l.Index(i)
	if !ok {
		r.Null()
		return
	}
	if elem := l.Elems.At(at); tx.AffordBytes(len(elem)) {
		r.Bulk(elem)
	}
}

func lrange(tx *engine.Tx, c *command.Call, r command.Reply) {
	first, last, ok := cmdutil.IntPair(c.Args[2], c.Args[3], r)
	if !ok {
		return
	}
	l, ok := engine.FindOr[*store.List](tx, c.Args[1], r, func() { r.Array(0) })
	if !ok {
		return
	}
	from, to := l.Bounds(first, last)
	if !tx.AffordElements(l, to-from, engine.ElementSteps/2) {
		return
	}
	r.Array(to - from)
	if from == to {
		return
	}
	for i, elem := range l.Elems.From(from) {
		r.Bulk(elem)
		if i+1 == to {
			return
		}
	}
}

func lset(tx *engine.Tx, c *command.Call, r command.Reply) {
	it, l, ok := engine.Find[*store.List](tx, c.Args[1], r)
	if !ok {
		return
	}
	if l == nil {
		r.Error(command.ErrNoSuchKey)
		return
	}
	i, ok := engine.IntArg(c.Args[2], r)
	if !ok {
		return
	}
	at, ok := l.Index(i)
	if !ok {
		r.Error(command.ErrOutOfRange)
		return
	}
	l = engine.Writable(tx, l, store.NewList)
	p := tx.Patch(c.Args[1])
	p.Remove(at, 1)
	p.Insert(at, c.Args[3])
	l.Elems.Set(at, c.Args[3])
	tx.Store(c.Args[1], it, l)
	tx.Event(command.EventList, "lset", c.Args[1])
	r.Simple("OK")
}

// ltrim counts as a modification even if it removes nothing, as in Redis.
func ltrim(tx *engine.Tx, c *command.Call, r command.Reply) {
	first, last, ok := cmdutil.IntPair(c.Args[2], c.Args[3], r)
	if !ok {
		return
	}
	it, l, ok := engine.Find[*store.List](tx, c.Args[1], r)
	if !ok {
		return
	}
	if l != nil {
		l = engine.Writable(tx, l, store.NewList)
		from, to := l.Bounds(first, last)
		p := tx.Patch(c.Args[1])
		p.Remove(to, l.Size()-to)
		p.Remove(0, from)
		l.Elems.Drop(quicklist.Back, l.Size()-to)
		l.Elems.Drop(quicklist.Front, from)
		tx.StoreAfterRemove(c.Args[1], it, l, command.EventList, "ltrim")
	}
	r.Simple("OK")
}

func lrem(tx *engine.Tx, c *command.Call, r command.Reply) {
	count, ok := engine.IntArg(c.Args[2], r)
	if !ok {
		return
	}
	it, l, ok := engine.Find[*store.List](tx, c.Args[1], r)
	if !ok {
		return
	}
	if l == nil {
		r.Int(0)
		return
	}
	e := quicklist.Front
	if count < 0 {
		e, count = quicklist.Back, -count
	}
	if count <= 0 { // zero, or MinInt64, which cannot be negated
		count = math.MaxInt64
	}
	found := int64(0)
	for range matches(tx, l, e, c.Args[3], 0) {
		if found++; found == count {
			break
		}
	}
	if found > 0 {
		l = engine.Writable(tx, l, store.NewList)
		reportRemoval(tx.Patch(c.Args[1]), l, e, found, c.Args[3])
		l.Elems.Remove(e, int(found), c.Args[3])
		tx.StoreAfterRemove(c.Args[1], it, l, command.EventList, "lrem")
	}
	r.Int(found)
}

func linsert(tx *engine.Tx, c *command.Call, r command.Reply) {
	after := 0
	switch {
	case engine.IsOption(c.Args[2], "after"):
		after = 1
	case !engine.IsOption(c.Args[2], "before"):
		r.Error(command.ErrSyntax)
		return
	}
	it, l, ok := engine.Find[*store.List](tx, c.Args[1], r)
	if !ok {
		return
	}
	if l == nil {
		r.Int(0)
		return
	}
	at := -1
	for at = range matches(tx, l, quicklist.Front, c.Args[3], 0) {
		break
	}
	if at < 0 {
		r.Int(-1)
		return
	}
	l = engine.Writable(tx, l, store.NewList)
	tx.Patch(c.Args[1]).Insert(at+after, c.Args[4])
	l.Elems.Insert(at+after, c.Args[4])
	tx.Store(c.Args[1], it, l)
	tx.Event(command.EventList, "linsert", c.Args[1])
	r.Int(int64(l.Size()))
}
