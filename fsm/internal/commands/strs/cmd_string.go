package strs

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/store"
)

var stringCommands = []engine.Command{
	group.Read("get key", 2, "1.0.0", command.Fast, command.Access, get,
		"Returns the string value of a key.", "O(1)"),
	group.Write("set key value condition[NX | XX | IFEQ ifeq-match-value@8.4.0 | IFNE ifne-match-value@8.4.0 | "+
		"IFDEQ ifdeq-match-digest@8.4.0 | IFDNE ifdne-match-digest@8.4.0]@2.6.12 "+
		"[GET]@6.2.0 expiration[EX seconds@2.6.12 | PX milliseconds@2.6.12 | EXAT unix-time-seconds@6.2.0 | "+
		"PXAT unix-time-milliseconds@6.2.0 | KEEPTTL@6.0.0]",
		-3, "1.0.0", command.DenyOOM, command.Access|command.Update|command.VariableFlags, set,
		"Sets the string value of a key, overwriting a value of any type.", "O(1)").
		WithNoOp(engine.NoOp{Keys: keyOfSetWithNX, IfPresent: true}),
	{Spec: command.Spec{
		Syntax: "setnx key value",
		Arity:  3, Flags: command.Write | command.DenyOOM | command.Fast, Group: "string", Since: "1.0.0",
		Keys:    engine.OneKey(command.OW | command.Insert),
		Summary: "Sets the string value of a key that does not exist.", Complexity: "O(1)",
	}, Run: setnx, NoOp: engine.NoOp{Keys: keyOfSetnx, IfPresent: true}},
	{Spec: command.Spec{
		Syntax: "setex key seconds value",
		Arity:  4, Flags: command.Write | command.DenyOOM, Group: "string", Since: "2.0.0",
		Keys:    engine.OneKey(command.OW | command.Update),
		Summary: "Sets the string value and the time to live of a key, in seconds.", Complexity: "O(1)",
	}, Run: setex},
	{Spec: command.Spec{
		Syntax: "psetex key milliseconds value",
		Arity:  4, Flags: command.Write | command.DenyOOM, Group: "string", Since: "2.6.0",
		Keys:    engine.OneKey(command.OW | command.Update),
		Summary: "Sets the string value and the time to live of a key, in milliseconds.", Complexity: "O(1)",
	}, Run: psetex},
	{Spec: command.Spec{
		Syntax: "getset key value",
		Arity:  3, Flags: command.Write | command.DenyOOM | command.Fast, Group: "string", Since: "1.0.0",
		Keys:       engine.OneKey(command.RW | command.Access | command.Update),
		Deprecated: "6.2.0", ReplacedBy: "`SET` with the `GET` option",
		Summary: "Sets the string value of a key and returns what it was.", Complexity: "O(1)",
	}, Run: getset},
	group.Write("getdel key", 2, "6.2.0", command.Fast, command.Access|command.Delete, getdel,
		"Returns the string value of a key and removes the key.", "O(1)"),
	group.Write("getex key expiration[EX seconds | PX milliseconds | EXAT unix-time-seconds | "+
		"PXAT unix-time-milliseconds | PERSIST]",
		-2, "6.2.0", command.Fast, command.Access|command.Update, getex,
		"Returns the string value of a key and sets or clears its time to live.", "O(1)").
		WithPropagation(cmdutil.PropagateDeadline),
	{Spec: command.Spec{
		Syntax: "mget key...", Arity: -2, Flags: command.ReadOnly | command.Fast, Group: "string", Since: "1.0.0",
		Keys: engine.ManyKeys(1, command.RO|command.Access), Tips: []string{"request_policy:multi_shard"},
		Summary: "Returns the string values of several keys.", Complexity: "O(N) for N keys",
	}, Run: mget},
	{Spec: command.Spec{
		Syntax: "mset (key value)...",
		Arity:  -3, Flags: command.Write | command.DenyOOM, Group: "string", Since: "1.0.1",
		Keys:    engine.ManyKeys(2, command.OW|command.Update),
		Tips:    []string{"request_policy:multi_shard", "response_policy:all_succeeded"},
		Summary: "Sets the string values of several keys at once.", Complexity: "O(N) for N keys",
	}, Run: mset, Propagate: engine.Verbatim},
	{Spec: command.Spec{
		Syntax: "msetnx (key value)...",
		Arity:  -3, Flags: command.Write | command.DenyOOM, Group: "string", Since: "1.0.1",
		Keys:    engine.ManyKeys(2, command.OW|command.Insert),
		Tips:    []string{"request_policy:multi_shard", "response_policy:agg_min"},
		Summary: "Sets the string values of several keys at once, unless one of them exists.", Complexity: "O(N) for N keys",
	}, Run: msetnx, Propagate: engine.Verbatim},
}

// lookupString looks up a string key. It returns nil for a missing key and replies WRONGTYPE for another type.
func lookupString(tx *engine.Tx, key []byte, r command.Reply) (it *store.Item, ok bool) {
	it = tx.Lookup(key)
	if it != nil && it.Kind() != store.KindString {
		r.Error(command.ErrWrongType)
		return nil, false
	}
	return it, true
}

// replyString writes the value of an item, or null for nil.
func replyString(tx *engine.Tx, it *store.Item, r command.Reply) {
	if it == nil {
		r.Null()
		return
	}
	tx.ReplyValue(it.Value(), r)
}

// lookupGet looks up a string for a write that returns the old value. As in Redis, it counts as a keyspace hit or miss.
func lookupGet(tx *engine.Tx, key []byte, r command.Reply) (it *store.Item, ok bool) {
	defer tx.AsRead()()
	return lookupString(tx, key, r)
}

// setString sets a key and emits the keyspace events. timed is true if the command set the TTL rather than kept it.
func setString(tx *engine.Tx, key []byte, v store.Value, at int64, timed bool) {
	tx.Set(key, v, at)
	tx.Event(command.EventString, "set", key)
	if timed {
		tx.Event(command.EventGeneric, "expire", key)
	}
	if at != 0 && at <= tx.Now {
		tx.Event(command.EventExpired, "expired", key)
	}
}

func get(tx *engine.Tx, c *command.Call, r command.Reply) {
	if it, ok := lookupString(tx, c.Args[1], r); ok {
		replyString(tx, it, r)
	}
}

// setOptions are the options of SET and GETEX.
type setOptions struct {
	nx, xx, get bool
	cond        valueCondition // mutually exclusive with NX and XX
	engine.Expiry
}

// parseSetOptions parses the options of SET or GETEX. As in Redis, only one kind of expiration option may appear, but
// it may be repeated, and the last value wins.
func parseSetOptions(args [][]byte, getex bool) (o setOptions, ok bool) {
	for i := 0; i < len(args); i++ {
		opt := args[i]
		switch {
		case !getex && engine.IsOption(opt, "nx") && !o.xx && o.cond.kind == noCondition:
			o.nx = true
		case !getex && engine.IsOption(opt, "xx") && !o.nx && o.cond.kind == noCondition:
			o.xx = true
		case !getex && ifOption(opt) != noCondition && !o.nx && !o.xx && o.cond.kind == noCondition && i+1 < len(args):
			i++
			o.cond = valueCondition{ifOption(opt), args[i]}
		case !getex && engine.IsOption(opt, "get"):
			o.get = true
		default:
			how, argument := engine.TTLOption(opt, getex)
			if how == engine.TTLNone || (o.Mode != engine.TTLNone && o.Mode != how) {
				return o, false
			}
			o.Mode = how
			if !argument {
				continue
			}
			if i++; i == len(args) {
				return o, false
			}
			o.Arg = args[i]
		}
	}
	return o, true
}

// keyOfSetWithNX returns the key of a SET that has the option NX, or nil.
func keyOfSetWithNX(args [][]byte) [][]byte {
	if o, ok := parseSetOptions(args[3:], false); ok && o.nx {
		return args[1:2]
	}
	return nil
}

func set(tx *engine.Tx, c *command.Call, r command.Reply) {
	o, ok := parseSetOptions(c.Args[3:], false)
	if !ok {
		r.Error(command.ErrSyntax)
		return
	}
	at, ok := o.Expiry.Deadline(tx, c, r)
	if !ok {
		return
	}
	var it *store.Item
	if o.get {
		it = engine.LookupSource(tx, c.Args[1])
	} else {
		it = tx.Lookup(c.Args[1])
	}
	if it != nil && (o.get || o.cond.kind != noCondition) && it.Kind() != store.KindString {
		r.Error(command.ErrWrongType)
		return
	}
	refused, ok := o.conditionFails(tx, it, r)
	if !ok {
		return
	}
	switch {
	case o.get:
		replyString(tx, it, r)
	case refused:
		r.Null()
	default:
		r.Simple("OK")
	}
	if refused {
		return
	}
	timed := at != 0
	if o.Mode == engine.TTLKeep && it != nil {
		at = it.ExpireAt()
	}
	setString(tx, c.Args[1], store.StringValue(c.Args[2]), at, timed)
}

// conditionFails reports whether NX, XX or an IF condition prevents the SET. it is nil for a missing key.
func (o *setOptions) conditionFails(tx *engine.Tx, it *store.Item, r command.Reply) (refused, ok bool) {
	switch {
	case o.cond.kind == noCondition:
		return (o.nx && it != nil) || (o.xx && it == nil), true
	case it == nil:
		return !o.cond.negated(), true
	}
	holds, ok := o.cond.matches(tx, it.Value(), r)
	return !holds, ok
}

func keyOfSetnx(args [][]byte) [][]byte { return args[1:2] }

func setnx(tx *engine.Tx, c *command.Call, r command.Reply) {
	if tx.Lookup(c.Args[1]) != nil {
		r.Int(0)
		return
	}
	setString(tx, c.Args[1], store.StringValue(c.Args[2]), 0, false)
	r.Int(1)
}

func setex(tx *engine.Tx, c *command.Call, r command.Reply) { setWithTTL(tx, c, r, engine.TTLSeconds) }

func psetex(tx *engine.Tx, c *command.Call, r command.Reply) { setWithTTL(tx, c, r, engine.TTLMillis) }

func setWithTTL(tx *engine.Tx, c *command.Call, r command.Reply, how engine.TTLMode) {
	at, ok := engine.Expiry{Mode: how, Arg: c.Args[2]}.Deadline(tx, c, r)
	if !ok {
		return
	}
	setString(tx, c.Args[1], store.StringValue(c.Args[3]), at, true)
	r.Simple("OK")
}

func getset(tx *engine.Tx, c *command.Call, r command.Reply) {
	it, ok := lookupGet(tx, c.Args[1], r)
	if !ok {
		return
	}
	replyString(tx, it, r)
	setString(tx, c.Args[1], store.StringValue(c.Args[2]), 0, false)
}

func getdel(tx *engine.Tx, c *command.Call, r command.Reply) {
	it, ok := lookupGet(tx, c.Args[1], r)
	if !ok {
		return
	}
	replyString(tx, it, r)
	if it != nil {
		tx.DeleteAndNotify(c.Args[1], it)
	}
}

func getex(tx *engine.Tx, c *command.Call, r command.Reply) {
	o, ok := parseSetOptions(c.Args[2:], true)
	if !ok {
		r.Error(command.ErrSyntax)
		return
	}
	it, ok := lookupGet(tx, c.Args[1], r)
	if !ok {
		return
	}
	if it == nil { // as in Redis, the expiration is not validated for a missing key
		r.Null()
		return
	}
	at, ok := o.Expiry.Deadline(tx, c, r)
	if !ok {
		return
	}
	tx.ReplyValue(it.Value(), r)
	switch {
	case at != 0:
		tx.SetTTL(c.Args[1], it, at)
	case o.Mode == engine.TTLPersist && it.ExpireAt() != 0:
		tx.Persist(c.Args[1], it)
	}
}

func mget(tx *engine.Tx, c *command.Call, r command.Reply) {
	r.Array(len(c.Args) - 1)
	for _, key := range c.Args[1:] {
		it := tx.Lookup(key)
		if it != nil && it.Kind() != store.KindString {
			it = nil
		}
		replyString(tx, it, r)
	}
}

func mset(tx *engine.Tx, c *command.Call, r command.Reply) {
	if len(c.Args)%2 == 0 {
		r.Error(command.ErrWrongArgs(c.Spec))
		return
	}
	setPairs(tx, c.Args[1:])
	r.Simple("OK")
}

func msetnx(tx *engine.Tx, c *command.Call, r command.Reply) {
	if len(c.Args)%2 == 0 {
		r.Error(command.ErrWrongArgs(c.Spec))
		return
	}
	for i := 1; i < len(c.Args); i += 2 {
		if tx.Lookup(c.Args[i]) != nil {
			r.Int(0)
			return
		}
	}
	setPairs(tx, c.Args[1:])
	r.Int(1)
}

func setPairs(tx *engine.Tx, pairs [][]byte) {
	for i := 0; i < len(pairs); i += 2 {
		setString(tx, pairs[i], store.StringValue(pairs[i+1]), 0, false)
	}
}
