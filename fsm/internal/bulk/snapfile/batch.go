package snapfile

import (
	"github.com/redoubtdb/redoubt/fsm/internal/structures/dict"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/listpack"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// A batch ends with the key that reaches one of these limits.
const (
	batchKeysMax   = 512
	batchBytesGoal = 64 << 10 // in the file, or in the batch's text
)

// Key is a decoded key.
type Key struct {
	Name     string
	Value    store.Value
	Version  uint64
	Deadline int64

	isSmallHash bool // Value.Str is the buffer of a hash.
}

// Batch holds keys that share nothing with their reader, so that another goroutine can insert them. The zero Batch is
// empty.
type Batch struct {
	keys      []Key
	text      []byte // backs names, strings and small hashes
	fileBytes int64
}

// Empty reports whether the batch has no key.
func (b *Batch) Empty() bool { return len(b.keys) == 0 }

// Full reports whether the batch should take no more keys.
func (b *Batch) Full() bool {
	return len(b.keys) == batchKeysMax || max(b.fileBytes, int64(len(b.text))) >= batchBytesGoal
}

// Oversized reports whether a very long name or field has enlarged the batch. Long strings are not in its text.
func (b *Batch) Oversized() bool { return len(b.text) > 4*batchBytesGoal }

// Reset empties the batch.
func (b *Batch) Reset() {
	clear(b.keys)
	*b = Batch{keys: b.keys[:0], text: b.text[:0]}
}

// Each passes on the keys in order. Whatever an item would copy of one is valid only during the call.
func (b *Batch) Each(insert func(*Key)) {
	var k Key
	var header store.Hash
	for _, k = range b.keys {
		if k.isSmallHash {
			k.Value = k.smallHash(&header)
		}
		insert(&k)
	}
}

// Read adds the key that in has just returned. After an error the batch must not be used.
func (b *Batch) Read(r *KeyReader, in *rdb.Reader, rec *rdb.Record) (err error) {
	version, hint, ok := r.nextMark()
	if !ok {
		return errUnannounced
	}
	b.keys = append(b.keys, Key{Name: b.keep(rec.Name), Version: version, Deadline: rec.Deadline})
	k, from := &b.keys[len(b.keys)-1], in.Offset()
	k.isSmallHash = rec.Type == rdb.HashListpack && hint == 0 && len(r.extra) == 0
	if k.isSmallHash {
		k.Value.Str, err = b.readSmallHash(in)
	} else {
		k.Value, err = r.decode(in, hint)
		k.Value.Str = b.keep(store.UnsafeBytes(k.Value.Str))
	}
	b.fileBytes += in.Offset() - from
	return err
}

func (b *Batch) keep(text []byte) string {
	b.text = append(b.text, text...)
	return store.UnsafeString(b.text[len(b.text)-len(text):])
}

// readSmallHash is store.ReadRDB for a listpack without field deadlines. There may be millions of those, so it encodes
// them straight into the batch, and leaves no garbage.
func (b *Batch) readSmallHash(in *rdb.Reader) (string, error) {
	var builder listpack.Builder
	builder.Begin(b.text)
	for f := range in.Fields() {
		if !builder.Add(f.Name, f.Value) {
			in.Reject("a field of a hash is there twice")
		}
	}
	var fields []byte
	b.text, fields = builder.End()
	return store.UnsafeString(fields), in.Err()
}

// smallHash returns the hash of a key. It uses header and the batch's text if the item will pack it.
func (k *Key) smallHash(header *store.Hash) store.Value {
	header.Fields = dict.FromBuffer[string](store.UnsafeBytes(k.Value.Str))
	if v := (store.Value{Obj: header}); v.Packs(len(k.Name)) {
		return v
	}
	return store.Value{Obj: &store.Hash{Fields: dict.FromBuffer[string]([]byte(k.Value.Str))}}
}
