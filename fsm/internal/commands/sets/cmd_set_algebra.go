package sets

import (
	"cmp"
	"iter"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/store"
)

var setAlgebraCommands = []engine.Command{
	setAlgebra("sinter key...",
		"Returns the members of the intersection of sets.", "O(N*M) for M sets, the smallest of which has N members", intersectSets),
	setAlgebra("sunion key...",
		"Returns the members of the union of sets.", "O(N) for N members of all sets", unionSets),
	setAlgebra("sdiff key...",
		"Returns the members of the first set that are in no other set.", "O(N) for N members of all sets", diffSets),
	setStore("sinterstore destination key...", command.RW, "Stores the members of the intersection of sets in a key.",
		"O(N*M) for M sets, the smallest of which has N members", intersectSets),
	setStore("sunionstore destination key...",
		command.OW, "Stores the members of the union of sets in a key.", "O(N) for N members of all sets", unionSets),
	setStore("sdiffstore destination key...",
		command.OW, "Stores the members of the first set that are in no other set.", "O(N) for N members of all sets", diffSets),
	setCount("sintercard numkeys key... [LIMIT limit]", "7.0.0", "Counts the members of the intersection of sets.",
		"O(N*M) for M sets, the smallest of which has N members", intersectSets),
	setCount("sunioncard numkeys key... [APPROX] [LIMIT limit]", "8.10.0", "Counts the members of the union of sets.",
		"O(N) for N members of all sets", unionSets),
	setCount("sdiffcard numkeys key... [LIMIT limit]",
		"8.10.0", "Counts the members of the first set that are in no other set.",
		"O(N) for N members of all sets", diffSets),
}

// setOperation yields the result of an intersection, union or difference. A nil set stands for a missing key.
type setOperation func(tx *engine.Tx, sets []*store.Set) iter.Seq[string]

// memberSteps is the work of looking a member up in one set.
const memberSteps = 15

var setOperationCost = cmdutil.PerElement(memberSteps)

// chargeLookups charges for that many lookups of a member. If it returns false, the operation ends early.
func chargeLookups(tx *engine.Tx, member string, lookups int) bool {
	return tx.Charge(lookups * (memberSteps + len(member)/cmdutil.StringUnitBytes))
}

func setCount(syntax, since, summary, complexity string, of setOperation) engine.Command {
	return engine.Command{Spec: command.Spec{
		Syntax: syntax, Arity: -3, Flags: command.ReadOnly | command.MovableKeys, Group: "set", Since: since,
		Keys:    cmdutil.CountedKeys(1, command.RO|command.Access),
		Summary: summary, Complexity: complexity,
	}, Run: of.count, CostMax: setOperationCost}
}

func setAlgebra(syntax, summary, complexity string, of setOperation) engine.Command {
	return engine.Command{Spec: command.Spec{
		Syntax: syntax, Arity: -2, Flags: command.ReadOnly, Group: "set", Since: "1.0.0",
		Keys: engine.ManyKeys(1, command.RO|command.Access), Tips: engine.TipsUnordered,
		Summary: summary, Complexity: complexity,
	}, Run: of.reply, CostMax: setOperationCost}
}

// setStore describes a STORE variant. use exists because Redis 7.0 flags the destination of SINTERSTORE as RW, although
// the command only overwrites it.
func setStore(syntax string, use command.KeyFlags, summary, complexity string, of setOperation) engine.Command {
	return engine.Command{Spec: command.Spec{
		Syntax: syntax, Arity: -3, Flags: command.Write | command.DenyOOM, Group: "set", Since: "1.0.0",
		Keys: []command.KeySpec{
			engine.KeyAt(1, use|command.Update),
			{Flags: command.RO | command.Access, Index: 2, Last: -1, Step: 1},
		},
		Summary: summary, Complexity: complexity,
	}, Run: of.store, CostMax: setOperationCost, Amplifies: true}
}

// setOperands looks up the sets, with nil for each missing key. A key that is repeated gives the same pointer.
func setOperands(tx *engine.Tx, keys [][]byte, r command.Reply) (sets []*store.Set, ok bool) {
	defer tx.AsRead()()
	if !tx.Charge(memberSteps * len(keys)) {
		return nil, false
	}
	unpacked := map[*store.Item]*store.Set{}
	for _, key := range keys {
		it, s, ok := engine.Find[*store.Set](tx, key, r)
		if !ok {
			return nil, false
		}
		if it != nil && it.Packed() {
			if unpacked[it] == nil {
				unpacked[it] = retained(it)
			}
			s = unpacked[it]
		}
		sets = append(sets, s)
	}
	return sets, true
}

// distinctSets drops missing and repeated sets, so that naming a key a million times does not multiply the work.
func distinctSets(sets []*store.Set) (out []*store.Set) {
	seen := map[*store.Set]bool{nil: true}
	for _, s := range sets {
		if !seen[s] {
			seen[s] = true
			out = append(out, s)
		}
	}
	return out
}

// intersectSets yields the intersection in the order of the smallest set.
func intersectSets(tx *engine.Tx, sets []*store.Set) iter.Seq[string] {
	return func(yield func(string) bool) {
		if slices.Contains(sets, nil) {
			return
		}
		bySize := distinctSets(sets)
		slices.SortStableFunc(bySize, func(a, b *store.Set) int { return cmp.Compare(a.Size(), b.Size()) })
		if !tx.AffordElements(bySize[0], bySize[0].Size(), memberSteps*len(bySize)) {
			return
		}
		for m := range bySize[0].Elements() {
			if !chargeLookups(tx, m, len(bySize)) {
				return
			}
			lacks := func(s *store.Set) bool { return !s.Has(m) }
			if !slices.ContainsFunc(bySize[1:], lacks) && !yield(m) {
				return
			}
		}
	}
}

// presizedMembersMax is the most members for which a union makes room in advance, which spares it the growing of a map.
// The budget is asked only as members are found, so that room must stay small.
const presizedMembersMax = 2048

func unionSets(tx *engine.Tx, sets []*store.Set) iter.Seq[string] {
	return func(yield func(string) bool) {
		distinct, members := distinctSets(sets), 0
		for _, s := range distinct {
			members += s.Size()
		}
		seen := make(map[string]bool, min(members, presizedMembersMax))
		for _, s := range distinct {
			if !tx.AffordElements(s, s.Size(), memberSteps) {
				return
			}
			for m := range s.Elements() {
				if !chargeLookups(tx, m, 1) {
					return
				}
				if seen[m] {
					continue
				}
				seen[m] = true
				if !yield(m) {
					return
				}
			}
		}
	}
}

// diffSets yields the members of the first set that are in no other. It probes the other sets for each member of
// the first, or the reverse, whichever takes fewer lookups.
func diffSets(tx *engine.Tx, sets []*store.Set) iter.Seq[string] {
	first, others := sets[0], distinctSets(sets[1:])
	if first == nil || !tx.AffordElements(first, first.Size(), memberSteps*len(sets)) {
		return func(func(string) bool) {}
	}
	otherMembers := 0
	for _, s := range others {
		otherMembers += s.Size()
	}
	lookups := 1 + len(others)
	taken := func(m string) bool {
		return slices.ContainsFunc(others, func(s *store.Set) bool { return s.Has(m) })
	}
	if otherMembers < first.Size()*len(others) {
		gone := map[string]bool{}
		for _, s := range others {
			for m := range s.Elements() {
				if !chargeLookups(tx, m, 1) {
					return func(func(string) bool) {}
				}
				if first.Has(m) {
					gone[m] = true
				}
			}
		}
		lookups = 1
		taken = func(m string) bool { return gone[m] }
	}
	return func(yield func(string) bool) {
		for m := range first.Elements() {
			if !chargeLookups(tx, m, lookups) || !taken(m) && !yield(m) {
				return
			}
		}
	}
}

// reply implements SINTER, SUNION and SDIFF.
func (of setOperation) reply(tx *engine.Tx, c *command.Call, r command.Reply) {
	if members, ok := of.collect(tx, c.Args[1:], r); ok {
		replyMembers(members, r)
	}
}

// resultMemberBytes is the working memory for each member of a result, in a slice and in the map of a union.
const resultMemberBytes = 64

// collect returns the result of the operation on the sets at keys.
func (of setOperation) collect(tx *engine.Tx, keys [][]byte, r command.Reply) (members []string, ok bool) {
	sets, ok := setOperands(tx, keys, r)
	if !ok {
		return nil, false
	}
	for m := range of(tx, sets) {
		if !tx.Borrow(resultMemberBytes, r) {
			return nil, false
		}
		members = append(members, m)
	}
	return members, true
}

func replyMembers(members []string, r command.Reply) {
	r.Set(len(members))
	for _, m := range members {
		r.BulkString(m)
	}
}

// store implements SINTERSTORE, SUNIONSTORE and SDIFFSTORE. An empty result deletes the destination.
func (of setOperation) store(tx *engine.Tx, c *command.Call, r command.Reply) {
	members, ok := of.collect(tx, c.Args[2:], r)
	bytes := 0
	for _, m := range members {
		bytes += store.SetMemberSize(len(m))
	}
	const insertSteps = 2 * memberSteps
	if !ok || !tx.Charge(insertSteps*len(members)) || !tx.Reserve(bytes, r) {
		return
	}
	key := c.Args[1]
	if len(members) > 0 {
		tx.Set(key, store.Value{Obj: store.NewSetOf(tx.State.Gen, members)}, 0)
		tx.Event(command.EventSet, c.Spec.Name, key)
	} else if it := tx.Lookup(key); it != nil {
		tx.DeleteAndNotify(key, it)
	}
	r.Int(int64(len(members)))
}

// count implements SINTERCARD, SUNIONCARD and SDIFFCARD.
func (of setOperation) count(tx *engine.Tx, c *command.Call, r command.Reply) {
	n, ok := cmdutil.CountArg(c.Args[1], 1, cmdutil.ErrNumKeys, r)
	if !ok {
		return
	}
	if n > int64(len(c.Args)-2) {
		r.Error("ERR Number of keys can't be greater than number of args")
		return
	}
	keys, options := c.Args[2:2+n], c.Args[2+n:]
	limit := int64(0)
	for i := 0; i < len(options); i++ {
		if c.Spec.Name == "sunioncard" && engine.IsOption(options[i], "approx") {
			continue // the exact number is a valid estimate
		}
		if !engine.IsOption(options[i], "limit") || i+1 == len(options) {
			r.Error(command.ErrSyntax)
			return
		}
		i++
		if limit, ok = cmdutil.CountArg(options[i], 0, cmdutil.ErrNegativeLimit, r); !ok {
			return
		}
	}
	sets, ok := setOperands(tx, keys, r)
	if !ok {
		return
	}
	count, remembers := int64(0), c.Spec.Name == "sunioncard"
	for range of(tx, sets) {
		if remembers && !tx.Borrow(resultMemberBytes, r) {
			return
		}
		if count++; count == limit { // 0 is no limit
			break
		}
	}
	r.Int(count)
}
