package engine

import (
	"math"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/contract/restorerecord"
)

// Tx is an executor's only access to the databases, the time and random numbers. In an entry it may write. In a View it
// is read-only and runs concurrently with other readers.
type Tx struct {
	State    *State
	Keyspace *store.Keyspace
	DB       int
	// Write is set in an entry, except for clients' calls during an import.
	Write bool
	// Imports is set in an EntryImport.
	Imports bool
	// Now is the log time. A key whose deadline is at or before it is absent. It is 0 in an EntryImport, where nothing
	// expires. In a read that may be stale it is an estimate, which can be later than State.Now.
	Now int64
	// Clock is the reader's wall clock in a View, used for displayed values such as TTL. In an entry it is the log
	// time.
	Clock int64
	// Micros are the microseconds that Clock leaves out.
	Micros int64
	// NeedsTick is set if LeaderClock is set and a read meets a key or field that has expired by Clock but not by Now.
	// The read must be retried after log time has advanced.
	NeedsTick   bool
	LeaderClock bool
	NoTouch     bool
	Seed        uint64
	// LFURand is the state of the node-local generator for LFU increments.
	LFURand  uint64
	Eviction *Eviction
	// OOM is set if the leader was over maxmemory when it proposed the entry.
	OOM bool
	// HasClient is set if a client of this node waits for the reply. CountsHits is set if lookups count as hits and
	// misses. NoEvents suppresses keymiss events.
	HasClient, CountsHits, NoEvents bool
	// ProposedHere is set if this process has proposed the current call, whether or not its client still waits.
	ProposedHere bool
	// ReplyTo identifies the current call's client in tracking events. It is nil outside a call.
	ReplyTo    command.Reply
	OnRead     func(c *command.Call)
	Scripts    *command.ScriptReads // like OnRead, copied from command.ReadOptions
	Searches   *command.SearchReads // the same
	Caller     *acl.Permissions     // the user's permissions; nil means unrestricted
	readEvents []command.Event      // events queued by a read
	// Deterministic is set while a logged script runs. It could store any reply, so replies must not reveal node-local
	// state.
	Deterministic bool
	// Scripted is set while a script runs. Script is the call that started it, until its keys are reported to tracking.
	Scripted bool
	Script   *command.Call
	// Answers are the encoded command.Answers of the current call. Stopped is set if its script lacked one and will be
	// proposed again, with the Skipped units that follow it.
	Answers []byte
	Stopped bool
	Skipped int
	// Attempt says whether a blocking command may block. Blocked is set if it did, in which case it wrote no reply.
	Attempt attempt
	Blocked bool
	Ready   string // the key that triggered an AttemptRetry
	// Confined, if not nil, has the slots of a move whose data are being applied. Looking up any other key panics.
	Confined *slots.Set
	// Proxy has the rules of the current unit or read. Elsewhere is set if it was refused because of the shard's slots.
	Proxy     link.Rules
	Elsewhere bool
	// Digits is scratch space for formatting an integer or a stream ID.
	Digits [streamIDBytesMax]byte
	// hashed and hash cache the last key hash, because most writes look a key up before they set it.
	hashed []byte
	hash   uint64
	// Packed backs the packed collection that Find returned last. It is kept when the Tx is reused.
	Packed store.PackedHeader
	budget budget
	// Meter measures the work of a read.
	Meter Meter
	txCounters
}

const streamIDBytesMax = 41 // two 20-digit numbers and a dash

// Begin resets the Tx for a new entry.
func (tx *Tx) Begin(m *State, seed uint64) {
	*tx = Tx{
		State: m, Write: true, Now: m.Now, Clock: m.Now, Seed: seed, LFURand: seed, Eviction: m.Eviction.Load(),
		Packed: tx.Packed, Micros: int64(seed % 1000), // See fsm.EntryHeader.SetTime.
	}
}

// SelectDB points the Tx at a database.
func (tx *Tx) SelectDB(db int) { tx.DB, tx.Keyspace = db, tx.State.keyspace(db) }

// AsRead makes lookups count as hits and misses until end is called. Write commands use it for their source keys.
func (tx *Tx) AsRead() (end func()) {
	was := tx.CountsHits
	tx.CountsHits = tx.HasClient && tx.Attempt != AttemptRetry
	return func() { tx.CountsHits = was }
}

// Lookup returns the item of a key and records the access. It returns nil if the key is absent or expired; in an entry
// it also removes an expired key.
func (tx *Tx) Lookup(key []byte) *store.Item {
	it := tx.Peek(key)
	if it != nil && !tx.NoTouch {
		tx.touch(it, true)
	}
	return it
}

// Peek looks up a key without updating its LRU or LFU data.
func (tx *Tx) Peek(key []byte) *store.Item {
	hash := tx.HashOf(key)
	it := tx.Keyspace.Get(hash, key)
	if it != nil && !tx.Present(it) {
		if tx.Write {
			tx.Expire(hash, it)
		}
		it = nil
	}
	if tx.CountsHits {
		tx.count(it != nil)
		if it == nil {
			tx.notifyMiss(key)
		}
	}
	return it
}

// Present reports whether an item has not expired. It removes nothing, so it is safe during iteration.
func (tx *Tx) Present(it *store.Item) bool { return !tx.IsExpired(it.EffectiveExpireAt()) }

// IsExpired reports whether a deadline has passed in log time; 0 never does. It sets NeedsTick if only the leader's
// clock has passed it.
func (tx *Tx) IsExpired(at int64) bool {
	switch {
	case at == 0:
	case at <= tx.Now:
		return true
	case tx.LeaderClock && at <= tx.Clock:
		tx.NeedsTick = true
	}
	return false
}

// Expire removes an item that has expired in log time.
func (tx *Tx) Expire(hash uint64, it *store.Item) {
	tx.ForgetPops(hash)
	tx.feedChange(it.Key(), ChangeExpire)
	tx.signalModifiedKeyBy(nil, it.Key())
	tx.beforeDrop(hash, it)
	tx.Keyspace.Remove(hash, it.Key(), tx.State.Gen)
	tx.propagateExpired(it)
}

// propagateExpired propagates, counts and announces the removal of an expired item.
func (tx *Tx) propagateExpired(it *store.Item) {
	key := store.UnsafeBytes(it.Key())
	tx.Propagate([]byte("DEL"), key) // must precede the call's own effects on this key
	if !tx.IsExpired(it.ExpireAt()) {
		fields := tx.NewFieldList()
		if h := store.UnpackedHash(it); fields.wanted && h != nil && h.Deadlines != nil {
			for field := range h.ExpiredFields(math.MaxInt64) {
				fields.Add(field)
			}
		}
		tx.HashEvent("hexpired", key, fields, false)
		return
	}
	tx.expired++
	tx.Event(command.EventExpired, "expired", key)
}

// Set stores a value and a deadline (0 for none) under key, replacing any old value, and reports whether the key is
// new. A deadline in the past leaves the key absent.
func (tx *Tx) Set(key []byte, v store.Value, expireAt int64) (created bool) {
	tx.ForgetPops(tx.HashOf(key))
	overwrite := tx.Overwriting(key, v.Kind())
	created = tx.set(key, v, expireAt)
	overwrite.Notify(tx, key)
	return created
}

func (tx *Tx) set(key []byte, v store.Value, expireAt int64) (created bool) {
	if expireAt != 0 && expireAt <= tx.Now {
		return tx.setExpired(key)
	}
	hash := tx.HashOf(key)
	tx.feedChange(store.UnsafeString(key), ChangeSet)
	tx.journalChange(store.UnsafeString(key))
	if tx.State.Undo.On {
		tx.beforeSet(hash, key)
	}
	if tx.setBig(hash, key, v, expireAt) {
		return false
	}
	it, old := tx.Keyspace.PutNew(hash, store.UnsafeString(key), v, expireAt, tx.State.Gen)
	expired := old != nil && old.Expired(tx.Now)
	if expired {
		tx.ForgetPops(hash)
		tx.propagateExpired(old)
	}
	if created = old == nil || expired; !created {
		it.Access.Store(old.Access.Load())
		tx.touch(it, true)
	}
	tx.modified(it)
	if created {
		tx.State.recordCreation(creationBucket(hash, tx.DB), fingerprintOf(hash))
		tx.Event(command.EventNew, "new", key)
	}
	return created
}

// Replace stores a value and emits the "new" event even if the key existed. The caller notifies of an Overwrite.
func (tx *Tx) Replace(key []byte, v store.Value, expireAt int64) {
	tx.ForgetPops(tx.HashOf(key))
	if !tx.set(key, v, expireAt) {
		tx.Event(command.EventNew, "new", key)
	}
}

// setBig avoids allocating an item when one out-of-line value replaces another. It reports whether that was possible.
func (tx *Tx) setBig(hash uint64, key []byte, v store.Value, expireAt int64) bool {
	if v.Inline(len(key)) || v.Packs(len(key)) {
		return false
	}
	it := tx.Keyspace.Get(hash, key)
	if !tx.mutableInPlace(it) || it.Big() == nil || it.Expired(tx.Now) {
		return false
	}
	tx.Keyspace.SetValue(hash, it, v)
	tx.modified(tx.Keyspace.SetDeadline(hash, it, expireAt, tx.State.Gen))
	return true
}

// setExpired handles a write whose deadline has already passed. It still invalidates a WATCH of the key.
func (tx *Tx) setExpired(key []byte) (created bool) {
	if it := tx.Peek(key); it != nil {
		tx.Delete(it)
		return false
	}
	tx.State.Seq++
	tx.State.recordCreation(creationBucket(tx.HashOf(key), tx.DB), anyKey)
	tx.Event(command.EventNew, "new", key)
	return true
}

// modified gives a changed item a new version and signals the change.
func (tx *Tx) modified(it *store.Item) {
	tx.State.Seq++
	it.Version = tx.State.Seq
	tx.touch(it, false)
	tx.signalModifiedKey(it.Key())
}

// signalModifiedKey reports a modified or removed key to propagation, blocked calls and client tracking.
func (tx *Tx) signalModifiedKey(key string) {
	tx.State.Propagation.markModified(tx.DB, key)
	tx.signalModifiedKeyBy(tx.ReplyTo, key)
}

// signalModifiedKeyBy notifies blocked calls and client tracking. by identifies the responsible client, or is nil.
func (tx *Tx) signalModifiedKeyBy(by command.Reply, key string) {
	if tx.State.Blocked.Waiters.Len() > 0 || tx.State.BlockedReads.Any() {
		tx.SignalKeyAsReady(key)
	}
	if tx.State.Events.Wanted&command.EventChange != 0 {
		tx.State.Events.Queue(command.Event{Class: command.EventChange, DB: tx.DB, Key: strings.Clone(key), By: by})
	}
}

func (tx *Tx) journalChange(key string) {
	for _, j := range tx.State.Journals {
		j.Changing(key)
	}
}

// SetKeepTTL replaces the value of an existing key and keeps its deadline.
func (tx *Tx) SetKeepTTL(it *store.Item, v store.Value) {
	tx.setKeepTTL(tx.HashOf(store.UnsafeBytes(it.Key())), it, v)
}

func (tx *Tx) setKeepTTL(hash uint64, it *store.Item, v store.Value) {
	tx.feedChange(it.Key(), ChangeEdit)
	if _, long := v.Obj.(*store.Blob); long {
		tx.State.Undo.markOwned(v.Obj)
	}
	if !tx.BeforeChange(hash, it.Key(), it) || !tx.Keyspace.SetValue(hash, it, v) {
		was := it
		it, _ = tx.Keyspace.PutNew(hash, it.Key(), v, it.ExpireAt(), tx.State.Gen)
		it.Access.Store(was.Access.Load())
	}
	tx.modified(it)
}

// Delete removes an existing key without a keyspace event.
func (tx *Tx) Delete(it *store.Item) {
	hash := tx.HashOf(store.UnsafeBytes(it.Key()))
	tx.ForgetPops(hash)
	tx.remove(hash, it)
}

func (tx *Tx) remove(hash uint64, it *store.Item) {
	tx.feedChange(it.Key(), ChangeDelete)
	tx.State.Seq++
	tx.signalModifiedKey(it.Key())
	tx.beforeDrop(hash, it)
	tx.Keyspace.Remove(hash, it.Key(), tx.State.Gen)
}

// expireAt sets the deadline of an existing key, or clears it if at is 0. As in Redis, this is a modification.
func (tx *Tx) expireAt(it *store.Item, at int64) {
	tx.feedChange(it.Key(), ChangeDeadline)
	hash := tx.HashOf(store.UnsafeBytes(it.Key()))
	if tx.BeforeChange(hash, it.Key(), it) {
		it = tx.Keyspace.SetDeadline(hash, it, at, tx.State.Gen)
	} else {
		it, _ = tx.Keyspace.Put(hash, it.CloneWithDeadline(at, tx.State.Gen))
	}
	tx.modified(it)
}

// HashOf returns the hash of a key, which must not change while the Tx is in use.
func (tx *Tx) HashOf(key []byte) uint64 {
	if len(key) == 0 || len(key) != len(tx.hashed) || &key[0] != &tx.hashed[0] {
		if tx.Confined != nil && !tx.Confined.Has(slots.Of(key)) {
			panic(ErrOutsideSlots)
		}
		tx.hashed, tx.hash = key, tx.State.Hash.Sum(key)
	}
	return tx.hash
}

// DeleteAndNotify deletes an existing key and emits the "del" event.
func (tx *Tx) DeleteAndNotify(key []byte, it *store.Item) {
	tx.Delete(it)
	tx.Event(command.EventGeneric, "del", key)
}

// Flush removes the visible keys of a database, which invalidates the watches on them. As in Redis, the search indexes
// go with database 0.
func (tx *Tx) Flush(db int) {
	if db == 0 {
		tx.dropIndexes()
	}
	tx.State.ForgetPopsIn(db)
	n := tx.State.DBs[db].VisibleKeys()
	if n == 0 {
		return
	}
	tx.BeforeFlush()
	tx.State.NoteErased(restorerecord.Database(db))
	if feeds := tx.State.Feeds; feeds != nil {
		feeds.Flushing(db, false)
	}
	for _, j := range tx.State.Journals {
		j.Flushing(db, tx.State.DBs[db])
	}
	tx.State.Seq++
	tx.InDB(db, tx.dropVisible)
	tx.State.Blocked.SignalDatabases(db, db)
	tx.State.BlockedReads.SignalAll()
	tx.InDB(db, func() { tx.Propagate([]byte("FLUSHDB")) })
}

// InDB runs f in another database.
func (tx *Tx) InDB(db int, f func()) {
	from := tx.DB
	tx.SelectDB(db)
	f()
	tx.SelectDB(from)
}

// Abandoned reports whether the read must be abandoned and its replies discarded.
func (tx *Tx) Abandoned() bool {
	return tx.NeedsTick || tx.Meter.Void || tx.Scripts != nil && tx.Scripts.Void != 0
}

// LookupSource looks up a key that a write command reads, and counts the hit or miss.
func LookupSource(tx *Tx, key []byte) *store.Item {
	defer tx.AsRead()()
	return tx.Lookup(key)
}

// ReplyValue writes a string value as a bulk reply.
func (tx *Tx) ReplyValue(v store.Value, r command.Reply) {
	if v.Enc == store.EncodingInt {
		r.Bulk(strconv.AppendInt(tx.Digits[:0], v.Num, 10))
		return
	}
	if v.Obj != nil && !tx.AffordBytes(v.Len()) {
		return
	}
	s, flat := v.Flat()
	if !flat {
		ReplyRange(v, 0, v.Len(), r)
		return
	}
	if v.Obj != nil { // The string is immutable, and an allocation of its own.
		if r, ok := r.(command.Sharer); ok {
			r.BulkShared(s)
			return
		}
	}
	r.BulkString(s)
}

// ReplyRange writes bytes [from, to) of a string value as a bulk reply. A blob is not flattened unless r needs that,
// because on most nodes nobody waits for the reply.
func ReplyRange(v store.Value, from, to int, r command.Reply) {
	if _, long := v.Obj.(*store.Blob); long {
		if r, ok := r.(command.Appender); ok {
			blob := v // Otherwise v would escape to the heap for short strings too.
			r.BulkAppend(to-from, func(dst []byte) []byte { return blob.AppendRange(dst, from, to) })
			return
		}
	}
	r.BulkString(v.Slice(from, to))
}

// Counters are a node's keyspace statistics since its process started. They are not replicated.
type Counters struct {
	// Hits and Misses count the key lookups of read commands that this node answered. As in Redis, writes are not
	// counted.
	Hits, Misses uint64
	// Expired counts the keys removed by expiry.
	Expired uint64
	// Evicted counts the keys removed by eviction.
	Evicted uint64
	// ExpiredFields counts the hash fields removed by expiry, and EvictedScripts the scripts that left a full cache.
	ExpiredFields, EvictedScripts uint64
}

// AtomicCounters are Counters that several goroutines add to.
type AtomicCounters struct {
	Hits, Misses, Expired, Evicted, ExpiredFields, EvictedScripts atomic.Uint64
}

// txCounters holds the counts of one Tx, so that atomic additions are paid per batch and not per key.
type txCounters struct{ hits, misses, expired, Evicted uint64 }

func (t *txCounters) count(found bool) {
	if found {
		t.hits++
	} else {
		t.misses++
	}
}

// Add adds the counts of tx and resets them.
func (c *AtomicCounters) Add(tx *Tx) {
	if t := tx.txCounters; t != (txCounters{}) {
		c.Hits.Add(t.hits)
		c.Misses.Add(t.misses)
		c.Expired.Add(t.expired)
		c.Evicted.Add(t.Evicted)
		tx.txCounters = txCounters{}
	}
}
