package engine

import (
	"sync/atomic"

	"github.com/redoubtdb/redoubt/fsm/internal/memory/defrag"
	"github.com/redoubtdb/redoubt/fsm/internal/search/catalog"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/popledger"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/shardmail"
	"github.com/redoubtdb/redoubt/internal/base/redisversion"
)

// Data is the replicated state of keys and blocked calls.
type Data struct {
	Index uint64 // the last applied log index
	Now   int64  // log time in Unix milliseconds: the greatest timestamp applied
	Seq   uint64 // modification counter: the source of key versions
	DBs   []*store.Keyspace
	Hash  store.HashKey
	// Corrections counts how often an operator has set Now. Only timestamps with the same count advance it.
	Corrections uint8
	// ScriptTime is the last TIME that a logged script has seen, in microseconds.
	ScriptTime int64
	// Sizes selects the listpack limits, which depend on the cluster's level.
	Sizes store.SizeRule
	// Created lets WATCH detect the creation of an absent key. See command.Watch.
	Created *CreationTable
	// VersionBase is added to all key versions. A restore raises it, so that a version from the backup can never
	// satisfy an earlier WATCH.
	VersionBase uint64
	Blocked     BlockedCalls
	// Slots says which slots this shard owns. It is nil in a cluster without other shards.
	Slots *slots.State
	// Departures counts, by slot, how often the shard has given it up. WATCH cannot see what another shard did
	// meanwhile. The table may be nil, and is replaced on every change.
	Departures *CreationTable
	// Mail counts the messages between this shard and the others. It is empty without shards.
	Mail shardmail.State
	// Indexes are the definitions of the search indexes.
	Indexes *catalog.Catalog
	// Feeds is nil unless a change feed is defined.
	Feeds Feeds
	// Links is nil until a proxy opens a link.
	Links Links
	// Pops is nil until the first pop that could go back.
	Pops *popledger.Ledger
	// RestoreRecords is nil until a restore opens one.
	RestoreRecords RestoreRecords
}

// State is what executors work on: the replicated data and this node's bookkeeping of changes. The machine's lock
// guards it. An entry has exclusive access, and reads share it.
type State struct {
	Data
	// Level is the cluster's level (fsm.Level).
	Level uint32
	// RedisVersion is the version that was chosen for the cluster, or 0.
	RedisVersion redisversion.Version
	// Gen is incremented by every snapshot. Objects of older generations may be shared and must be copied on write.
	Gen         uint32
	Events      events
	Propagation Propagation
	Undo        undoLog
	// Journals is empty unless this node exports slots.
	Journals []Journal
	// Payload is reused by RESTORE, which an import calls millions of times. Only entries may use it.
	Payload rdb.Reader
	// Clients receives the replies of blocked calls.
	Clients      BlockedClients
	BlockedReads BlockedReads
	Orphans      Orphans
	// Eviction is never nil. It and LastPanic need no lock.
	Eviction atomic.Pointer[Eviction]
	// LastPanic describes the last executor that panicked, in an entry or a View.
	LastPanic atomic.Pointer[string]
	// Owner is the fsm.Machine, for the executors of ACL and scripting commands.
	Owner any
	// Search has this node's indexes, of a package that imports this one.
	Search any
	Heap   Heap
}

// Heap connects the entries to this node's memory. It must not change what a command does.
type Heap struct {
	// MakeRoom, if not nil, frees what only this node holds, so that the data can grow by the given bytes.
	MakeRoom func(bytes int64)
	// written is what entries have allocated since heaproom.Relieve was told.
	written int64
	// cleanedDB is the database that the cleaner has looked at last.
	cleanedDB int
	// caughtUpAt is Seq at the last CatchUp, by which the next one tells that writes have paused.
	caughtUpAt uint64
	defrag     defrag.Defragmenter
}

// NewDatabases returns n empty databases that share one store.Usage.
func NewDatabases(n int) []*store.Keyspace {
	dbs, all := make([]*store.Keyspace, n), &store.Usage{}
	for i := range dbs {
		dbs[i] = store.NewSegmentedKeyspace(all)
	}
	return dbs
}

// NewData returns the data of an empty machine.
func NewData(databases int) Data {
	return Data{Created: new(CreationTable), Blocked: NewBlockedCalls(), DBs: NewDatabases(databases)}
}
