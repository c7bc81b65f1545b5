package engine

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// Find looks up a collection of type T. c is nil if the key is absent. For another type it replies with WRONGTYPE and
// returns false. A packed collection is valid only until the next Find of its type, so a command that needs several
// must use Item.Value.
func Find[T store.Collection](tx *Tx, key []byte, r command.Reply) (it *store.Item, c T, ok bool) {
	it = tx.Lookup(key)
	if it == nil {
		return nil, c, true
	}
	if c, ok = tx.Packed.Of(it).(T); !ok {
		r.Error(command.ErrWrongType)
	}
	return it, c, ok
}

// FindSource looks up a collection that a write command reads, and counts the hit or miss.
func FindSource[T store.Collection](tx *Tx, key []byte, r command.Reply) (it *store.Item, c T, ok bool) {
	defer tx.AsRead()()
	return Find[T](tx, key, r)
}

// FindOr looks up a collection and calls absent to reply if the key does not exist. ok is false if any reply was
// written.
func FindOr[T store.Collection](tx *Tx, key []byte, r command.Reply, absent func()) (c T, ok bool) {
	it, c, ok := Find[T](tx, key, r)
	if ok && it == nil {
		absent()
		return c, false
	}
	return c, ok
}

// Writable returns a collection that may be modified: c itself, a copy if a snapshot or the undo log needs the
// original, or a new one if c is nil. Every modification must be followed by Store. Whether c is copied differs between
// nodes, so one that is not stored would take effect on only some of them.
func Writable[T interface {
	store.Collection
	comparable
}](tx *Tx, c T, create func(gen uint32) T) T {
	var none T
	switch {
	case c == none:
		c = create(tx.State.Gen)
	case tx.Packed.Holds(c):
		return c
	case c.Generation() != tx.State.Gen, !tx.State.Undo.mayChange(c):
		c = c.Clone(tx.State.Gen).(T)
	default:
		return c
	}
	if tx.State.Undo.On {
		tx.State.Undo.latest = c
	}
	return c
}

// Store saves a modified collection; it is the item that Find returned. An empty collection other than a stream is
// deleted. Store reports whether the key still exists.
func (tx *Tx) Store(key []byte, it *store.Item, c store.Collection) bool {
	_, stays := c.(store.KeepEmpty)
	stays = stays || c.Size() > 0
	if stays && it != nil && it.Packed() {
		tx.storePacked(key, it, c)
		return true
	}
	if it != nil || !(store.Value{Obj: c}).Packs(len(key)) {
		tx.State.Undo.markOwned(c)
	}
	switch {
	case stays && it == nil:
		tx.set(key, store.Value{Obj: c}, 0) // Unlike Set, this replaces nothing, so earlier pops may still go back.
	case stays:
		// The lookup has cached the hash of key. The item's own copy of the key would be hashed again.
		tx.setKeepTTL(tx.HashOf(key), it, store.Value{Obj: c})
	case it != nil:
		if pops := tx.State.Pops; pops.Any() && it.ExpireAt() != 0 {
			pops.NoteEmptied(tx.PopKey(key), it.ExpireAt(), tx.Now)
		}
		tx.remove(tx.HashOf(store.UnsafeBytes(it.Key())), it)
	}
	return stays
}

// storePacked replaces a packed item.
func (tx *Tx) storePacked(key []byte, was *store.Item, c store.Collection) {
	v := store.Value{Obj: c}
	if !v.Packs(len(key)) {
		v.Obj = c.Clone(tx.State.Gen)
		tx.State.Undo.markOwned(v.Obj)
	}
	hash := tx.HashOf(key)
	tx.feedChange(store.UnsafeString(key), ChangeEdit)
	tx.BeforeChange(hash, was.Key(), was)
	it, _ := tx.Keyspace.PutNew(hash, was.Key(), v, was.ExpireAt(), tx.State.Gen)
	it.Access.Store(was.Access.Load())
	tx.modified(it)
}

// StoreAfterRemove saves a collection that has lost elements and emits event, followed by "del" if it became empty.
func (tx *Tx) StoreAfterRemove(key []byte, it *store.Item, c store.Collection, class command.EventClass, event string) {
	exists := tx.Store(key, it, c)
	tx.Event(class, event, key)
	if !exists {
		tx.Event(command.EventGeneric, "del", key)
	}
}

// StoreUnwatched saves a stream in which only metadata or groups have changed. As in Redis, this does not invalidate a
// WATCH.
func (tx *Tx) StoreUnwatched(it *store.Item, s store.Collection) {
	hash := tx.HashOf(store.UnsafeBytes(it.Key()))
	tx.State.Undo.markOwned(s)
	if !tx.BeforeChange(hash, it.Key(), it) {
		it, _ = tx.Keyspace.Put(hash, it.Clone(tx.State.Gen))
	}
	tx.Keyspace.SetValue(hash, it, store.Value{Obj: s})
	tx.State.Propagation.markModified(tx.DB, it.Key())
}

// HashSmallFieldsMax returns hash-max-listpack-entries at the cluster's level.
func (tx *Tx) HashSmallFieldsMax() int {
	if tx.State.Sizes == store.ByFirstReleaseRules {
		return store.HashSmallFieldsMaxFirst
	}
	return store.HashSmallFieldsMax
}
