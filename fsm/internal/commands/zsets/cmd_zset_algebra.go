package zsets

import (
	"cmp"
	"iter"
	"math"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/zset"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// These commands also accept plain sets, whose members have the score 1.
var zsetAlgebraCommands = []engine.Command{
	zsetAlgebra("zunion numkeys key... [WEIGHTS weight...] [AGGREGATE aggregate(SUM | MIN | MAX | COUNT@8.8.0)] "+
		"[WITHSCORES]",
		"6.2.0", zunion.reply, "Returns the union of sorted sets.", complexityMerge),
	zsetAlgebra("zinter numkeys key... [WEIGHTS weight...] [AGGREGATE aggregate(SUM | MIN | MAX | COUNT@8.8.0)] "+
		"[WITHSCORES]",
		"6.2.0", zinter.reply, "Returns the intersection of sorted sets.", complexityInter),
	zsetAlgebra("zdiff numkeys key... [WITHSCORES]",
		"6.2.0", zdiff.reply, "Returns the members of a sorted set that are in no other.", complexityDiff),
	zsetAlgebra("zintercard numkeys key... [LIMIT limit]",
		"7.0.0", zintercard, "Counts the members of the intersection of sorted sets.", complexityInter),
	zsetStore("zunionstore destination numkeys key... [WEIGHTS weight...] "+
		"[AGGREGATE aggregate(SUM | MIN | MAX | COUNT@8.8.0)]",
		"2.0.0", zunion.store, "Stores the union of sorted sets.", complexityMerge),
	zsetStore("zinterstore destination numkeys key... [WEIGHTS weight...] "+
		"[AGGREGATE aggregate(SUM | MIN | MAX | COUNT@8.8.0)]",
		"2.0.0", zinter.store, "Stores the intersection of sorted sets.", complexityInter),
	zsetStore("zdiffstore destination numkeys key...",
		"6.2.0", zdiff.store, "Stores the members of a sorted set that are in no other.", complexityDiff),
}

const (
	complexityMerge = "O(N) + O(M*log(M)) for N members of all sets together, M of which differ"
	complexityInter = "O(N*K) + O(M*log(M)) for N members of the smallest of K sets, M of which are in all"
	complexityDiff  = "O(N*K) + O(M*log(M)) for N members of the first of K sets, M of which are left"
)

var zsetOperationCost = cmdutil.PerElement(25)

func zsetAlgebra(syntax, since string, run engine.Executor, summary, complexity string) engine.Command {
	return engine.Command{Spec: command.Spec{
		Syntax: syntax, Arity: -3, Flags: command.ReadOnly | command.MovableKeys, Group: "sorted-set", Since: since,
		Keys: cmdutil.CountedKeys(1, command.RO|command.Access), Summary: summary, Complexity: complexity,
	}, Run: run, CostMax: zsetOperationCost}
}

func zsetStore(syntax, since string, run engine.Executor, summary, complexity string) engine.Command {
	return engine.Command{Spec: command.Spec{
		Syntax: syntax, Arity: -4, Flags: command.Write | command.DenyOOM | command.MovableKeys, Group: "sorted-set", Since: since,
		Keys:    append(engine.OneKey(command.OW|command.Update), cmdutil.CountedKeys(2, command.RO|command.Access)...),
		Summary: summary, Complexity: complexity,
	}, Run: run, CostMax: zsetOperationCost, Amplifies: true}
}

// scored is the common view of a set and a sorted set.
type scored interface {
	store.Collection
	ScoreOf(member string) (score float64, exists bool)
	Entries() iter.Seq[zset.Entry]
}

// asScored returns nil if o is neither a set nor a sorted set.
func asScored(o store.Object) scored {
	switch o := o.(type) {
	case *store.ZSet:
		return o
	case *store.Set:
		return plainScores{o}
	}
	return nil
}

// plainScores gives every member of a plain set the score 1.
type plainScores struct{ *store.Set }

func (s plainScores) ScoreOf(member string) (float64, bool) { return 1, s.Has(member) }

func (s plainScores) Entries() iter.Seq[zset.Entry] {
	return func(yield func(zset.Entry) bool) {
		for member := range s.Elements() {
			if !yield(zset.Entry{Member: member, Score: 1}) {
				return
			}
		}
	}
}

// input is a source set and its weight.
type input struct {
	scored
	weight float64
}

// weighted applies the weight to a score. The explicit conversion prevents a fused multiply-add, which would round
// differently on some processors.
func (q *mergeQuery) weighted(in *input, score float64) float64 {
	if q.count {
		return in.weight
	}
	return float64(in.weight * score)
}

// aggregates lists the AGGREGATE functions. The builtin min and max would treat NaN and -0 differently.
var aggregates = []struct {
	name string
	of   func(a, b float64) float64
}{
	{"sum", func(a, b float64) float64 { return nanToZero(a + b) }},
	{"min", func(a, b float64) float64 {
		if b < a {
			return b
		}
		return a
	}},
	{"max", func(a, b float64) float64 {
		if b > a {
			return b
		}
		return a
	}},
}

// nanToZero replaces NaN, which results from inf-inf or inf*0, with 0.
func nanToZero(score float64) float64 {
	if math.IsNaN(score) {
		return 0
	}
	return score
}

// mergeQuery holds the arguments of a union, intersection or difference.
type mergeQuery struct {
	tx         *engine.Tx
	inputs     []input
	aggregate  func(a, b float64) float64
	count      bool // AGGREGATE COUNT: a sum in which every score is 1
	withScores bool
	limit      int64 // 0 means no limit
}

// mergeOptions lists the options that a command accepts.
type mergeOptions struct{ weights, withScores, limit bool }

// mergeOperation is a union, an intersection or a difference.
type mergeOperation struct {
	// compute returns the result, unsorted. It calls grow before it adds a member, and gives up if that returns false.
	compute func(q *mergeQuery, grow func() bool) []zset.Entry
	weights bool // WEIGHTS and AGGREGATE are accepted
}

var (
	zunion = mergeOperation{compute: union, weights: true}
	zinter = mergeOperation{compute: intersection, weights: true}
	zdiff  = mergeOperation{compute: difference}
)

func (op mergeOperation) reply(tx *engine.Tx, c *command.Call, r command.Reply) {
	q, ok := parseMerge(tx, c, 1, mergeOptions{weights: op.weights, withScores: true}, r)
	if !ok {
		return
	}
	if entries, ok := op.run(tx, &q, r); ok {
		replyEntries(entries, q.withScores, r)
	}
}

func (op mergeOperation) store(tx *engine.Tx, c *command.Call, r command.Reply) {
	q, ok := parseMerge(tx, c, 2, mergeOptions{weights: op.weights}, r)
	if !ok {
		return
	}
	if entries, ok := op.run(tx, &q, r); ok && tx.Charge(insertSteps*len(entries)) {
		storeEntries(tx, c.Args[1], entries, c.Spec.Name, r)
	}
}

// resultEntryBytes is the working memory for each member of a result, in a slice and in the map of a union.
const resultEntryBytes = 88

// run returns the sorted result.
func (op mergeOperation) run(tx *engine.Tx, q *mergeQuery, r command.Reply) (entries []zset.Entry, ok bool) {
	entries = op.compute(q, func() bool { return tx.Charge(sortSteps) && tx.Borrow(resultEntryBytes, r) })
	return sorted(entries), !tx.Refused()
}

func zintercard(tx *engine.Tx, c *command.Call, r command.Reply) {
	q, ok := parseMerge(tx, c, 1, mergeOptions{limit: true}, r)
	if !ok {
		return
	}
	n := int64(0)
	for range q.intersect() {
		if n++; n == q.limit {
			break
		}
	}
	r.Int(n)
}

// parseMerge parses the arguments, starting with numkeys at index at. As in Redis, key types are checked before
// options.
func parseMerge(tx *engine.Tx, c *command.Call, at int, o mergeOptions, r command.Reply) (q mergeQuery, ok bool) {
	n, ok := engine.IntArg(c.Args[at], r)
	switch {
	case !ok:
		return q, false
	case n < 1:
		r.Error("ERR at least 1 input key is needed for '" + c.Spec.Name + "' command")
		return q, false
	case n > int64(len(c.Args)-at-1):
		r.Error(command.ErrSyntax)
		return q, false
	}
	keys, rest := c.Args[at+1:at+1+int(n)], c.Args[at+1+int(n):]
	q.tx, q.aggregate = tx, aggregates[0].of
	return q, addInputs(tx, &q, keys, r) && q.parseOptions(tx, rest, o, r)
}

// addInputs looks up the sources. A missing key counts as an empty set.
func addInputs(tx *engine.Tx, q *mergeQuery, keys [][]byte, r command.Reply) bool {
	defer tx.AsRead()()
	if !tx.Charge(lookupSteps * len(keys)) {
		return false
	}
	q.inputs = make([]input, 0, len(keys))
	for _, key := range keys {
		var s scored = &store.ZSet{}
		if it := tx.Lookup(key); it != nil {
			s = asScored(it.Value().Obj)
		}
		if s == nil {
			r.Error(command.ErrWrongType)
			return false
		}
		q.inputs = append(q.inputs, input{s, 1})
	}
	return true
}

func (q *mergeQuery) parseOptions(tx *engine.Tx, args [][]byte, o mergeOptions, r command.Reply) bool {
	for len(args) > 0 {
		opt := args[0]
		args = args[1:]
		ok := false
		switch {
		case o.weights && engine.IsOption(opt, "weights") && len(args) >= len(q.inputs):
			ok = q.parseWeights(args, r)
			args = args[len(q.inputs):]
		case o.weights && engine.IsOption(opt, "aggregate") && len(args) > 0:
			ok = q.parseAggregate(tx, args[0], r)
			args = args[1:]
		case o.withScores && engine.IsOption(opt, "withscores"):
			q.withScores, ok = true, true
		case o.limit && engine.IsOption(opt, "limit") && len(args) > 0:
			q.limit, ok = cmdutil.CountArg(args[0], 0, cmdutil.ErrNegativeLimit, r)
			args = args[1:]
		default:
			r.Error(command.ErrSyntax)
		}
		if !ok {
			return false
		}
	}
	return true
}

func (q *mergeQuery) parseWeights(args [][]byte, r command.Reply) (ok bool) {
	for i := range q.inputs {
		if q.inputs[i].weight, ok = engine.DoubleArg(args[i], "ERR weight value is not a float", r); !ok {
			return false
		}
	}
	return true
}

func (q *mergeQuery) parseAggregate(tx *engine.Tx, arg []byte, r command.Reply) bool {
	if q.count = engine.IsOption(arg, "count") && tx.HasLevel(release.LevelCommands); q.count {
		arg = []byte("sum")
	}
	for _, a := range aggregates {
		if engine.IsOption(arg, a.name) {
			q.aggregate = a.of
			return true
		}
	}
	r.Error(command.ErrSyntax)
	return false
}

// sortBySize sorts the inputs smallest first. Scores are summed in this order, which affects their rounding.
func (q *mergeQuery) sortBySize() {
	slices.SortStableFunc(q.inputs, func(a, b input) int { return cmp.Compare(a.Size(), b.Size()) })
}

// These are the steps of looking a member up in one input, of its share of a sort, and of storing it.
const lookupSteps, sortSteps, insertSteps = 15, 30, 30

// charge charges for that many lookups of a member. If it returns false, the operation ends early.
func (q *mergeQuery) charge(member string, lookups int) bool {
	return q.tx.Charge(lookups * (lookupSteps + len(member)/cmdutil.StringUnitBytes))
}

// afford announces a walk over an input, with some lookups for each member and the sorting of the result.
func (q *mergeQuery) afford(in *input, lookups int) bool {
	return q.tx.AffordElements(in.scored, in.Size(), sortSteps+lookups*lookupSteps)
}

func sorted(entries []zset.Entry) []zset.Entry {
	slices.SortFunc(entries, zset.Compare)
	return entries
}

// presizedMembersMax is the most members for which a union makes room in advance, which spares it the growing of a map.
// The budget is asked only as members are found, so that room must stay small.
const presizedMembersMax = 2048

func union(q *mergeQuery, grow func() bool) []zset.Entry {
	q.sortBySize()
	members := 0
	for _, in := range q.inputs {
		members = min(members+in.Size(), presizedMembersMax)
	}
	out := make([]zset.Entry, 0, members)
	at := make(map[string]int, members) // index of each member in out
	for _, in := range q.inputs {
		if !q.afford(&in, 1) {
			return nil
		}
		for e := range in.Entries() {
			if !q.charge(e.Member, 1) {
				return nil
			}
			score := nanToZero(q.weighted(&in, e.Score))
			if i, exists := at[e.Member]; exists {
				out[i].Score = q.aggregate(out[i].Score, score)
				continue
			}
			if !grow() {
				return nil
			}
			at[e.Member] = len(out)
			out = append(out, zset.Entry{Member: e.Member, Score: score})
		}
	}
	return out
}

func intersection(q *mergeQuery, grow func() bool) []zset.Entry {
	var out []zset.Entry
	for e := range q.intersect() {
		if !grow() {
			return nil
		}
		out = append(out, e)
	}
	return out
}

// intersect yields the intersection, unsorted.
func (q *mergeQuery) intersect() iter.Seq[zset.Entry] {
	q.sortBySize()
	first, others := &q.inputs[0], q.inputs[1:]
	return func(yield func(zset.Entry) bool) {
		if !q.afford(first, len(q.inputs)) {
			return
		}
		for e := range first.Entries() {
			if !q.charge(e.Member, len(q.inputs)) {
				return
			}
			score, exists := nanToZero(q.weighted(first, e.Score)), true
			for i := 0; i < len(others) && exists; i++ {
				var other float64
				other, exists = others[i].ScoreOf(e.Member)
				score = q.aggregate(score, q.weighted(&others[i], other))
			}
			if exists && !yield(zset.Entry{Member: e.Member, Score: score}) {
				return
			}
		}
	}
}

func difference(q *mergeQuery, grow func() bool) []zset.Entry {
	if !q.afford(&q.inputs[0], len(q.inputs)) {
		return nil
	}
	var out []zset.Entry
	for e := range q.inputs[0].Entries() {
		if !q.charge(e.Member, len(q.inputs)) {
			return nil
		}
		elsewhere := func(in input) bool {
			_, exists := in.ScoreOf(e.Member)
			return exists
		}
		if slices.ContainsFunc(q.inputs[1:], elsewhere) {
			continue
		}
		if !grow() {
			return nil
		}
		out = append(out, e)
	}
	return out
}
