package strs

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/store"
)

var stringRangeCommands = []engine.Command{
	group.Write("append key value", 3, "2.0.0", command.DenyOOM|command.Fast, command.Insert, appendTo,
		"Appends to the string value of a key, or sets it.", "O(1) amortized").WithPropagation(engine.Verbatim),
	group.Read("strlen key", 2, "2.2.0", command.Fast, 0, strlen,
		"Returns the length of the string value of a key.", "O(1)"),
	group.Write("setrange key offset value", 4, "2.2.0", command.DenyOOM, command.Update, setrange,
		"Overwrites a part of the string value of a key, starting at an offset.", "O(M) for M bytes written").
		WithPropagation(engine.Verbatim).Amplifying(),
	group.Read("getrange key start:integer end:integer", 4, "2.4.0", 0, command.Access, getrange,
		"Returns a part of the string value of a key.", "O(N) for N bytes returned"),
	{Spec: command.Spec{
		Syntax: "substr key start:integer end:integer",
		Arity:  4, Flags: command.ReadOnly, Group: "string", Since: "1.0.0",
		Keys:       engine.OneKey(command.RO | command.Access),
		Deprecated: "2.0.0", ReplacedBy: "`GETRANGE`",
		Summary: "Returns a part of the string value of a key.", Complexity: "O(N) for N bytes returned",
	}, Run: getrange},
	{Spec: command.Spec{
		Syntax: "lcs key1 key2#0 [LEN] [IDX] [MINMATCHLEN len] [WITHMATCHLEN]",
		Arity:  -3, Flags: command.ReadOnly, Group: "string", Since: "7.0.0",
		Keys:    []command.KeySpec{{Flags: command.RO | command.Access, Index: 1, Last: 1, Step: 1}},
		Summary: "Finds the longest common subsequence of two strings.", Complexity: "O(N*M) for strings of N and M bytes",
	}, Run: lcs, CostMax: lcsCost},
}

// appendTo implements APPEND.
func appendTo(tx *engine.Tx, c *command.Call, r command.Reply) {
	it, ok := lookupString(tx, c.Args[1], r)
	if !ok {
		return
	}
	if it == nil {
		tx.Set(c.Args[1], store.StringValue(c.Args[2]), 0)
		tx.Event(command.EventString, "append", c.Args[1])
		r.Int(int64(len(c.Args[2])))
		return
	}
	if overwriteString(tx, it, it.Value().Len(), c.Args[2], r) {
		tx.Event(command.EventString, "append", c.Args[1])
	}
}

// overwriteString writes s at offset off and replies with the new length.
func overwriteString(tx *engine.Tx, it *store.Item, off int, s []byte, r command.Reply) bool {
	if !stringFits(int64(off), len(s), r) {
		return false
	}
	tx.Patch(store.UnsafeBytes(it.Key())).Bytes(off, off+len(s))
	v := writable(tx, it, it.Value()).Overwrite(off, s, tx.State.Gen)
	tx.SetKeepTTL(it, v)
	r.Int(int64(v.Len()))
	return true
}

// stringFits checks that n bytes at offset off stay within the maximum string length.
func stringFits(off int64, n int, r command.Reply) bool {
	if off > store.StringBytesMax-int64(n) {
		r.Error(command.ErrStringBytes)
		return false
	}
	return true
}

// reserveLength asks the budget for the growth of a string to n bytes. Padding takes no memory at first, but counts in
// full, because filling it later does not change the size of the value.
func reserveLength(tx *engine.Tx, v store.Value, n int, r command.Reply) bool {
	return tx.ReserveLazily(n-v.Len(), r)
}

func strlen(tx *engine.Tx, c *command.Call, r command.Reply) {
	if it, ok := lookupString(tx, c.Args[1], r); ok {
		r.Int(int64(stringOf(it).Len()))
	}
}

func setrange(tx *engine.Tx, c *command.Call, r command.Reply) {
	off, ok := cmdutil.IntAtLeast(c.Args[2], 0, "ERR offset is out of range", r)
	if !ok {
		return
	}
	it, ok := lookupString(tx, c.Args[1], r)
	if !ok {
		return
	}
	s := c.Args[3]
	switch {
	case len(s) == 0:
		r.Int(int64(stringOf(it).Len()))
	case !stringFits(off, len(s), r):
	case int(off) > stringOf(it).Len() && !reserveLength(tx, stringOf(it), int(off)+len(s), r):
	case it == nil:
		v := store.RawValue("").Overwrite(int(off), s, tx.State.Gen)
		tx.Set(c.Args[1], v, 0)
		tx.Event(command.EventString, "setrange", c.Args[1])
		r.Int(int64(v.Len()))
	case overwriteString(tx, it, int(off), s, r):
		tx.Event(command.EventString, "setrange", c.Args[1])
	}
}

func getrange(tx *engine.Tx, c *command.Call, r command.Reply) {
	start, end, ok := cmdutil.IntPair(c.Args[2], c.Args[3], r)
	if !ok {
		return
	}
	it, ok := lookupString(tx, c.Args[1], r)
	if !ok {
		return
	}
	if it == nil {
		r.BulkString("")
		return
	}
	from, to := byteRange(start, end, it.Value().Len())
	if tx.AffordBytes(to - from) {
		engine.ReplyRange(it.Value(), from, to, r)
	}
}

// byteRange converts the positions of GETRANGE or BITCOUNT to [from, to). Reversed negative positions give an empty
// range even if both would be clamped to 0.
func byteRange(start, end int64, n int) (from, to int) {
	if start < 0 && end < 0 && start > end {
		return 0, 0
	}
	return clampRange(start, end, n)
}

// clampRange converts inclusive positions, of which negative ones count from the end, to [from, to) within [0, n).
func clampRange(start, end int64, n int) (from, to int) {
	size := int64(n)
	if start < 0 {
		start = max(0, size+start)
	}
	if end < 0 {
		end = max(0, size+end)
	}
	if end = min(end, size-1); start > end {
		return 0, 0
	}
	return int(start), int(end) + 1
}

// writable returns a version of v that may be overwritten. v is the value of it, which is nil for a new key.
func writable(tx *engine.Tx, it *store.Item, v store.Value) store.Value {
	if b, long := v.Obj.(*store.Blob); long && b.Gen == tx.State.Gen {
		if log := tx.PageLog(it); log != nil {
			v.Obj = b.Fork(log)
			return v
		}
	}
	return tx.WritableString(v)
}
