package hashes

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

var hashExpireCommands = []engine.Command{
	group.Write("hexpire key seconds condition[NX | XX | GT | LT] FIELDS fields(numfields field...)",
		-6, "7.4.0", command.Fast, command.Update, hexpire,
		"Sets the time to live of hash fields, in seconds.", "O(N) for N fields").WithPropagation(propagateFieldsGone),
	group.Write("hpexpire key milliseconds condition[NX | XX | GT | LT] FIELDS fields(numfields field...)",
		-6, "7.4.0", command.Fast, command.Update, hpexpire,
		"Sets the time to live of hash fields, in milliseconds.", "O(N) for N fields").
		WithPropagation(propagateFieldsGone),
	group.Write("hexpireat key unix-time-seconds condition[NX | XX | GT | LT] FIELDS fields(numfields field...)",
		-6, "7.4.0", command.Fast, command.Update, hexpireat,
		"Sets the expiration time of hash fields as a Unix timestamp in seconds.", "O(N) for N fields").
		WithPropagation(propagateFieldsGone),
	group.Write("hpexpireat key unix-time-milliseconds condition[NX | XX | GT | LT] FIELDS fields(numfields field...)",
		-6, "7.4.0", command.Fast, command.Update, hpexpireat,
		"Sets the expiration time of hash fields as a Unix timestamp in milliseconds.", "O(N) for N fields").
		WithPropagation(propagateFieldsGone),
	group.Read("httl key FIELDS fields(numfields field...)", -5, "7.4.0", command.Fast, command.Access, httl,
		"Returns the time to live of hash fields, in seconds.", "O(N) for N fields"),
	group.Read("hpttl key FIELDS fields(numfields field...)", -5, "7.4.0", command.Fast, command.Access, hpttl,
		"Returns the time to live of hash fields, in milliseconds.", "O(N) for N fields"),
	group.Read("hexpiretime key FIELDS fields(numfields field...)",
		-5, "7.4.0", command.Fast, command.Access, hexpiretime,
		"Returns the expiration time of hash fields as a Unix timestamp in seconds.", "O(N) for N fields"),
	group.Read("hpexpiretime key FIELDS fields(numfields field...)",
		-5, "7.4.0", command.Fast, command.Access, hpexpiretime,
		"Returns the expiration time of hash fields as a Unix timestamp in milliseconds.", "O(N) for N fields"),
	group.Write("hpersist key FIELDS fields(numfields field...)", -5, "7.4.0", command.Fast, command.Update, hpersist,
		"Removes the expiration time of hash fields.", "O(N) for N fields").WithPropagation(propagateFieldsGone),
}

const (
	errFieldsMissing     = "ERR Mandatory argument FIELDS is missing or not at the right position"
	errFieldsNumber      = "ERR Number of fields must be a positive integer"
	errNumFieldsPositive = "ERR Parameter `numFields` should be greater than 0" // the HEXPIRE family's wording
	errFieldsMatch       = "ERR The `numfields` parameter must match the number of arguments"
	errExpireNegative    = "ERR invalid expire time, must be >= 0"
)

// These are the per-field replies of HEXPIRE, HTTL and HPERSIST.
const (
	fieldAbsent  = -2
	fieldNoTTL   = -1
	fieldSkipped = 0 // NX, XX, GT or LT was not met
	fieldUpdated = 1
	fieldRemoved = 2 // the new deadline is in the past
)

// parseFields parses "FIELDS numfields field...", which must end the arguments. badNumber is the error for a numfields
// that is not a positive integer.
func parseFields(args [][]byte, badNumber string, r command.Reply) (fields [][]byte, ok bool) {
	if !engine.IsOption(args[0], "fields") {
		r.Error(errFieldsMissing)
		return nil, false
	}
	fields = args[2:]
	n, ok := cmdutil.CountArg(args[1], 1, badNumber, r)
	if ok && n != int64(len(fields)) {
		r.Error(errFieldsMatch)
		return nil, false
	}
	return fields, ok
}

func hexpire(tx *engine.Tx, c *command.Call, r command.Reply) {
	hexpireGeneric(tx, c, r, tx.Clock, 1000)
}
func hpexpire(tx *engine.Tx, c *command.Call, r command.Reply)   { hexpireGeneric(tx, c, r, tx.Clock, 1) }
func hexpireat(tx *engine.Tx, c *command.Call, r command.Reply)  { hexpireGeneric(tx, c, r, 0, 1000) }
func hpexpireat(tx *engine.Tx, c *command.Call, r command.Reply) { hexpireGeneric(tx, c, r, 0, 1) }

// hexpireGeneric gives fields a deadline of base + argument*unit milliseconds.
func hexpireGeneric(tx *engine.Tx, c *command.Call, r command.Reply, base, unit int64) {
	it, h, ok := engine.Find[*store.Hash](tx, c.Args[1], r)
	if !ok {
		return
	}
	at, ok := fieldDeadlineArg(c, c.Args[2], base, unit, r)
	if !ok {
		return
	}
	parse := parseExpireOptions
	if !tx.HasLevel(release.LevelCompat) {
		parse = parseExpireOptionsInOrder
	}
	o, fields, ok := parse(c.Args[3:], r)
	if !ok {
		return
	}
	if h, names, changed := changeFields(tx, h, fields, r, func(h *store.Hash, field []byte) int { return expireField(h, tx, field, at, o) }); changed {
		tx.Patch(c.Args[1]).EveryMember(fields, 1)
		storeAfterExpire(tx, c.Args[1], it, h, at, names)
	}
}

// parseExpireOptions parses the condition and the fields of HEXPIRE, in either order. Unlike EXPIRE, it accepts only
// one kind of condition.
func parseExpireOptions(args [][]byte, r command.Reply) (o engine.ExpireConditions, fields [][]byte, ok bool) {
	var parsed fieldOptions
	conflict, errText := false, ""
	for len(args) > 0 && errText == "" {
		used := 1
		if !engine.IsOption(args[0], "fields") {
			next, unknown := engine.ParseExpireConditions(args[:1])
			if unknown != "" {
				errText = "ERR unknown argument: " + string(args[0])
			}
			o, conflict = next, conflict || o != next && o != engine.ExpireConditions{}
		} else if parsed.fields == nil && len(args) < 3 {
			errText = "ERR FIELDS requires at least numfields and one field argument"
		} else if used, errText = parsed.parseFields(args, false); errText == errFieldsBad {
			errText = errNumFieldsPositive
		}
		args = args[used:]
	}
	switch {
	case errText != "":
		r.Error(errText)
	case parsed.fields == nil:
		r.Error("ERR missing FIELDS argument")
	case conflict:
		r.Error("ERR Multiple condition flags specified")
	default:
		ok = true
	}
	return o, parsed.fields, ok
}

// parseExpireOptionsInOrder requires the condition before the fields, as Redis 7.4 does.
func parseExpireOptionsInOrder(args [][]byte, r command.Reply) (o engine.ExpireConditions, fields [][]byte, ok bool) {
	o, errText := engine.ParseExpireConditions(args[:1])
	if errText == "" {
		args = args[1:]
	}
	fields, ok = parseFields(args, errNumFieldsPositive, r)
	return o, fields, ok
}

// changeFields calls change for each field, on a writable version of h or on nil if h is nil, and replies with the
// results. It returns that version, the fields that have changed, and whether there are any.
func changeFields(tx *engine.Tx, h *store.Hash, fields [][]byte, r command.Reply, change func(h *store.Hash, field []byte) (code int)) (
	writable *store.Hash, names engine.FieldList, changed bool,
) {
	r.Array(len(fields))
	if h != nil {
		h = engine.Writable(tx, h, store.NewHash)
	}
	names = tx.NewFieldList()
	for _, field := range fields {
		code := change(h, field)
		if code > fieldSkipped {
			changed = true
			names.Add(store.UnsafeString(field))
		}
		r.Int(int64(code))
	}
	return h, names, changed
}

// fieldDeadlineArg returns base + arg*unit as a Unix time in milliseconds.
func fieldDeadlineArg(c *command.Call, arg []byte, base, unit int64, r command.Reply) (at int64, ok bool) {
	n, ok := cmdutil.IntAtLeast(arg, 0, errExpireNegative, r)
	if ok && (n > store.FieldDeadlineMax/unit || n*unit > store.FieldDeadlineMax-base) {
		r.Error(engine.ErrExpireTime(c))
		return 0, false
	}
	return base + n*unit, ok
}

// expireField sets a field's deadline, or removes the field if the deadline has passed. h may be nil.
func expireField(h *store.Hash, tx *engine.Tx, field []byte, at int64, o engine.ExpireConditions) (code int) {
	name := store.UnsafeString(field)
	if _, exists := h.Get(tx, field); !exists {
		return fieldAbsent
	}
	switch {
	case !o.Allow(h.Deadline(name), at):
		return fieldSkipped
	case at <= tx.Now:
		h.Remove(tx, name)
		return fieldRemoved
	}
	h.SetDeadline(name, at)
	return fieldUpdated
}

// storeAfterExpire stores a hash after expireField has changed it, and emits the matching event.
func storeAfterExpire(tx *engine.Tx, key []byte, it *store.Item, h *store.Hash, at int64, names engine.FieldList) {
	if at <= tx.Now {
		tx.HashEvent("hdel", key, names, tx.Store(key, it, h))
		return
	}
	tx.Store(key, it, h)
	tx.HashEvent("hexpire", key, names, true)
}

func hpersist(tx *engine.Tx, c *command.Call, r command.Reply) {
	it, h, ok := engine.Find[*store.Hash](tx, c.Args[1], r)
	if !ok {
		return
	}
	fields, ok := parseFields(c.Args[2:], errFieldsNumber, r)
	if !ok {
		return
	}
	if h, names, changed := changeFields(tx, h, fields, r, func(h *store.Hash, field []byte) int { return persistField(h, tx, field) }); changed {
		tx.Patch(c.Args[1]).EveryMember(fields, 1)
		tx.Store(c.Args[1], it, h)
		tx.HashEvent("hpersist", c.Args[1], names, true)
	}
}

// persistField removes a field's TTL. h may be nil.
func persistField(h *store.Hash, tx *engine.Tx, field []byte) (code int) {
	if _, exists := h.Get(tx, field); !exists {
		return fieldAbsent
	}
	if h.ClearDeadline(store.UnsafeString(field)) == 0 {
		return fieldNoTTL
	}
	return fieldUpdated
}

func httl(tx *engine.Tx, c *command.Call, r command.Reply) {
	replyFieldDeadlines(tx, c, r, func(at int64) int64 { return ceilSeconds(max(0, at-tx.Clock)) })
}

func hpttl(tx *engine.Tx, c *command.Call, r command.Reply) {
	replyFieldDeadlines(tx, c, r, func(at int64) int64 { return max(0, at-tx.Clock) })
}

func hexpiretime(tx *engine.Tx, c *command.Call, r command.Reply) {
	replyFieldDeadlines(tx, c, r, ceilSeconds)
}

func hpexpiretime(tx *engine.Tx, c *command.Call, r command.Reply) {
	replyFieldDeadlines(tx, c, r, func(at int64) int64 { return at })
}

// ceilSeconds rounds up, as Redis does for field TTLs. Key TTLs are rounded to the nearest second instead.
func ceilSeconds(ms int64) int64 { return (ms + 999) / 1000 }

// replyFieldDeadlines replies with each field's deadline as converted by show.
func replyFieldDeadlines(tx *engine.Tx, c *command.Call, r command.Reply, show func(at int64) int64) {
	_, h, ok := engine.Find[*store.Hash](tx, c.Args[1], r)
	if !ok {
		return
	}
	fields, ok := parseFields(c.Args[2:], errFieldsNumber, r)
	if !ok {
		return
	}
	r.Array(len(fields))
	for _, field := range fields {
		_, exists := h.Get(tx, field)
		switch {
		case !exists:
			r.Int(fieldAbsent)
		case h.Deadline(store.UnsafeString(field)) == 0:
			r.Int(fieldNoTTL)
		default:
			r.Int(show(h.Deadline(store.UnsafeString(field))))
		}
	}
}
