package redisimport

import (
	"fmt"

	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// restoreExactly emits the commands for a value together with the state that precedes it in the file.
func (f *File) restoreExactly(rec *rdb.Record, value []byte) error {
	if value == nil {
		return fmt.Errorf("%w: a replica cannot copy a hash with TTLs of fields, a stream or a t-digest of more than "+
			"%d bytes", ErrTooLarge, f.o.RestoreBytesMax)
	}
	if rec.Type.Kind() != rdb.KindHash {
		return f.restore(rec, value, []byte("EXTRA"), f.extra)
	}
	if err := f.restore(rec, value); err != nil {
		return err
	}
	f.name = rec.Name
	return f.expireFields(value)
}

// expireFields sets the deadlines of the current hash by name. The file has them in the order of its fields, which
// RESTORE need not keep.
func (f *File) expireFields(payload []byte) error {
	var r rdb.Reader
	if !r.OpenPayloadV15(payload) {
		return fmt.Errorf("%w: the payload of a hash", ErrCorrupt)
	}
	if _, err := r.Value(); err != nil {
		return err
	}
	deadlines := store.Decoder{Rest: f.extra}
	for field := range r.Fields() {
		at := int64(deadlines.Uvarint())
		if at == 0 {
			continue
		}
		if err := f.call("HPEXPIREAT", f.name, at, "FIELDS", "1", field.Name); err != nil {
			return err
		}
	}
	if deadlines.Bad || len(deadlines.Rest) > 0 {
		return fmt.Errorf("%w: the deadlines of a hash do not match its fields", ErrCorrupt)
	}
	return r.Err()
}
