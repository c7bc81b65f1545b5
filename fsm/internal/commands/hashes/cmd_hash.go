package hashes

import (
	"math"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/scanpage"
	"github.com/redoubtdb/redoubt/fsm/store"
)

var hashCommands = []engine.Command{
	group.Write("hset key (field value)...", -4, "2.0.0", command.DenyOOM|command.Fast, command.Update, hset,
		"Sets the values of hash fields.", "O(N) for N fields").WithPropagation(engine.Verbatim),
	group.Write("hsetnx key field value", 4, "2.0.0", command.DenyOOM|command.Fast, command.Insert, hsetnx,
		"Sets the value of a hash field if the field does not exist.", "O(1)").WithPropagation(propagateField),
	engine.Deprecated(group.Write("hmset key (field value)...",
		-4, "2.0.0", command.DenyOOM|command.Fast, command.Update, hmset,
		"Sets the values of hash fields.", "O(N) for N fields").
		WithPropagation(engine.Verbatim), "4.0.0", "`HSET` with several fields"),
	group.Write("hincrby key field increment:integer",
		4, "2.0.0", command.DenyOOM|command.Fast, command.Access|command.Update, hincrby,
		"Adds to the integer value of a hash field.", "O(1)").WithPropagation(propagateField),
	group.Write("hincrbyfloat key field increment:double",
		4, "2.6.0", command.DenyOOM|command.Fast, command.Access|command.Update, hincrbyfloat,
		"Adds to the floating point value of a hash field.", "O(1)").WithPropagation(propagateField),
	group.Write("hdel key field...", -3, "2.0.0", command.Fast, command.Delete, hdel,
		"Removes fields of a hash.", "O(N) for N fields").WithPropagation(engine.Verbatim),
	group.Read("hget key field", 3, "2.0.0", command.Fast, command.Access, hget,
		"Returns the value of a hash field.", "O(1)"),
	group.Read("hmget key field...", -3, "2.0.0", command.Fast, command.Access, hmget,
		"Returns the values of hash fields.", "O(N) for N fields"),
	group.Read("hlen key", 2, "2.0.0", command.Fast, 0, hlen,
		"Returns the number of fields of a hash.", "O(1)"),
	group.Read("hstrlen key field", 3, "3.2.0", command.Fast, 0, hstrlen,
		"Returns the length of the value of a hash field.", "O(1)"),
	group.Read("hexists key field", 3, "2.0.0", command.Fast, 0, hexists,
		"Checks whether a hash has a field.", "O(1)"),
	group.Read("hkeys key", 2, "2.0.0", 0, command.Access, hkeys,
		"Returns all fields of a hash.", "O(N) for N fields of the hash", engine.TipsUnordered...),
	group.Read("hvals key", 2, "2.0.0", 0, command.Access, hvals,
		"Returns all values of a hash.", "O(N) for N fields of the hash", engine.TipsUnordered...),
	group.Read("hgetall key", 2, "2.0.0", 0, command.Access, hgetall,
		"Returns all fields of a hash and their values.", "O(N) for N fields of the hash", engine.TipsUnordered...),
	group.Read("hrandfield key options[count [WITHVALUES]]", -2, "6.2.0", 0, command.Access, hrandfield,
		"Returns random fields of a hash.", "O(N) for N fields that are returned", engine.TipsVaries...).
		WithCost(cmdutil.RandomCost),
	group.Read("hscan key cursor [MATCH pattern] [COUNT count] [NOVALUES]@7.4.0", -3, "2.8.0", 0, command.Access, hscan,
		"Iterates over the fields of a hash, page by page.", "O(1) a call, O(N) for all N fields of the hash", engine.TipsVaries...).
		WithCost(cmdutil.ScanCost),
}

func hset(tx *engine.Tx, c *command.Call, r command.Reply) {
	if added, ok := setFields(tx, c, r); ok {
		r.Int(int64(added))
	}
}

func hmset(tx *engine.Tx, c *command.Call, r command.Reply) {
	if _, ok := setFields(tx, c, r); ok {
		r.Simple("OK")
	}
}

// setFields sets the fields of HSET and HMSET and counts those that are new.
func setFields(tx *engine.Tx, c *command.Call, r command.Reply) (added int, ok bool) {
	if len(c.Args)%2 == 1 {
		r.Error(command.ErrWrongArgs(c.Spec))
		return 0, false
	}
	it, h, ok := engine.Find[*store.Hash](tx, c.Args[1], r)
	if !ok {
		return 0, false
	}
	h = engine.Writable(tx, h, store.NewHash)
	tx.Patch(c.Args[1]).EveryMember(c.Args[2:], 2)
	editAndStore(tx, c.Args[1], it, h, func() {
		h.GrowFor(c.Args[2:]...)
		for i := 2; i < len(c.Args); i += 2 {
			if h.Put(tx, store.UnsafeString(c.Args[i]), store.UnsafeString(c.Args[i+1])) {
				added++
			}
		}
	})
	tx.HashEvent("hset", c.Args[1], tx.FieldsOf(c.Args[2:], 2), true)
	return added, true
}

func hsetnx(tx *engine.Tx, c *command.Call, r command.Reply) {
	it, h, ok := engine.Find[*store.Hash](tx, c.Args[1], r)
	if !ok {
		return
	}
	if _, exists := h.Get(tx, c.Args[2]); exists {
		r.Int(0)
		return
	}
	setField(tx, c.Args[1], it, h, c.Args[2], string(c.Args[3]))
	tx.HashEvent("hset", c.Args[1], tx.FieldsOf(c.Args[2:], 2), true)
	r.Int(1)
}

// setField sets one field and keeps its TTL. it and h are the result of engine.Find for key.
func setField(tx *engine.Tx, key []byte, it *store.Item, h *store.Hash, field []byte, val string) {
	h = engine.Writable(tx, h, store.NewHash)
	tx.Patch(key).Member(store.UnsafeString(field))
	editAndStore(tx, key, it, h, func() {
		h.GrowFor(field, store.UnsafeBytes(val))
		h.Update(tx, store.UnsafeString(field), val)
	})
}

// editAndStore calls edit, which must keep no string of the writable hash h, and stores the result. h is invalid
// afterwards. A packed hash thus costs one allocation, its new item, however many fields change.
func editAndStore(tx *engine.Tx, key []byte, it *store.Item, h *store.Hash, edit func()) {
	startsPacked := it == nil || it.Packed()
	if startsPacked {
		h.Fields.BeginEdit()
	}
	edit()
	if startsPacked && (store.Value{Obj: h}).Packs(len(key)) {
		tx.Store(key, it, h)
		h.Fields.Discard()
		return
	}
	h.Fields.EndEdit()
	tx.Store(key, it, h)
}

func hincrby(tx *engine.Tx, c *command.Call, r command.Reply) {
	n, ok := engine.IntArg(c.Args[3], r)
	if !ok {
		return
	}
	it, h, ok := engine.Find[*store.Hash](tx, c.Args[1], r)
	if !ok {
		return
	}
	old := int64(0)
	if val, exists := h.Get(tx, c.Args[2]); exists {
		if old, ok = command.ParseInt(val); !ok {
			r.Error("ERR hash value is not an integer")
			return
		}
	}
	if (n > 0 && old > math.MaxInt64-n) || (n < 0 && old < math.MinInt64-n) {
		r.Error("ERR increment or decrement would overflow")
		return
	}
	setField(tx, c.Args[1], it, h, c.Args[2], strconv.FormatInt(old+n, 10))
	tx.HashEvent("hincrby", c.Args[1], tx.FieldsOf(c.Args[2:], 2), true)
	r.Int(old + n)
}

func hincrbyfloat(tx *engine.Tx, c *command.Call, r command.Reply) {
	n, ok := engine.ParseLongDouble(store.UnsafeString(c.Args[3]))
	if !ok {
		r.Error(command.ErrNotFloat)
		return
	}
	if n.IsInf() {
		r.Error("ERR value is NaN or Infinity")
		return
	}
	it, h, ok := engine.Find[*store.Hash](tx, c.Args[1], r)
	if !ok {
		return
	}
	val, exists := h.Get(tx, c.Args[2])
	if !exists {
		val = "0"
	}
	old, ok := engine.ParseLongDouble(val)
	if !ok {
		r.Error("ERR hash value is not a float")
		return
	}
	sum, ok := engine.AddLongDouble(old, n)
	if !ok {
		r.Error(engine.ErrFloatOverflow)
		return
	}
	s := engine.FormatLongDouble(sum)
	setField(tx, c.Args[1], it, h, c.Args[2], s)
	tx.HashEvent("hincrbyfloat", c.Args[1], tx.FieldsOf(c.Args[2:], 2), true)
	r.BulkString(s)
}

func hdel(tx *engine.Tx, c *command.Call, r command.Reply) {
	it, h, ok := engine.Find[*store.Hash](tx, c.Args[1], r)
	if !ok {
		return
	}
	if h == nil || !hasAnyField(h, tx, c.Args[2:]) {
		r.Int(0)
		return
	}
	h = engine.Writable(tx, h, store.NewHash)
	tx.Patch(c.Args[1]).EveryMember(c.Args[2:], 1)
	removed, names := 0, tx.NewFieldList()
	for _, field := range c.Args[2:] {
		if h.Remove(tx, store.UnsafeString(field)) {
			removed++
			names.Add(store.UnsafeString(field))
		}
	}
	tx.HashEvent("hdel", c.Args[1], names, tx.Store(c.Args[1], it, h))
	r.Int(int64(removed))
}

func hasAnyField(h *store.Hash, tx *engine.Tx, fields [][]byte) bool {
	for _, f := range fields {
		if _, exists := h.Get(tx, f); exists {
			return true
		}
	}
	return false
}

func hget(tx *engine.Tx, c *command.Call, r command.Reply) {
	if _, h, ok := engine.Find[*store.Hash](tx, c.Args[1], r); ok {
		replyField(h, tx, c.Args[2], r)
	}
}

func replyField(h *store.Hash, tx *engine.Tx, field []byte, r command.Reply) {
	if val, exists := h.Get(tx, field); !exists {
		r.Null()
	} else if tx.AffordBytes(len(val)) {
		r.BulkString(val)
	}
}

func hmget(tx *engine.Tx, c *command.Call, r command.Reply) {
	_, h, ok := engine.Find[*store.Hash](tx, c.Args[1], r)
	if !ok {
		return
	}
	r.Array(len(c.Args) - 2)
	for _, field := range c.Args[2:] {
		replyField(h, tx, field, r)
	}
}

func hlen(tx *engine.Tx, c *command.Call, r command.Reply) {
	if h, ok := engine.FindOr[*store.Hash](tx, c.Args[1], r, func() { r.Int(0) }); ok {
		r.Int(int64(h.Length(tx)))
	}
}

func hstrlen(tx *engine.Tx, c *command.Call, r command.Reply) {
	if _, h, ok := engine.Find[*store.Hash](tx, c.Args[1], r); ok {
		val, _ := h.Get(tx, c.Args[2])
		r.Int(int64(len(val)))
	}
}

func hexists(tx *engine.Tx, c *command.Call, r command.Reply) {
	if _, h, ok := engine.Find[*store.Hash](tx, c.Args[1], r); ok {
		_, exists := h.Get(tx, c.Args[2])
		r.Int(engine.BoolInt(exists))
	}
}

func hkeys(tx *engine.Tx, c *command.Call, r command.Reply) {
	h, ok := engine.FindOr[*store.Hash](tx, c.Args[1], r, func() { r.Array(0) })
	if !ok || !tx.AffordAll(h) {
		return
	}
	r.Array(h.Length(tx))
	for field := range h.Present(tx) {
		r.BulkString(field)
	}
}

func hvals(tx *engine.Tx, c *command.Call, r command.Reply) {
	h, ok := engine.FindOr[*store.Hash](tx, c.Args[1], r, func() { r.Array(0) })
	if !ok || !tx.AffordAll(h) {
		return
	}
	r.Array(h.Length(tx))
	for _, val := range h.Present(tx) {
		r.BulkString(val)
	}
}

func hgetall(tx *engine.Tx, c *command.Call, r command.Reply) {
	h, ok := engine.FindOr[*store.Hash](tx, c.Args[1], r, func() { r.Map(0) })
	if !ok || !tx.AffordAll(h) {
		return
	}
	r.Map(h.Length(tx))
	for field, val := range h.Present(tx) {
		r.BulkString(field)
		r.BulkString(val)
	}
}

func hscan(tx *engine.Tx, c *command.Call, r command.Reply) {
	h, o, ok := cmdutil.BeginScan[*store.Hash](tx, c, "novalues", r)
	if !ok {
		return
	}
	var found []string
	page := scanpage.New(tx.State.Level, o.Cursor, o.PageSize())
	next := h.Fields.ScanPage(page, func(field, val string) {
		if !o.Matches(field) || tx.IsExpired(h.Deadline(field)) {
			return
		}
		found = append(found, field)
		if !o.Bare {
			found = append(found, val)
		}
	})
	cmdutil.ReplyScan(next, found, r)
}
