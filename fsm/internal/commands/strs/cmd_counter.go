package strs

import (
	"math"
	"math/big"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/store"
)

var counterCommands = []engine.Command{
	counterCommand("incr key", 2, incr, "Adds one to the integer value of a key."),
	counterCommand("decr key", 2, decr, "Subtracts one from the integer value of a key."),
	counterCommand("incrby key increment:integer", 3, incrby, "Adds to the integer value of a key."),
	counterCommand("decrby key decrement", 3, decrby, "Subtracts from the integer value of a key."),
	group.Write("incrbyfloat key increment:double",
		3, "2.6.0", command.DenyOOM|command.Fast, command.Access|command.Update, incrbyfloat,
		"Adds to the floating point value of a key.", "O(1)"),
	{Spec: command.Spec{
		Syntax: "increx key increment[BYFLOAT float:double | BYINT integer:integer] [SATURATE] [LBOUND lowerbound] " +
			"[UBOUND upperbound] expiration[EX seconds | PX milliseconds | EXAT unix-time-seconds | " +
			"PXAT unix-time-milliseconds | PERSIST] [ENX]",
		Arity: -2, Flags: command.Write | command.DenyOOM | command.Fast, Group: "string", Since: "8.8.0",
		Keys:    engine.OneKey(command.RW | command.Access | command.Update),
		Summary: "Adds to the number at a key within bounds, and sets or clears its time to live.", Complexity: "O(1)",
	}, Run: increx},
}

func counterCommand(syntax string, arity int, run engine.Executor, summary string) engine.Command {
	return group.Write(syntax, arity, "1.0.0", command.DenyOOM|command.Fast, command.Access|command.Update, run, summary, "O(1)").
		WithPropagation(engine.Verbatim)
}

func incr(tx *engine.Tx, c *command.Call, r command.Reply) { addInteger(tx, c.Args[1], 1, r) }
func decr(tx *engine.Tx, c *command.Call, r command.Reply) { addInteger(tx, c.Args[1], -1, r) }

func incrby(tx *engine.Tx, c *command.Call, r command.Reply) {
	if n, ok := engine.IntArg(c.Args[2], r); ok {
		addInteger(tx, c.Args[1], n, r)
	}
}

func decrby(tx *engine.Tx, c *command.Call, r command.Reply) {
	n, ok := engine.IntArg(c.Args[2], r)
	switch {
	case !ok:
	case n == math.MinInt64: // cannot be negated
		r.Error("ERR decrement would overflow")
	default:
		addInteger(tx, c.Args[1], -n, r)
	}
}

// addInteger adds n to the integer at key and replies with the sum.
func addInteger(tx *engine.Tx, key []byte, n int64, r command.Reply) {
	it, ok := lookupString(tx, key, r)
	if !ok {
		return
	}
	old, ok := integerOf(it, r)
	if !ok {
		return
	}
	if overflows(old, n) {
		r.Error("ERR increment or decrement would overflow")
		return
	}
	setKeepTTL(tx, key, it, store.IntValue(old+n))
	tx.Event(command.EventString, "incrby", key)
	r.Int(old + n)
}

func overflows(a, b int64) bool { return b < 0 && a < math.MinInt64-b || b > 0 && a > math.MaxInt64-b }

// integerOf returns the value of an item as an integer, or 0 for nil.
func integerOf(it *store.Item, r command.Reply) (n int64, ok bool) {
	if it == nil {
		return 0, true
	}
	if n, ok = it.Value().Integer(); !ok {
		r.Error(command.ErrNotInteger)
	}
	return n, ok
}

// floatOf returns the value of an item as a long double, or 0 for nil.
func floatOf(it *store.Item, r command.Reply) (f *big.Float, ok bool) {
	text := "0"
	if it != nil {
		v := it.Value()
		text = v.Slice(0, min(v.Len(), engine.LongDoubleTextBytesMax+1))
	}
	if f, ok = engine.ParseLongDouble(text); !ok {
		r.Error(command.ErrNotFloat)
	}
	return f, ok
}

// setKeepTTL sets the value of a key and keeps its TTL. it is the key's current item, or nil.
func setKeepTTL(tx *engine.Tx, key []byte, it *store.Item, v store.Value) {
	if it == nil {
		tx.Set(key, v, 0)
		return
	}
	tx.SetKeepTTL(it, v)
}

func incrbyfloat(tx *engine.Tx, c *command.Call, r command.Reply) {
	it, ok := lookupString(tx, c.Args[1], r)
	if !ok {
		return
	}
	a, ok := floatOf(it, r)
	if !ok {
		return
	}
	b, ok := engine.ParseLongDouble(string(c.Args[2]))
	if !ok {
		r.Error(command.ErrNotFloat)
		return
	}
	sum, ok := engine.AddLongDouble(a, b)
	if !ok {
		r.Error(engine.ErrFloatOverflow)
		return
	}
	s := engine.FormatLongDouble(sum)
	setKeepTTL(tx, c.Args[1], it, store.TextValue(s))
	tx.Event(command.EventString, "incrbyfloat", c.Args[1])
	r.BulkString(s)
}
