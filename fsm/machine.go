package fsm

import (
	"sync"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/aclstate"
	"github.com/redoubtdb/redoubt/fsm/internal/bulk/restore"
	"github.com/redoubtdb/redoubt/fsm/internal/bulk/slotmove"
	"github.com/redoubtdb/redoubt/fsm/internal/bulk/snapfile"
	"github.com/redoubtdb/redoubt/fsm/internal/entries/links"
	"github.com/redoubtdb/redoubt/fsm/internal/entries/staging"
	"github.com/redoubtdb/redoubt/fsm/internal/entries/units"
	"github.com/redoubtdb/redoubt/fsm/internal/feed"
	"github.com/redoubtdb/redoubt/fsm/internal/memory/evict"
	"github.com/redoubtdb/redoubt/fsm/internal/search/live"
	"github.com/redoubtdb/redoubt/fsm/script"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

const (
	// DatabasesMax bounds the databases of a cluster (the setting "databases").
	DatabasesMax = 1 << 14
	// DatabasesDefault is the same as in Redis.
	DatabasesDefault = 16
	// StringBytesMax is Redis's proto-max-bulk-len. It is a constant because all nodes must agree on it.
	StringBytesMax = store.StringBytesMax
)

// machine implements Machine.
type machine struct {
	// mu guards the fields down to exports. Apply, Restore and Snapshot hold it for writing, View for reading.
	mu   sync.RWMutex
	core engine.State
	catalog
	// failed rejects all reads. It is set for good when an entry could not be applied completely or is concealed, and
	// while loading is.
	failed bool
	// reader decodes units. It keeps its buffers between entries.
	reader      units.Reader
	stagedUnits staging.Units
	// writeTx is reused by every entry, and pipelinedTx by its reads, to avoid allocations.
	writeTx, pipelinedTx engine.Tx
	maxLevel             Level // the highest level that this build supports
	listeners            listeners
	snapshots            snapfile.Live
	backups              restore.Cache[state]
	slotState            slotState
	search               live.Published
	exports              slotmove.Exports

	// copyMu is taken after mu. It orders the reads that copy the state, because a copy raises the generations.
	copyMu sync.Mutex

	// The other fields may be read without the lock. usage and importing are published at the end of each batch.
	usage struct {
		bytes, held, reserved     atomic.Int64 // see Memory, HeldMemory and FeedMemory; they include hidden keys
		hidden                    atomic.Int64 // the bytes of those
		keys, volatile, databases atomic.Int64
		feeds                     atomic.Pointer[feed.Directory]
		links                     links.Stats
		cache                     evict.Cache
	}
	resources  atomic.Pointer[Resources] // never nil
	importing  atomic.Pointer[Import]
	loading    atomic.Bool // see Loading
	propagates atomic.Bool // see Propagates
	agreed     agreed
	budget     atomic.Pointer[Budget] // a copy of cluster.budget
	// readBytes is the working memory of the reads in progress.
	readBytes atomic.Int64
	// checkpoint holds the snapshot of the last EntryCompare until TakeCheckpoint collects it.
	checkpoint  atomic.Pointer[machineSnapshot]
	counters    engine.AtomicCounters
	scriptStats scriptStats
	// compiler caches compiled scripts and does its own locking.
	compiler script.Compiler
}

// agreed has copies of some fields of clusterState, for readers that take no lock.
type agreed struct {
	level, redisVersion atomic.Uint32
	corrections         atomic.Uint32 // see TimeCorrections
	settings            atomic.Pointer[keptsettings.State]
	users               atomic.Pointer[acl.Users]
	memoryLimit         atomic.Int64 // see LowestMemoryLimit
}

// state is the replicated state: everything that a snapshot must carry.
type state struct {
	engine.Data
	catalog
	// needsLevel is the lowest level that supports all loaded values. Backups do not record their cluster's level.
	needsLevel Level
	// indexMemory is set only for a backup that has been measured and has indexes.
	indexMemory *live.Estimate
}

// catalog is the replicated state other than keys and blocked calls.
type catalog struct {
	cluster   clusterState
	scripts   script.Cache
	functions script.Functions
	users     aclstate.Users
	restoring restoreState
	staged    slotmove.Pieces
	staging   staging.Writes
	indexing  *indexCursor // immutable; nil unless a new shard is still indexing its keys
	// formerSlots is nil unless the cluster has been a shard and is a plain one again.
	formerSlots *slots.State
}

func newMachine() *machine {
	m := &machine{maxLevel: LevelNewest}
	s := newState()
	m.core.Data, m.catalog, m.core.Clients, m.core.Owner = s.Data, s.catalog, engine.NoClients{}, m
	m.exports = slotmove.NewExports(&m.core, &m.mu)
	m.SetEviction(engine.Eviction{})
	m.core.Search = &m.search.Set
	m.core.Heap.MakeRoom = func(bytes int64) { m.search.MakeRoom(&m.core, bytes) }
	m.resources.Store(new(Resources))
	m.search.Limit(0)
	m.usage.databases.Store(DatabasesDefault)
	return m
}

func newState() state {
	s := state{Data: engine.NewData(DatabasesDefault), catalog: catalog{users: aclstate.New()}}
	s.Sizes = Level(0).sizeRule()
	s.cluster = clusterState{Databases: DatabasesDefault, members: map[string]Member{}}
	return s
}

// Index returns the last applied log index.
func (m *machine) Index() uint64 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.core.Index
}

// Now returns the log time in milliseconds since 1970.
func (m *machine) Now() int64 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.core.Now
}

// Databases returns the number of databases. It takes no lock.
func (m *machine) Databases() int { return int(m.usage.databases.Load()) }

// publish updates what readers see without the lock. The caller holds it for writing.
func (m *machine) publish() {
	all, indexes := m.core.DBs[0].Total, m.search.Publish(&m.core)
	reserved, held := m.feeds().Memory()
	m.publishCache()
	m.usage.bytes.Store(all.Bytes + indexes + reserved)
	m.usage.held.Store(all.Bytes + indexes + held)
	m.usage.reserved.Store(reserved)
	m.usage.hidden.Store(all.Hidden.Bytes)
	m.usage.databases.Store(int64(len(m.core.DBs)))
	m.usage.keys.Store(all.Keys - all.Hidden.Keys)
	m.usage.volatile.Store(all.Volatile - all.Hidden.Volatile)
	m.usage.feeds.Store(m.feeds().Directory())
	m.usage.links.Publish(&m.core.Data)
	m.importing.Store(m.cluster.currentImport())
	m.agreed.corrections.Store(uint32(m.core.Corrections))
}

// Memory returns what maxmemory limits: the estimated size of the keys and indexes, and FeedMemory. It takes no lock.
func (m *machine) Memory() int64 { return MemoryBase + m.usage.bytes.Load() }

// FeedMemory returns the part of Memory that is set aside for change feeds. It takes no lock.
func (m *machine) FeedMemory() int64 { return m.usage.reserved.Load() }

// HeldMemory is Memory without the room that the feeds have yet to fill, which is in no heap or file. It takes no lock.
func (m *machine) HeldMemory() int64 { return MemoryBase + m.usage.held.Load() }

// IndexMemory returns the part of Memory that this node's search indexes take. It takes no lock.
func (m *machine) IndexMemory() int64 {
	if sum := m.search.LastSummary(); sum != nil {
		return sum.Bytes
	}
	return 0
}

// PlannedMemory is Memory plus the indexes that this node has given up. A plan to bring more data must leave room for
// those. It takes no lock.
func (m *machine) PlannedMemory() int64 {
	if sum := m.search.LastSummary(); sum != nil {
		return m.Memory() + sum.Forgone
	}
	return m.Memory()
}

// WithIndexes returns what keys of the given size take together with their share of the indexes. It takes no lock.
func (m *machine) WithIndexes(bytes int64) int64 {
	data := m.Memory() - m.IndexMemory() - m.FeedMemory() - MemoryBase
	if data <= 0 {
		return bytes
	}
	return int64(float64(bytes) * max(float64(m.PlannedMemory()-m.FeedMemory()-MemoryBase)/float64(data), 1))
}

// OverMaxmemory reports whether the dataset exceeds maxmemory and whether the policy can evict any key. It takes no
// lock.
func (m *machine) OverMaxmemory() (over, evictable bool) {
	e := m.eviction()
	switch {
	case e.Limit == 0 || m.Import() != nil: // An import must not lose keys.
		return false, false
	case m.Memory() <= e.Limit:
		peak := m.Budget().Peak // It is below the limit while a member's memory is fragmented.
		return peak > 0 && m.Memory() > peak, false
	case e.Policy == 0:
		return true, false
	case e.Cache != nil:
		evictable = !m.usage.cache.Exhausted(e.Cache)
	case e.Policy.Volatile():
		evictable = m.usage.volatile.Load() > 0
	default:
		evictable = m.usage.keys.Load() > 0
	}
	return evictable || m.lacksRoom(e.Limit), evictable
}

// Slots returns this shard's slot state, or nil in a cluster without other shards. It takes no lock.
func (m *machine) Slots() *slots.State { return m.slotState.current.Load() }

// FormerSlots returns the last slot state of a cluster that is no longer a shard, or nil. It takes no lock.
func (m *machine) FormerSlots() *slots.State { return m.slotState.former.Load() }

// Libraries returns the code of each function library by its name.
func (m *machine) Libraries() map[string]string {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.functions.Sources()
}

// currentImport returns the running import. It is stored with the current term and carried over to the next.
func (c *clusterState) currentImport() *Import { return c.terms[0].Import }

// Import returns the import that was running at the end of the last batch, or nil. The result is immutable. It takes no
// lock.
func (m *machine) Import() *Import { return m.importing.Load() }

// TakeCheckpoint returns and clears the snapshot taken at the last EntryCompare. It returns nil if there is none.
func (m *machine) TakeCheckpoint() *machineSnapshot {
	if m.checkpoint.Load() == nil { // avoids a write in the common case
		return nil
	}
	return m.checkpoint.Swap(nil)
}

// TakePanic returns and clears the description of the last executor panic, or returns "".
func (m *machine) TakePanic() string {
	if p := m.core.LastPanic.Swap(nil); p != nil {
		return *p
	}
	return ""
}

// Counters returns this node's keyspace statistics. It takes no lock.
func (m *machine) Counters() engine.Counters {
	c := &m.counters
	return engine.Counters{
		Hits: c.Hits.Load(), Misses: c.Misses.Load(), Expired: c.Expired.Load(), Evicted: c.Evicted.Load(),
		ExpiredFields: c.ExpiredFields.Load(), EvictedScripts: c.EvictedScripts.Load(),
	}
}

// LinkStats returns this node's statistics of the links of proxies. It takes no lock.
func (m *machine) LinkStats() link.Stats { return m.usage.links.Load() }

// machineOf gives the ACL executors access to the machine.
func machineOf(tx *engine.Tx) *machine { return tx.State.Owner.(*machine) }
