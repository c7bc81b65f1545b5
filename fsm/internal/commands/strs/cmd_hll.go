package strs

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/hll"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// A HyperLogLog is stored as a string, byte for byte as in Redis.
var hllCommands = []engine.Command{
	hllGroup.Write("pfadd key [element...]", -2, "2.8.9", command.DenyOOM|command.Fast, command.Insert, pfadd,
		"Adds elements to a HyperLogLog.", "O(N) for N elements").WithPropagation(engine.Verbatim),
	{Spec: command.Spec{
		Syntax: "pfcount key...",
		Arity:  -2, Flags: command.ReadOnly | command.MayReplicate, Group: "hyperloglog", Since: "2.8.9",
		Keys:    engine.ManyKeys(1, command.RW|command.Access),
		Summary: "Estimates how many different elements were added to HyperLogLogs.", Complexity: "O(N) for N keys",
	}, Run: pfcount, CostMax: hllCost},
	{Spec: command.Spec{
		Syntax: "pfmerge destkey sourcekey...",
		Arity:  -2, Flags: command.Write | command.DenyOOM, Group: "hyperloglog", Since: "2.8.9",
		Keys: []command.KeySpec{engine.KeyAt(1, command.RW|command.Access|command.Insert),
			{Flags: command.RO | command.Access, Index: 2, Last: -1, Step: 1}},
		Summary: "Merges HyperLogLogs into the first of them.", Complexity: "O(N) for N keys",
	}, Run: pfmerge, Propagate: engine.Verbatim, Cost: hllCost},
	{Spec: command.Spec{
		Syntax: "pfdebug subcommand key",
		Arity:  3, Flags: command.Write | command.DenyOOM | command.Admin, Group: "hyperloglog", Since: "2.8.9",
		Keys:    []command.KeySpec{engine.KeyAt(2, command.RW|command.Access)},
		Summary: "Inspects a HyperLogLog.", Complexity: "O(1)",
	}, Run: pfdebug},
	{Spec: command.Spec{
		Syntax: "pfselftest", Arity: 1, Flags: command.Admin, Group: "hyperloglog", Since: "2.8.9",
		Summary: "Tests the estimates of HyperLogLogs.", Complexity: "O(1)",
	}, Run: pfselftest},
}

const (
	errNotHLL     = "WRONGTYPE Key is not a valid HyperLogLog string value."
	errCorruptHLL = "INVALIDOBJ Corrupted HLL object detected"
)

// lookupHLL looks up a HyperLogLog and validates its header, but not its registers. The caller must not modify p.
// A dense value is too long to lie within its item and too short to be a blob, so p is then an immutable allocation of
// its own, which may be retained.
func lookupHLL(tx *engine.Tx, key []byte, r command.Reply) (it *store.Item, p []byte, ok bool) {
	it, ok = lookupString(tx, key, r)
	if it == nil {
		return nil, nil, ok
	}
	v := it.Value()
	s, flat := v.Flat()
	if !flat {
		s = v.Slice(0, min(v.Len(), hll.BytesMax+1)) // one extra byte is enough to detect an oversized value
	}
	if p = store.UnsafeBytes(s); !hll.Is(p) {
		r.Error(errNotHLL)
		return nil, nil, false
	}
	return it, p, true
}

// openHLL opens p for modification, or returns an empty sketch if the key is missing.
func openHLL(it *store.Item, p []byte, r command.Reply) (s *hll.Sketch, ok bool) {
	if it == nil {
		return hll.New(), true
	}
	if s, ok = hll.Open(p); !ok {
		r.Error(errCorruptHLL)
	}
	return s, ok
}

func pfadd(tx *engine.Tx, c *command.Call, r command.Reply) {
	it, p, ok := lookupHLL(tx, c.Args[1], r)
	if !ok {
		return
	}
	if it != nil && len(c.Args) == 2 {
		makeRaw(tx, it)
		r.Int(0)
		return
	}
	s, ok := openHLL(it, p, r)
	if !ok {
		return
	}
	s.Add(c.Args[2:])
	if !s.Changed() {
		makeRaw(tx, it)
		r.Int(0)
		return
	}
	setHLL(tx, c.Args[1], it, s)
	r.Int(1)
}

// setHLL stores a modified sketch and invalidates its cached cardinality.
func setHLL(tx *engine.Tx, key []byte, it *store.Item, s *hll.Sketch) {
	s.InvalidateCache()
	if p := tx.Patch(key); p != nil {
		p.Compare(it.Value().Text(), s.Bytes())
	}
	setKeepTTL(tx, key, it, rawBytes(s.Bytes()))
	tx.Event(command.EventString, "pfadd", key)
}

func pfcount(tx *engine.Tx, c *command.Call, r command.Reply) {
	if len(c.Args) == 2 {
		countHLL(tx, c.Args[1], r)
		return
	}
	if steps := hllCost(tx, c); !tx.Afford(steps) || !tx.Charge(steps) {
		return
	}
	if union, ok := unionOfHLLs(tx, c.Args[1:], r); ok {
		r.Int(union.Count(c.Args[1]))
	}
}

// countHLL uses the cached cardinality if it is valid. Unlike Redis it never refreshes the cache, because a read must
// not change the state.
func countHLL(tx *engine.Tx, key []byte, r command.Reply) {
	it, p, ok := lookupHLL(tx, key, r)
	if !ok {
		return
	}
	if it == nil {
		r.Int(0)
		return
	}
	if n, ok := hll.CachedCount(p); ok {
		r.Int(int64(n))
		return
	}
	const stepBytes = 4
	if !tx.Charge(len(p) / stepBytes) {
		return
	}
	if n, ok := hll.CountOfKey(key, p); ok {
		r.Int(n)
	} else {
		r.Error(errCorruptHLL)
	}
}

// unionOfHLLs returns the union of the HyperLogLogs at keys.
func unionOfHLLs(tx *engine.Tx, keys [][]byte, r command.Reply) (union hll.Union, ok bool) {
	defer tx.AsRead()()
	merged := make(map[string]bool, len(keys)) // skips repeated keys
	for _, key := range keys {
		if merged[store.UnsafeString(key)] {
			continue
		}
		merged[store.UnsafeString(key)] = true
		it, p, ok := lookupHLL(tx, key, r)
		if !ok {
			return union, false
		}
		if it == nil {
			continue
		}
		if !union.Add(p) {
			r.Error(errCorruptHLL)
			return union, false
		}
	}
	return union, true
}

func pfmerge(tx *engine.Tx, c *command.Call, r command.Reply) {
	union, ok := unionOfHLLs(tx, c.Args[1:], r)
	if !ok {
		return
	}
	it, p, ok := lookupHLL(tx, c.Args[1], r)
	if !ok {
		return
	}
	s, ok := openHLL(it, p, r)
	if !ok {
		return
	}
	if union.HasDense() {
		s.MakeDense()
	}
	s.Merge(union.Registers())
	setHLL(tx, c.Args[1], it, s)
	r.Simple("OK")
}

func pfdebug(tx *engine.Tx, c *command.Call, r command.Reply) {
	it, p, ok := lookupHLL(tx, c.Args[2], r)
	if !ok {
		return
	}
	if it == nil {
		r.Error("ERR The specified key does not exist")
		return
	}
	switch sub := c.Args[1]; {
	case engine.IsOption(sub, "getreg"):
		debugRegisters(tx, it, p, r)
	case engine.IsOption(sub, "decode"):
		debugDecode(p, r)
	case engine.IsOption(sub, "encoding") && hll.Dense(p):
		r.Simple("dense")
	case engine.IsOption(sub, "encoding"):
		r.Simple("sparse")
	case engine.IsOption(sub, "todense"):
		if was := hll.Dense(p); makeDense(tx, it, p, r) {
			r.Int(engine.BoolInt(!was))
		}
	default:
		r.Error("ERR Unknown PFDEBUG subcommand '" + string(sub) + "'")
	}
}

// debugRegisters implements PFDEBUG GETREG, which converts the value to the dense encoding, as in Redis.
func debugRegisters(tx *engine.Tx, it *store.Item, p []byte, r command.Reply) {
	set := new(hll.Set)
	if ok := set.Merge(p); !ok {
		r.Error(errCorruptHLL)
		return
	}
	if !makeDense(tx, it, p, r) {
		return
	}
	r.Array(len(set))
	for _, rank := range set {
		r.Int(int64(rank))
	}
}

func debugDecode(p []byte, r command.Reply) {
	if hll.Dense(p) {
		r.Error("ERR HLL encoding is not sparse")
		return
	}
	text, ok := hll.Describe(p)
	if !ok {
		r.Error(errCorruptHLL)
		return
	}
	r.BulkString(text)
}

// makeDense stores the dense encoding of p in the item.
func makeDense(tx *engine.Tx, it *store.Item, p []byte, r command.Reply) bool {
	s, ok := openHLL(it, p, r)
	if !ok {
		return false
	}
	s.MakeDense()
	if s.Changed() {
		tx.SetKeepTTL(it, rawBytes(s.Bytes()))
	}
	return true
}

func pfselftest(_ *engine.Tx, _ *command.Call, r command.Reply) {
	if err := hll.SelfTest(); err != nil {
		r.Error("ERR the test of HyperLogLogs failed: " + err.Error())
		return
	}
	r.Simple("OK")
}

// hllCost charges for reading all registers of each key.
func hllCost(_ *engine.Tx, c *command.Call) int {
	const keySteps = 5000
	return keySteps * (len(c.Args) - 1)
}
