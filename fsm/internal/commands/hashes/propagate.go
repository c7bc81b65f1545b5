package hashes

import (
	"slices"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// fieldsOf returns the field names that follow FIELDS and the count. Each field takes step arguments.
func fieldsOf(c *command.Call, step int) (names [][]byte) {
	at := 2 + slices.IndexFunc(c.Args[2:], func(arg []byte) bool { return engine.IsOption(arg, "fields") })
	n, _ := command.ParseInt(c.Args[at+1])
	for i := range int(n) {
		names = append(names, c.Args[at+2+i*step])
	}
	return names
}

// propagateField sends the new value of the one field that follows the key.
func propagateField(tx *engine.Tx, c *command.Call) { propagateFieldValues(tx, c.Args[2:3], true) }

// propagateFieldsSet sends HSET for each named field that exists now, and HDEL for the others.
func propagateFieldsSet(tx *engine.Tx, c *command.Call) {
	propagateFieldValues(tx, fieldsOf(c, 2), true)
}

// propagateFieldsGone sends HDEL for each named field that is gone.
func propagateFieldsGone(tx *engine.Tx, c *command.Call) {
	propagateFieldValues(tx, fieldsOf(c, 1), false)
}

func propagateFieldValues(tx *engine.Tx, fields [][]byte, set bool) {
	e := &tx.State.Propagation
	p := e.Modified[0]
	it := tx.State.At(p)
	if it == nil {
		e.PropagateWords(p.DB, "DEL", p.Key)
		return
	}
	h := it.Value().Obj.(*store.Hash)
	for _, f := range fields {
		switch val, exists := h.Fields.Get(store.UnsafeString(f)); {
		case !exists:
			e.PropagateWords(p.DB, "HDEL", p.Key, store.UnsafeString(f))
		case set:
			e.PropagateWords(p.DB, "HSET", p.Key, store.UnsafeString(f), val)
		}
		if x := e.Exact(); x != nil {
			propagateFieldDeadline(x, p, h, store.UnsafeString(f), set)
		}
	}
}

// propagateFieldDeadline sends the deadline of a field, if that exists. After HSET the replica's field has none.
func propagateFieldDeadline(x *engine.Propagation, p engine.DBKey, h *store.Hash, field string, afterSet bool) {
	if _, exists := h.Fields.Get(field); !exists {
		return
	}
	if at := h.Deadline(field); at != 0 {
		x.PropagateWords(p.DB, "HPEXPIREAT", p.Key, strconv.FormatInt(at, 10), "FIELDS", "1", field)
	} else if !afterSet {
		x.PropagateWords(p.DB, "HPERSIST", p.Key, "FIELDS", "1", field)
	}
}
