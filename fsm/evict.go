package fsm

import (
	"math"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/entries/units"
	"github.com/redoubtdb/redoubt/fsm/internal/feed"
	"github.com/redoubtdb/redoubt/fsm/internal/memory/evict"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
	"github.com/redoubtdb/redoubt/internal/base/contract/cachekeys"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// Eviction holds maxmemory and the related settings.
type Eviction = engine.Eviction

// PolicyByName looks up an eviction policy by its Redis name.
func PolicyByName(name string) (engine.EvictionPolicy, bool) {
	p, ok := engine.EvictionPolicies[name]
	return p, ok
}

// EvictionOf returns e with the eviction settings that are among values. If this build did not know the policy or the
// rule of the cache, it would evict nothing by them.
func EvictionOf(e Eviction, values keptsettings.Values) Eviction {
	for name, v := range values {
		switch name {
		case keptsettings.MaxMemory:
			e.Limit = v.Number
		case keptsettings.Policy:
			e.Policy, _ = PolicyByName(v.Text)
		case keptsettings.EvictKeys:
			e.Cache, _ = cachekeys.Parse(unicode15.Fields(v.Text)...)
		case keptsettings.Samples:
			e.Samples = int(v.Number)
		case keptsettings.LFUFactor:
			e.LFULogFactor = v.Number
		case keptsettings.LFUDecay:
			e.LFUDecay = v.Number
		}
	}
	return e
}

// SetEviction changes this node's eviction settings.
func (m *machine) SetEviction(e engine.Eviction) {
	if old := m.core.Eviction.Load(); old != nil && old.Cache.String() == e.Cache.String() {
		e.Cache = old.Cache // The indexes know their rule by its address.
	}
	m.core.Eviction.Store(&e)
}

// CacheSize returns the part of Memory that the keys of Eviction.Cache take, with their share of the search indexes.
// It takes no lock.
func (m *machine) CacheSize() cachekeys.Size { return m.usage.cache.Size(m.core.Eviction.Load().Cache) }

// IndexCache does a short step of the search for the keys of Eviction.Cache. It must be called for as long as CacheSize
// is counting, because only the keys that were found can be evicted.
func (m *machine) IndexCache() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.usage.cache.Index(&m.core)
	m.publishCache()
}

func (m *machine) publishCache() { m.usage.cache.Publish(&m.core, m.search.CacheBytes(&m.core)) }

// MemoryBase is the number of bytes accounted to an empty machine.
const MemoryBase = engine.CreationBuckets * 8

// EvictionCandidates returns the body of an EntryEvict with enough keys to get below the limit, or some hundreds.
// It is empty if there is nothing to evict. clock is the leader's time in milliseconds.
func (m *machine) EvictionCandidates(clock int64, seed uint64) []byte {
	m.mu.RLock()
	defer m.mu.RUnlock()
	e := m.eviction()
	excess := MemoryBase + m.core.DBs[0].Total.Bytes + m.search.Bytes() + m.core.FeedBytes() - e.Limit
	if e.Limit == 0 || excess <= 0 || e.Policy == 0 || m.cluster.currentImport() != nil {
		return nil
	}
	return evict.Choose(&m.core, &m.search, e, excess, clock, seed)
}

// EachVictim decodes the body of an EntryEvict and calls f for each key. If f returns false, the entry is reported as
// corrupt.
func EachVictim(body []byte, f func(db, version uint64, key []byte) bool) error {
	if !evict.Each(body, f) {
		return ErrEntryCorrupt
	}
	return nil
}

// keptEviction returns the eviction settings of the log, or nil if the nodes' own values still count.
func (m *machine) keptEviction() *Eviction {
	if m.cluster.Level < release.LevelSparedVictims || m.cluster.settings == nil {
		return nil
	}
	values := m.cluster.settings.Values
	_, hasPolicy := values[keptsettings.Policy]
	_, hasRule := values[keptsettings.EvictKeys]
	if !hasPolicy || !hasRule {
		return nil
	}
	return new(EvictionOf(Eviction{}, values))
}

func (m *machine) applyEvict(body []byte, seed uint64) error {
	tx := &m.writeTx
	tx.Begin(&m.core, seed)
	m.feeds().SetCause(feed.CauseEvicted)
	if !evict.Apply(tx, body, &m.usage.cache, m.keptEviction()) {
		return ErrEntryCorrupt
	}
	m.serveReadyKeys(tx)
	m.counters.Add(tx)
	return nil
}

// NeedsMemory reports whether any unit in body would be rejected when the dataset is over maxmemory.
func NeedsMemory(body []byte) bool {
	var r command.UnitReader
	r.Reset(body)
	for u := r.Next(); u != nil; u = r.Next() {
		if units.NeedsMemory(u, lookupLogged) {
			return true
		}
	}
	return r.Err() != nil
}

// RoomForSlots returns how many bytes may still arrive in a move of slots, or math.MaxInt64 if there is no limit. The
// keys of a move cannot be evicted before it ends, so they must fit beside all else that cannot be evicted. The result
// may be too low while CacheSize is counting.
func (m *machine) RoomForSlots() int64 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	e, all := m.eviction(), m.core.DBs[0].Total
	room := e.Limit - m.Memory()
	switch {
	case e.Limit == 0:
		return math.MaxInt64
	case e.Policy == 0, e.Policy.Volatile() && m.usage.volatile.Load() == 0:
		return room
	case e.Cache != nil:
		return room + m.CacheSize().Bytes
	}
	return room + m.WithIndexes(all.Bytes-all.Hidden.Bytes) // The size of the keys with a TTL alone is not known.
}

// hiddenGraceShare is the fraction of maxmemory by which hidden keys may take the data beyond it.
const hiddenGraceShare = 16

// lacksRoom reports whether writes must be refused, given that the data exceed a limit and no key can be evicted.
// A cache that has moved to another shard is hidden, and cannot be evicted in the moments until it is deleted. It
// filled the memory to the brim, so without some grace the first write in those moments would be refused.
func (m *machine) lacksRoom(limit int64) bool {
	return m.Memory()-min(m.usage.hidden.Load(), limit/hiddenGraceShare) > limit
}
