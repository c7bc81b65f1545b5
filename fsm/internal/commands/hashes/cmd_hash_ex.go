package hashes

import (
	"math"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

var hashExCommands = []engine.Command{
	group.Write("hgetdel key FIELDS fields(numfields field...)",
		-5, "8.0.0", command.Fast, command.Access|command.Delete, hgetdel,
		"Returns the values of hash fields and removes the fields.", "O(N) for N fields").
		WithPropagation(propagateFieldsGone),
	group.Write("hgetex key expiration[EX seconds | PX milliseconds | EXAT unix-time-seconds | "+
		"PXAT unix-time-milliseconds | PERSIST] FIELDS fields(numfields field...)",
		-5, "8.0.0", command.Fast, command.Access|command.Update, hgetex,
		"Returns the values of hash fields and sets or clears their time to live.", "O(N) for N fields").
		WithPropagation(propagateFieldsGone),
	group.Write("hsetex key key-condition[NX | XX]@9.0.0 condition[FNX | FXX] "+
		"expiration[EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | KEEPTTL] "+
		"FIELDS fields(numfields data(field value)...)",
		-6, "8.0.0", command.DenyOOM|command.Fast, command.Update, hsetex,
		"Sets the values of hash fields and their time to live.", "O(N) for N fields").
		WithPropagation(propagateFieldsSet),
}

func hgetdel(tx *engine.Tx, c *command.Call, r command.Reply) {
	it, h, ok := engine.Find[*store.Hash](tx, c.Args[1], r)
	if !ok {
		return
	}
	fields, ok := parseFields(c.Args[2:], errFieldsNumber, r)
	if !ok {
		return
	}
	r.Array(len(fields))
	// Remove drops an expired field too, so it must not be called unless the hash is stored afterwards.
	if h == nil || !hasAnyField(h, tx, fields) {
		for range fields {
			r.Null()
		}
		return
	}
	h = engine.Writable(tx, h, store.NewHash)
	tx.Patch(c.Args[1]).EveryMember(fields, 1)
	names := tx.NewFieldList()
	for _, field := range fields {
		replyField(h, tx, field, r)
		if h.Remove(tx, store.UnsafeString(field)) {
			names.Add(store.UnsafeString(field))
		}
	}
	tx.HashEvent("hdel", c.Args[1], names, tx.Store(c.Args[1], it, h))
}

// fieldOptions holds the arguments of HGETEX and HSETEX, which may follow the key in any order.
type fieldOptions struct {
	nx, xx   bool // Valkey's conditions that the key is missing, or exists
	fnx, fxx bool // the conditions that none of the fields exist, or all do
	how      engine.TTLMode
	at       int64
	fields   [][]byte // field-value pairs for HSETEX
}

const (
	errFieldsTwice  = "ERR FIELDS keyword specified multiple times"
	errFieldsBad    = "ERR invalid number of fields"
	errFieldsShort  = "ERR wrong number of arguments"
	errNoExpireTime = "ERR missing expire time"
	errFieldsOneOf  = "ERR Only one of FXX or FNX arguments can be specified"
)

// parseFieldOptions parses the arguments of HSETEX if values is set, and those of HGETEX otherwise.
func parseFieldOptions(tx *engine.Tx, c *command.Call, values bool, r command.Reply) (o fieldOptions, ok bool) {
	for args := c.Args[2:]; len(args) > 0; {
		var errText string
		used := 1
		how, argument := engine.TTLOption(args[0], !values)
		nx, xx := engine.IsOption(args[0], "nx"), engine.IsOption(args[0], "xx")
		switch fnx, fxx := engine.IsOption(args[0], "fnx"), engine.IsOption(args[0], "fxx"); {
		case engine.IsOption(args[0], "fields"):
			used, errText = o.parseFields(args, values)
			if errText == errFieldsShort && len(args) == 1 && tx.HasLevel(release.LevelCompat) {
				errText = command.ErrWrongArgs(c.Spec)
			}
		case values && (fnx || fxx):
			if o.fnx || o.fxx {
				errText = errFieldsOneOf
			}
			o.fnx, o.fxx = fnx, fxx
		case values && (nx || xx) && tx.HasLevel(release.LevelCommands):
			o.nx, o.xx = o.nx || nx, o.xx || xx
			if o.nx && o.xx {
				errText = command.ErrSyntax
			}
		case how == engine.TTLNone:
			errText = "ERR unknown argument: " + string(args[0])
		case o.how != engine.TTLNone:
			errText = errOneExpiry(values)
		case argument && len(args) == 1:
			errText = errNoExpireTime
		default:
			o.how = how
			if !argument {
				break
			}
			used = 2
			base, unit := ttlScale(how, tx.Clock)
			if o.at, ok = fieldDeadlineArg(c, args[1], base, unit, r); !ok {
				return o, false
			}
		}
		if errText != "" {
			r.Error(errText)
			return o, false
		}
		args = args[used:]
	}
	if o.fields == nil {
		r.Error(errFieldsMissing)
	}
	return o, o.fields != nil
}

// parseFields parses "FIELDS numfields field..." and returns the number of arguments consumed.
func (o *fieldOptions) parseFields(args [][]byte, values bool) (used int, errText string) {
	if o.fields != nil {
		return 0, errFieldsTwice
	}
	if len(args) < 2 {
		return 0, errFieldsShort
	}
	n, ok := command.ParseInt(args[1])
	if !ok || n < 1 || n > math.MaxInt32 {
		return 0, errFieldsBad
	}
	if values {
		n *= 2
	}
	if n > int64(len(args)-2) {
		return 0, errFieldsShort
	}
	used = 2 + int(n)
	o.fields = args[2:used]
	return used, ""
}

func errOneExpiry(values bool) string {
	if values {
		return "ERR Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be specified"
	}
	return "ERR Only one of EX, PX, EXAT, PXAT or PERSIST arguments can be specified"
}

// ttlScale returns the origin and the unit, both in milliseconds, of an expiration option.
func ttlScale(how engine.TTLMode, now int64) (base, unit int64) {
	unit = 1
	if how == engine.TTLSeconds || how == engine.TTLAtSeconds {
		unit = 1000
	}
	if how == engine.TTLSeconds || how == engine.TTLMillis {
		base = now
	}
	return base, unit
}

func (o *fieldOptions) setsTTL() bool {
	return o.how != engine.TTLNone && o.how != engine.TTLKeep && o.how != engine.TTLPersist
}

func hgetex(tx *engine.Tx, c *command.Call, r command.Reply) {
	if !tx.HasLevel(release.LevelCompat) { // older builds check the options before the type
		if _, ok := parseFieldOptions(tx, c, false, r); !ok {
			return
		}
	}
	it, h, ok := engine.Find[*store.Hash](tx, c.Args[1], r)
	if !ok {
		return
	}
	o, ok := parseFieldOptions(tx, c, false, r)
	if !ok {
		return
	}
	if h != nil && o.how != engine.TTLNone {
		h = engine.Writable(tx, h, store.NewHash)
		tx.Patch(c.Args[1]).EveryMember(o.fields, 1)
	}
	r.Array(len(o.fields))
	changed, names := false, tx.NewFieldList()
	for _, field := range o.fields {
		replyField(h, tx, field, r)
		code := fieldSkipped
		switch {
		case h == nil || o.how == engine.TTLNone:
		case o.how == engine.TTLPersist:
			code = persistField(h, tx, field)
		default:
			code = expireField(h, tx, field, o.at, engine.ExpireConditions{})
		}
		if code > fieldSkipped {
			changed = true
			names.Add(store.UnsafeString(field))
		}
	}
	switch {
	case !changed:
	case o.how == engine.TTLPersist:
		tx.Store(c.Args[1], it, h)
		tx.HashEvent("hpersist", c.Args[1], names, true)
	default:
		storeAfterExpire(tx, c.Args[1], it, h, o.at, names)
	}
}

func hsetex(tx *engine.Tx, c *command.Call, r command.Reply) {
	o, ok := parseFieldOptions(tx, c, true, r)
	if !ok {
		return
	}
	it, h, ok := engine.Find[*store.Hash](tx, c.Args[1], r)
	if !ok {
		return
	}
	if o.nx && it != nil || o.xx && it == nil || !o.conditionMet(tx, h) {
		r.Int(0)
		return
	}
	h = engine.Writable(tx, h, store.NewHash)
	tx.Patch(c.Args[1]).EveryMember(o.fields, 2)
	if o.setsTTL() && o.at <= tx.Now {
		for i := 0; i < len(o.fields); i += 2 {
			h.Remove(tx, store.UnsafeString(o.fields[i]))
		}
	} else {
		o.set(tx, h)
	}
	r.Int(1)
	if it == nil && h.Size() == 0 {
		return // the key was never created, so there are no events
	}
	names := tx.FieldsOf(o.fields, 2)
	tx.HashEvent("hset", c.Args[1], names, true)
	if o.setsTTL() {
		storeAfterExpire(tx, c.Args[1], it, h, o.at, names)
		return
	}
	tx.Store(c.Args[1], it, h)
}

// conditionMet reports whether the FNX or FXX condition is met. h may be nil.
func (o *fieldOptions) conditionMet(tx *engine.Tx, h *store.Hash) bool {
	for i := 0; i < len(o.fields) && (o.fnx || o.fxx); i += 2 {
		if _, exists := h.Get(tx, o.fields[i]); exists != o.fxx {
			return false
		}
	}
	return true
}

// set writes the fields and their TTLs.
func (o *fieldOptions) set(tx *engine.Tx, h *store.Hash) {
	h.GrowFor(o.fields...)
	for i := 0; i < len(o.fields); i += 2 {
		field, val := store.UnsafeString(o.fields[i]), store.UnsafeString(o.fields[i+1])
		switch {
		case o.how == engine.TTLKeep:
			h.Update(tx, field, val)
		case o.setsTTL():
			h.Update(tx, field, val)
			h.SetDeadline(field, o.at)
		default:
			h.Put(tx, field, val)
		}
	}
}
