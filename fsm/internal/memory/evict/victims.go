package evict

import (
	"encoding/binary"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// A key may be longer than a log entry. One above KeyBytesMax is therefore named by the eight bytes of its hash,
// and victimByHash is set in the number of its database.
const (
	KeyBytesMax  = 16 << 10
	victimByHash = 1 << 30
)

// keyByHash returns the first key with the given hash, or nil.
func keyByHash(ks *store.Keyspace, hash uint64) (key []byte) {
	ks.Ascend(hash, func(h uint64, it *store.Item) bool {
		if h == hash {
			key = store.UnsafeBytes(it.Key())
		}
		return false
	})
	return key
}

// Append appends a key and its current version to the body of an entry.
func Append(body []byte, db int, version uint64, key string) []byte {
	return store.AppendString(binary.AppendUvarint(binary.AppendUvarint(body, uint64(db)), version), key)
}

// Each calls f for each key of a body, and reports whether that is well formed and f has accepted them all.
func Each(body []byte, f func(db, version uint64, key []byte) bool) bool {
	for d := (store.Decoder{Rest: body}); len(d.Rest) > 0; {
		if db, version, key := d.Uvarint(), d.Uvarint(), d.Bytes(); d.Bad || !f(db, version, key) {
			return false
		}
	}
	return true
}

// Apply removes the keys that the leader chose, and reports whether the body is well formed. A key that has been
// modified since is in use, so it stays. So does a key that the kept settings protect, because a CONFIG SET may have
// entered the log between the choice and this entry. kept is nil if the log does not have those settings.
func Apply(tx *engine.Tx, body []byte, cache *Cache, kept *engine.Eviction) bool {
	return Each(body, func(db, version uint64, key []byte) bool {
		byHash := db&victimByHash != 0
		if db &^= victimByHash; db >= uint64(len(tx.State.DBs)) || byHash && len(key) != 8 {
			return false
		}
		tx.SelectDB(int(db))
		if byHash {
			if key = keyByHash(tx.Keyspace, binary.LittleEndian.Uint64(key)); key == nil {
				return true
			}
		}
		hash := tx.HashOf(key)
		switch it := tx.Keyspace.Get(hash, key); {
		case it == nil || tx.State.VersionOf(it) != version || tx.Keyspace.Hides(it.Key()):
		case it.Expired(tx.State.Now):
			tx.Expire(hash, it)
		case kept != nil && !kept.Allows(int(db), it):
		default:
			cache.noteEviction(tx.State, int(db), it)
			tx.Delete(it)
			tx.Evicted++
			tx.Event(command.EventEvicted, "evicted", key)
		}
		tx.AppendRecords()
		return true
	})
}
