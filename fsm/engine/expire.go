package engine

import (
	"math"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// TTLMode says what an option of SET or GETEX does with a key's deadline.
type TTLMode uint8

const (
	TTLNone      TTLMode = iota
	TTLSeconds           // EX: seconds from now
	TTLMillis            // PX: milliseconds from now
	TTLAtSeconds         // EXAT: seconds since 1970
	ttlAtMillis          // PXAT: milliseconds since 1970
	TTLKeep              // KEEPTTL
	TTLPersist           // PERSIST
)

// Expiry is a deadline as the client wrote it.
type Expiry struct {
	Mode TTLMode
	Arg  []byte
}

// TTLOption parses the name of an expiry option of SET or GETEX. argument reports whether a number follows it.
func TTLOption(opt []byte, getex bool) (how TTLMode, argument bool) {
	switch {
	case IsOption(opt, "ex"):
		return TTLSeconds, true
	case IsOption(opt, "px"):
		return TTLMillis, true
	case IsOption(opt, "exat"):
		return TTLAtSeconds, true
	case IsOption(opt, "pxat"):
		return ttlAtMillis, true
	case !getex && IsOption(opt, "keepttl"):
		return TTLKeep, false
	case getex && IsOption(opt, "persist"):
		return TTLPersist, false
	}
	return TTLNone, false
}

// Deadline returns the deadline in Unix milliseconds, or 0 if none was given. On failure it replies with an error and
// returns false.
func (e Expiry) Deadline(tx *Tx, c *command.Call, r command.Reply) (at int64, ok bool) {
	if e.Arg == nil {
		return 0, true
	}
	n, ok := IntArg(e.Arg, r)
	if !ok {
		return 0, false
	}
	seconds := e.Mode == TTLSeconds || e.Mode == TTLAtSeconds
	if n <= 0 || seconds && n > math.MaxInt64/1000 {
		r.Error(ErrExpireTime(c))
		return 0, false
	}
	if seconds {
		n *= 1000
	}
	if e.Mode == TTLSeconds || e.Mode == TTLMillis {
		if n > math.MaxInt64-tx.Clock {
			r.Error(ErrExpireTime(c))
			return 0, false
		}
		n += tx.Clock
	}
	return n, true
}

// ErrExpireTime is Redis's error for a time that is out of range.
func ErrExpireTime(c *command.Call) string {
	return "ERR invalid expire time in '" + c.Spec.Name + "' command"
}

// SetTTL sets the deadline of an existing key. A deadline in the past deletes the key.
func (tx *Tx) SetTTL(key []byte, it *store.Item, at int64) {
	if at <= tx.Now {
		tx.DeleteAndNotify(key, it)
		return
	}
	tx.expireAt(it, at)
	tx.Event(command.EventGeneric, "expire", key)
}

// Persist removes the deadline of an existing key.
func (tx *Tx) Persist(key []byte, it *store.Item) {
	tx.expireAt(it, 0)
	tx.Event(command.EventGeneric, "persist", key)
}

// ExpireConditions are the options of the EXPIRE family.
type ExpireConditions struct{ nx, xx, gt, lt bool }

// ParseExpireConditions reads the options of the EXPIRE family.
func ParseExpireConditions(args [][]byte) (o ExpireConditions, errText string) {
	for _, opt := range args {
		switch {
		case IsOption(opt, "nx"):
			o.nx = true
		case IsOption(opt, "xx"):
			o.xx = true
		case IsOption(opt, "gt"):
			o.gt = true
		case IsOption(opt, "lt"):
			o.lt = true
		default:
			return o, "ERR Unsupported option " + string(opt)
		}
	}
	switch {
	case o.nx && (o.xx || o.gt || o.lt):
		return o, "ERR NX and XX, GT or LT options at the same time are not compatible"
	case o.gt && o.lt:
		return o, "ERR GT and LT options at the same time are not compatible"
	}
	return o, ""
}

// Allow reports whether the conditions allow changing deadline old to at. No deadline (0) counts as infinite.
func (o ExpireConditions) Allow(old, at int64) bool {
	switch {
	case o.nx && old != 0, o.xx && old == 0, o.gt && (old == 0 || at <= old), o.lt && old != 0 && at >= old:
		return false
	}
	return true
}

// ExpireFields removes up to limit expired hash fields from the selected database and returns the unused part of limit.
func (tx *Tx) ExpireFields(limit int) (left int) {
	for left = limit; left > 0; {
		d, ok := tx.Keyspace.Fields.FirstDue(tx.Now)
		if !ok {
			break
		}
		key := []byte(d.Key)
		it := tx.Keyspace.Get(d.Hash, key)
		p := tx.Patch(key)
		h := Writable(tx, store.UnpackedHash(it), store.NewHash)
		gone := h.Expire(tx.Now, left)
		fields := tx.NewFieldList()
		for _, field := range gone {
			p.Member(field)
			fields.Add(field)
		}
		left -= len(gone)
		for _, j := range tx.State.Journals {
			j.FieldsExpired(tx.DB, d.Key, gone)
		}
		tx.HashEvent("hexpired", key, fields, tx.Store(key, it, h))
		tx.propagateExpiredFields(key, gone)
		tx.AppendRecords()
	}
	return left
}

// propagateExpiredFields sends HDEL for the fields that expiry has removed.
func (tx *Tx) propagateExpiredFields(key []byte, fields []string) {
	e := &tx.State.Propagation
	if e.Listen == nil || len(fields) == 0 {
		return
	}
	e.PropagateWords(tx.DB, append([]string{"HDEL", store.UnsafeString(key)}, fields...)...)
	e.clearModified() // otherwise the whole hash would be sent too
}
