// Package evict chooses the keys that make room under maxmemory, and removes them (ADR 20). Only the leader chooses, by
// its own settings and access times. The choice is the body of an entry, which every node applies.
package evict

import (
	"encoding/binary"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/cachekeys"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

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
	// runKeys neighbours in the order of the hashes are drawn at once, because finding a rank costs more than a step.
	runKeys = 32
)

// Indexes are the search indexes, which shrink with the keys of database 0.
type Indexes interface {
	// ShareOf returns the memory that the indexes free when a key is deleted.
	ShareOf(it *store.Item) int64
}

// Choose returns the body of an entry that frees excess bytes, with at most evictKeysMax keys. It only reads s.
func Choose(s *engine.State, indexes Indexes, e engine.Eviction, excess, clock int64, seed uint64) []byte {
	excess += min(e.Limit/evictAheadShare, evictAheadMax)
	p := evictionPool{
		e: e, dbs: s.DBs, now: clock / 1000, rng: engine.Tx{Seed: seed},
		chosen: map[*store.Item]bool{}, soonest: make([]int, len(s.DBs)),
		samplers: map[int]*store.Sampler{}, drawn: map[int][]*store.Item{},
	}
	var body []byte
	var lastResort candidate
	for excess > 0 && len(p.chosen) < evictKeysMax {
		v, ok := p.next()
		if !ok {
			break
		}
		p.chosen[v.it] = true
		if cachekeys.IsBeingImported(v.it.Key()) {
			lastResort = v
			continue
		}
		excess -= v.it.CountedSize()
		if v.db == 0 {
			excess -= indexes.ShareOf(v.it)
		}
		body = appendVictim(body, s, v)
	}
	// Under Redis's policies, writes wait for an eviction for as long as the policy covers any key. So the value of an
	// import must go if no other key is left.
	if body == nil && lastResort.it != nil {
		return appendVictim(nil, s, lastResort)
	}
	return body
}

func appendVictim(body []byte, s *engine.State, v candidate) []byte {
	db, key := v.db, v.it.Key()
	if len(key) > KeyBytesMax && s.Level >= release.LevelGuards {
		hash := s.Hash.Sum(store.UnsafeBytes(key))
		db, key = db|victimByHash, string(binary.LittleEndian.AppendUint64(nil, hash))
	}
	return Append(body, db, s.VersionOf(v.it), key)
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
	drawn    map[int][]*store.Item  // per database, the rest of the run of keys that are the next samples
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
	if p.e.Cache != nil {
		return p.sampleRun(db)
	}
	ks, fresh := p.dbs[db], func(it *store.Item) bool { return !p.chosen[it] }
	if ks.Hidden.Keys > 0 {
		if p.samplers[db] == nil {
			p.samplers[db] = &store.Sampler{Keyspace: ks, Volatile: p.e.Policy.Volatile(), Even: true}
		}
		return p.samplers[db].Pick(p.rng.Rand, fresh)
	}
	if !p.e.Policy.Volatile() {
		return p.sampleRun(db)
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

// sampleRun is sample for all keys of db, or for those that the settings name as a cache.
func (p *evictionPool) sampleRun(db int) *store.Item {
	drawn := p.drawn[db]
	for len(drawn) > 0 && p.chosen[drawn[0]] {
		drawn = drawn[1:]
	}
	if len(drawn) == 0 {
		collect := func(it *store.Item) bool {
			if !p.chosen[it] {
				drawn = append(drawn, it)
			}
			return len(drawn) < runKeys
		}
		if p.e.Cache != nil {
			p.dbs[db].SampleCache(p.e.Cache, db, p.rng.Rand(), collect)
		} else {
			p.dbs[db].Sample(p.rng.Rand(), collect)
		}
	}
	if len(drawn) == 0 {
		return nil
	}
	p.drawn[db] = drawn[1:]
	return drawn[0]
}
