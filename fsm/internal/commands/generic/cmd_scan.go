package generic

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/scanpage"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/base/text/glob"
)

var scanCommands = []engine.Command{
	{Spec: command.Spec{
		Syntax: "keys pattern", Arity: 2, Flags: command.ReadOnly, Group: "generic", Since: "1.0.0",
		Categories: []string{"dangerous"}, Tips: []string{"request_policy:all_shards", "nondeterministic_output_order"},
		Summary: "Lists the keys that match a pattern.", Complexity: "O(N) for N keys in the database",
	}, Run: keys, Cost: keysCost},
	{Spec: command.Spec{
		Syntax: "scan cursor [MATCH pattern] [COUNT count] [TYPE type]@6.0.0",
		Arity:  -2, Flags: command.ReadOnly, Group: "generic", Since: "2.8.0",
		Tips:    []string{"nondeterministic_output", "request_policy:special"},
		Summary: "Iterates over the keys, some at a time.", Complexity: "O(1) a call, O(N) for all N keys",
	}, Run: scan, Cost: scanCost},
	clusterScanCommand,
	{Spec: command.Spec{
		Syntax: "randomkey", Arity: 1, Flags: command.ReadOnly, Group: "generic", Since: "1.0.0",
		Tips:    engine.TipsAllVaries,
		Summary: "Returns a random key.", Complexity: "O(log N) for N keys in the database",
	}, Run: randomkey, Cost: hiddenSlotsCost},
	{Spec: command.Spec{
		Syntax: "dbsize", Arity: 1, Flags: command.ReadOnly | command.Fast, Group: "server", Since: "1.0.0",
		Categories: []string{"keyspace"}, Tips: []string{"request_policy:all_shards", "response_policy:agg_sum"},
		Summary: "Counts the keys of the database.", Complexity: "O(1)",
	}, Run: dbsize},
}

// listed reports whether a key is neither hidden nor expired.
func listed(tx *engine.Tx, it *store.Item) bool {
	return !tx.Keyspace.Hides(it.Key()) && tx.Present(it)
}

func keys(tx *engine.Tx, c *command.Call, r command.Reply) {
	pattern := c.Args[1]
	all := string(pattern) == "*"
	if !tx.Afford(engine.ElementSteps * tx.Keyspace.Keys) {
		return
	}
	engine.ReplyManyNames(r, func(found func(name string)) {
		seen := 0
		tx.Keyspace.Ascend(0, func(_ uint64, it *store.Item) bool {
			if seen++; seen%engine.YieldEvery == 0 {
				tx.Yield()
			}
			if (all || glob.Match(pattern, it.Key(), false)) && listed(tx, it) {
				found(it.Key())
			}
			return true
		})
	})
}

func scan(tx *engine.Tx, c *command.Call, r command.Reply) {
	cursor, ok := cmdutil.ParseCursor(tx, c.Args[1])
	if !ok {
		r.Error(engine.ErrCursor)
		return
	}
	flag := ""
	if tx.HasLevel(release.LevelScanWithType) {
		flag = "withtype"
	}
	o, ok := engine.ParseScanOptions(c.Args[2:], true, flag, r)
	if !ok {
		return
	}
	var found []string
	withType := o.Bare
	add := func(it *store.Item) {
		if (o.Kind == "" || isKind(it, o.Kind)) && o.Matches(it.Key()) && listed(tx, it) {
			found = append(found, it.Key())
			if withType {
				found = append(found, it.Kind().String())
			}
		}
	}
	at := link.ParseCursor(cursor)
	beganWithShards := tx.Proxy.Routed && at != link.Cursor{}
	switch routed := (tx.HidesShards() || beganWithShards) && !tx.Write; {
	case routed && !tx.State.Slots.Owns(at.Slot):
		r.Error(link.ErrElsewhere + engine.SealOf(r))
	case routed:
		next := routedPage(tx, at, min(o.PageSize(), clusterPageMax), add)
		cmdutil.ReplyScan(next, found, r)
	case tx.Afford(engine.ElementSteps * min(o.PageSize(), tx.Keyspace.Keys)):
		page := scanpage.New(tx.State.Level, cursor, o.PageSize())
		tx.Keyspace.Ascend(page.From(), func(hash uint64, it *store.Item) bool {
			if !page.Add(hash) {
				return false
			}
			add(it)
			return true
		})
		cmdutil.ReplyScan(page.Next(), found, r)
	}
}

func randomkey(tx *engine.Tx, _ *command.Call, r command.Reply) {
	if !affordExpired(tx) {
		return
	}
	if it := randomItem(tx); it != nil {
		r.BulkString(it.Key())
	} else {
		r.Null()
	}
}

func randomItem(tx *engine.Tx) *store.Item {
	if even := tx.HasLevel(release.LevelEvenDraws); even || tx.Keyspace.Hidden.Keys > 0 {
		s := store.Sampler{Keyspace: tx.Keyspace, Even: even}
		return s.Pick(tx.Rand, tx.Present)
	}
	it := tx.Keyspace.RandomKey(tx.Rand(), tx.Present)
	if it == nil && (!tx.Write || tx.HasLevel(release.LevelCommands)) {
		// The random skip may have passed the only keys that have not expired, so search again without it. Older builds
		// reply null here, which a script in the log can observe.
		it = tx.Keyspace.RandomKey(0, tx.Present)
	}
	return it
}

// dbsize excludes expired keys, and hashes whose fields have all expired, even before they are removed.
func dbsize(tx *engine.Tx, _ *command.Call, r command.Reply) {
	if !affordExpired(tx) {
		return
	}
	n := tx.Keyspace.VisibleKeys()
	expired := tx.Keyspace.Deadlines.CountDue(min(tx.Now, tx.Clock), n)
	if tx.LeaderClock && tx.Keyspace.Deadlines.CountDue(tx.Clock, expired+1) > expired {
		tx.NeedsTick = true
	}
	n -= expired
	for d := range tx.Keyspace.Fields.Due(tx.Clock) {
		it := tx.Keyspace.Get(d.Hash, store.UnsafeBytes(d.Key))
		if at := it.ExpireAt(); (at == 0 || at > tx.Now) && !tx.Present(it) {
			n--
		}
	}
	r.Int(int64(n))
}

// expiredKeysFew is how many expired keys a read passes over without announcing it.
const expiredKeysFew = 1000

// affordExpired announces a walk over the keys that have expired but were not removed yet, if there are many.
func affordExpired(tx *engine.Tx) bool {
	steps := 0
	for _, index := range []*store.ExpiryIndex{tx.Keyspace.Deadlines, tx.Keyspace.Fields} {
		if d, ok := index.GetAt(expiredKeysFew); ok && d.At <= tx.Now {
			steps += engine.ElementSteps * index.Len()
		}
	}
	return tx.Afford(steps)
}

func keysCost(tx *engine.Tx, _ *command.Call) int { return cmdutil.KeySteps * tx.Keyspace.Items.Len() }

func scanCost(tx *engine.Tx, c *command.Call) int {
	return cmdutil.KeySteps * min(cmdutil.ScanCount(c.Args), tx.Keyspace.Items.Len())
}

// hiddenSlotsCost is the cost of a command that may have to look at every slot while some keys are hidden.
func hiddenSlotsCost(tx *engine.Tx, _ *command.Call) int {
	if tx.Keyspace.Total.Hidden.Keys > 0 {
		return slots.Count
	}
	return 0
}

// isKind compares with a name in lower case, which those of modules' types are not.
func isKind(it *store.Item, lower string) bool {
	return engine.IsOption(store.UnsafeBytes(it.Kind().String()), lower)
}
