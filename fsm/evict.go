package fsm

import (
	"encoding/binary"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// Eviction holds maxmemory and the related settings.
type Eviction = engine.Eviction

// PolicyByName looks up an eviction policy by its Redis name.
func PolicyByName(name string) (engine.EvictionPolicy, bool) {
	p, ok := engine.EvictionPolicies[name]
	return p, ok
}

// SetEviction changes this node's eviction settings.
func (m *Machine) SetEviction(e engine.Eviction) { m.core.Eviction.Store(&e) }

// MemoryBase is the number of bytes accounted to an empty machine.
const MemoryBase = engine.CreationBuckets * 8

const (
	// evictKeysMax limits the keys per entry, because both choosing and removing them hold the lock.
	evictKeysMax = 500
	// Eviction frees an extra 1/evictAheadShare of the limit, up to evictAheadMax bytes, so that not every write has to
	// wait for it.
	evictAheadShare = 128
	evictAheadMax   = 64 << 10
	// evictSamplesMax caps maxmemory-samples. More samples do not improve the choice.
	evictSamplesMax = 64
	// evictionPoolSize is the number of candidates kept between samples, as in Redis.
	evictionPoolSize = 16
)

// EvictionCandidates returns the body of an EntryEvict with enough keys to get below the limit, at most evictKeysMax.
// It is empty if there is nothing to evict. clock is the leader's time in milliseconds.
func (m *Machine) EvictionCandidates(clock int64, seed uint64) []byte {
	m.mu.RLock()
	defer m.mu.RUnlock()
	e := m.eviction()
	excess := MemoryBase + m.core.DBs[0].Total.Bytes - e.Limit
	if e.Limit == 0 || excess <= 0 || e.Policy == 0 || m.cluster.currentImport() != nil {
		return nil
	}
	excess += min(e.Limit/evictAheadShare, evictAheadMax)
	p := evictionPool{
		e: e, dbs: m.core.DBs, now: clock / 1000, rng: engine.Tx{Seed: seed},
		chosen: map[*store.Item]bool{}, soonest: make([]int, len(m.core.DBs)), samplers: map[int]*store.Sampler{},
	}
	var body []byte
	for excess > 0 && len(p.chosen) < evictKeysMax {
		v, ok := p.next()
		if !ok {
			break
		}
		p.chosen[v.it] = true
		excess -= v.it.CountedSize()
		db, key := v.db, v.it.Key()
		if len(key) > victimKeyBytesMax && m.cluster.Level >= LevelGuards {
			db, key = db|victimByHash, string(binary.LittleEndian.AppendUint64(nil, m.core.Hash.Sum(store.UnsafeBytes(key))))
		}
		body = appendVictim(body, db, m.core.VersionOf(v.it), key)
	}
	return body
}

// A key may be longer than a log entry. One above victimKeyBytesMax is therefore named by the eight bytes of its hash,
// and victimByHash is set in the number of its database.
const (
	victimKeyBytesMax = 16 << 10
	victimByHash      = 1 << 30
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

// appendVictim appends a key and its current version to the body of an EntryEvict.
func appendVictim(body []byte, db int, version uint64, key string) []byte {
	return store.AppendString(binary.AppendUvarint(binary.AppendUvarint(body, uint64(db)), version), key)
}

// evictionPool chooses victims with Redis's approximation: it samples a few keys and takes the best candidate seen so
// far.
type evictionPool struct {
	e        engine.Eviction
	dbs      []*store.Keyspace
	now      int64 // seconds
	rng      engine.Tx
	chosen   map[*store.Item]bool
	pool     []candidate            // sorted, best last
	soonest  []int                  // per database, how many of the earliest deadlines are already chosen
	samplers map[int]*store.Sampler // for the databases that have hidden keys
}

type candidate struct {
	it    *store.Item
	db    int
	score int64 // higher is evicted sooner
}

func (p *evictionPool) next() (best candidate, ok bool) {
	switch p.e.Policy.By() {
	case engine.EvictTTL:
		if p.dbs[0].Total.Hidden.Volatile == 0 { // Otherwise sample, since any number of hidden keys may come first.
			return p.nextDeadline()
		}
	case engine.EvictRandom:
		return p.random()
	}
	for db := range p.dbs {
		for range min(p.e.Samples, evictSamplesMax) {
			it := p.sample(db)
			if it == nil {
				break
			}
			p.consider(candidate{it, db, p.score(it)})
		}
	}
	if len(p.pool) == 0 {
		return best, false
	}
	best = p.pool[len(p.pool)-1]
	p.pool = p.pool[:len(p.pool)-1]
	return best, true
}

func (p *evictionPool) score(it *store.Item) int64 {
	access := it.Access.Load()
	switch p.e.Policy.By() {
	case engine.EvictTTL:
		return -it.ExpireAt()
	case engine.EvictLFU:
		return engine.LFUMax - p.e.LFUCounter(access, p.now)
	}
	return engine.IdleFor(access, p.now)
}

// consider adds a candidate to the pool and drops the worst one if the pool overflows.
func (p *evictionPool) consider(c candidate) {
	if slices.ContainsFunc(p.pool, func(o candidate) bool { return o.it == c.it }) {
		return
	}
	at := 0
	for at < len(p.pool) && p.pool[at].score < c.score {
		at++
	}
	p.pool = slices.Insert(p.pool, at, c)
	if len(p.pool) > evictionPoolSize {
		p.pool = slices.Delete(p.pool, 0, 1)
	}
}

// random picks a key from a random database, or from the next one that has a candidate.
func (p *evictionPool) random() (c candidate, ok bool) {
	first := p.rng.RandN(len(p.dbs))
	for i := range p.dbs {
		db := (first + i) % len(p.dbs)
		if it := p.sample(db); it != nil {
			return candidate{it: it, db: db}, true
		}
	}
	return c, false
}

// nextDeadline picks the key that would expire first.
func (p *evictionPool) nextDeadline() (best candidate, ok bool) {
	at := int64(0)
	for db, ks := range p.dbs {
		if d, some := ks.Deadlines.GetAt(p.soonest[db]); some && (!ok || d.At < at) {
			best, at, ok = candidate{it: ks.Get(d.Hash, store.UnsafeBytes(d.Key)), db: db}, d.At, true
		}
	}
	if ok {
		p.soonest[best.db]++
	}
	return best, ok
}

// sample returns a random evictable key of db that is not chosen yet, or nil.
func (p *evictionPool) sample(db int) *store.Item {
	ks, fresh := p.dbs[db], func(it *store.Item) bool { return !p.chosen[it] }
	if ks.Hidden.Keys > 0 {
		if p.samplers[db] == nil {
			p.samplers[db] = &store.Sampler{Keyspace: ks, Volatile: p.e.Policy.Volatile()}
		}
		return p.samplers[db].Pick(p.rng.Rand, fresh)
	}
	if !p.e.Policy.Volatile() {
		return ks.RandomKey(p.rng.Rand(), fresh)
	}
	n := ks.Deadlines.Len()
	if n == 0 {
		return nil
	}
	first := p.rng.RandN(n)
	for i := range min(n, len(p.chosen)+1) {
		d, _ := ks.Deadlines.GetAt((first + i) % n)
		if it := ks.Get(d.Hash, store.UnsafeBytes(d.Key)); !p.chosen[it] {
			return it
		}
	}
	return nil
}

// EachVictim decodes the body of an EntryEvict and calls f for each key. If f returns false, the entry is reported as
// corrupt.
func EachVictim(body []byte, f func(db, version uint64, key []byte) bool) error {
	for d := (store.Decoder{Rest: body}); len(d.Rest) > 0; {
		if db, version, key := d.Uvarint(), d.Uvarint(), d.Bytes(); d.Bad || !f(db, version, key) {
			return ErrEntryCorrupt
		}
	}
	return nil
}

// applyEvict removes the keys that the leader chose. A key that has been modified since is in use, so it stays.
func (m *Machine) applyEvict(body []byte, seed uint64) error {
	tx := &m.writeTx
	tx.Begin(&m.core, seed)
	err := EachVictim(body, func(db, version uint64, key []byte) bool {
		byHash := db&victimByHash != 0
		if db &^= victimByHash; db >= uint64(len(m.core.DBs)) || byHash && len(key) != 8 {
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
		case it == nil || m.core.VersionOf(it) != version || tx.Keyspace.Hides(it.Key()):
		case it.Expired(m.core.Now):
			tx.Expire(hash, it)
		default:
			tx.Delete(it)
			tx.Evicted++
			tx.Event(command.EventEvicted, "evicted", key)
		}
		return true
	})
	if err != nil {
		return err
	}
	m.serveReadyKeys(tx)
	m.counters.Add(tx)
	return nil
}

func needsMemory(spec *command.Spec) bool { return spec != nil && spec.Is(command.DenyOOM) }

// NeedsMemory reports whether any unit in body would be rejected when the dataset is over maxmemory.
func NeedsMemory(body []byte) bool {
	var r command.UnitReader
	r.Reset(body)
	for u := r.Next(); u != nil; u = r.Next() {
		if oomError(u) != "" {
			return true
		}
	}
	return r.Err() != nil
}

// oomError returns the error that a unit gets in an EntryCallsOOM, or "" if it needs no memory.
func oomError(u *command.Unit) string {
	for i := range u.Calls {
		_, args, _ := acl.CutUser(u.Calls[i].Args)
		switch {
		case len(args) == 0 || !needsMemory(lookupLogged(args)):
		case u.Txn:
			return errTxnOOM
		default:
			return command.ErrOOM
		}
	}
	return ""
}
