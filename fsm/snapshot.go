package fsm

import (
	"crypto/sha1" // a fingerprint for comparing replicas, no secret
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"slices"

	"github.com/redoubtdb/redoubt/internal/base/release"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/aclstate"
	"github.com/redoubtdb/redoubt/fsm/internal/bulk/restoreonce"
	"github.com/redoubtdb/redoubt/fsm/internal/bulk/slotmove"
	"github.com/redoubtdb/redoubt/fsm/internal/bulk/snapfile"
	"github.com/redoubtdb/redoubt/fsm/internal/bulk/spool"
	"github.com/redoubtdb/redoubt/fsm/internal/entries/links"
	"github.com/redoubtdb/redoubt/fsm/internal/entries/staging"
	"github.com/redoubtdb/redoubt/fsm/internal/feed"
	indexes "github.com/redoubtdb/redoubt/fsm/internal/search/catalog"
	"github.com/redoubtdb/redoubt/fsm/internal/search/ft"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/tree"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/script"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/base/contract/shardmail"
)

// A snapshot is an RDB file (fsm/rdb) that redis-server 7.0 can load. State that Redis has no format for is stored in
// AUX fields, which other readers skip. Binary values start with a 0 byte, so that tools which print AUX fields print
// nothing:
//
//	redoubt-state      snapshotMeta in JSON; always the first record
//	redoubt-born       { bucket uvarint  seq uvarint }*
//	redoubt-departed   { slot uvarint  count uvarint }*; see engine.Data
//	redoubt-feed       see internal/feed/snapshot.go, also for redoubt-feed-stream
//	redoubt-waiting    last waiter uvarint  { id uvarint  db uvarint  keys  args }*, where keys and args are a uvarint
//	                   count and strings; omitted if no call has ever blocked
//	redoubt-links      see internal/entries/links
//	redoubt-pops       see internal/structures/popledger
//	redoubt-scripts    { source }*, as strings in load order
//	redoubt-evaluated  { source }*, the scripts that may be evicted, the least recently used first
//	redoubt-functions  { name  functions u16  { name  flags u8  described u8  description }* }*, for the preceding
//	                   libraries
//	redoubt-indexes    see internal/search/catalog, also for redoubt-vocabulary
//	redoubt-users      { name  born uvarint  changed uvarint  rules }*, where rules is a uvarint count and strings;
//	                   omitted if the users were never changed
//	redoubt-keys       see internal/bulk/snapfile/keys.go
//	redoubt-value      see internal/bulk/snapfile/keys.go
//	redoubt-restoring  one part of a staged backup; see backup_restore.go
//	redoubt-moving     one staged piece of a move's records; see internal/bulk/slotmove
//	redoubt-staging    one part of a large write; see internal/entries/staging
//	redoubt-restore-records  see internal/bulk/restoreonce
//
// A string is a uvarint length followed by the bytes. A field that exceeds snapfile.FieldBytesGoal continues in
// another field of the same name.
//
// The bytes are a function of the state: replicas at one index write the same snapshot.
const (
	snapshotVersion        = 5
	snapshotVersionRestore = 6  // adds restore state, which older builds would silently drop
	snapshotVersionShards  = 7  // adds the slot state
	snapshotVersionGuards  = 8  // adds the state of release.LevelGuards
	snapshotVersionModules = 9  // adds the values of modules' types, and the definitions of search indexes
	snapshotVersionFeeds   = 10 // adds change feeds
	snapshotVersionLevel13 = 11 // adds the state of level 13
	snapshotVersionLevel15 = 12 // adds the records of restores
	snapshotVersionLevel18 = 13 // adds the settings that the cluster keeps
	snapshotVersionLevel19 = 14 // adds the password, the rules of level 19 for those settings, the pops, and corrections

	fieldState     = "redoubt-state"
	fieldCreated   = "redoubt-born"
	fieldDeparted  = "redoubt-departed"
	fieldPops      = "redoubt-pops"
	fieldScripts   = "redoubt-scripts"
	fieldEvaluated = "redoubt-evaluated"
	fieldFunctions = "redoubt-functions"
)

// snapshotMeta is the content of the redoubt-state field.
type snapshotMeta struct {
	Version   int          `json:"version"` // format version
	Index     uint64       `json:"index"`
	Time      int64        `json:"time_ms"`
	Seq       uint64       `json:"seq"`
	ClusterID string       `json:"cluster_id"`
	Databases int          `json:"databases"`
	Level     Level        `json:"level,omitempty"`
	HashKey0  uint64       `json:"hash_key_0"`
	HashKey1  uint64       `json:"hash_key_1"`
	Members   []Member     `json:"members"`
	Retired   []string     `json:"retired,omitempty"`
	LostZones []string     `json:"lost_zones,omitempty"`
	Leads     [2]termStart `json:"leads"`
	// Base, Restoring and Restored are set by restores, and Base also by shards. See engine.Data.VersionBase and
	// restoreState.
	Base         uint64     `json:"version_base,omitempty"`
	Restoring    *Restoring `json:"restoring,omitempty"`
	Restored     *Restored  `json:"restored,omitempty"`
	RedisVersion uint32     `json:"redis_version,omitempty"` // see Machine.RedisVersion
	// Budget is only set if a member knows its memory limit.
	Budget Budget `json:"budget,omitzero"`
	// ScriptTime is only set while it is not behind Time, because only then it affects a later script.
	ScriptTime int64 `json:"script_time_us,omitempty"`
	// Corrections is only set once an operator has corrected log time.
	Corrections uint8 `json:"corrections,omitempty"`
	// Slots and Indexing are only set in a shard.
	Slots    *slots.State `json:"slots,omitempty"`
	Indexing *indexCursor `json:"indexing,omitempty"`
	// Mail is only set in a shard that has sent or received a message at release.LevelMail.
	Mail shardmail.State `json:"mail,omitzero"`
	// FormerSlots is only set in a cluster that is no longer a shard.
	FormerSlots *slots.State `json:"former_slots,omitempty"`
	// KeyspaceEvents is only set once a client has set notify-keyspace-events for the whole cluster.
	KeyspaceEvents command.KeyspaceEvents `json:"keyspace_events,omitzero"`
	// Settings is always set from level 19 on, and before that while the cluster has chosen to keep them.
	Settings *keptsettings.State `json:"settings,omitempty"`
}

// machineSnapshot implements Snapshot.
type machineSnapshot struct {
	meta          snapshotMeta
	dbs           []*store.Keyspace // their items must be read through keys
	keys          *snapfile.Keys
	created       *engine.CreationTable
	lastBlockedID uint64 // id of the last call that blocked
	blocked       tree.Map[uint64, *engine.BlockedCall]
	links         links.Snapshot
	pops          [][]byte // the ledger, encoded in parts that each fill a field
	records       *restoreonce.Table
	// scripts is the script cache in load order, without the evictable scripts, which backups leave out.
	scripts, evictable []*script.CachedScript
	libs               []*script.Library
	indexes            *indexes.Catalog
	feeds              *feed.Set
	users              *acl.Users
	expires            []int // per database, the number of keys with a deadline
	parts              spool.Spool
	staged             slotmove.Pieces
	staging            staging.Writes
	// slots is nil in a cluster without other shards. visibleOnly is set by Visible.
	slots       *slots.State
	departures  *engine.CreationTable
	visibleOnly bool
}

// Snapshot captures the current state. It holds the lock for microseconds, regardless of the size of the dataset.
func (m *machine) Snapshot() *machineSnapshot {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.snapshotLocked()
}

func (m *machine) snapshotLocked() *machineSnapshot {
	m.core.Gen = store.NextGeneration(m.core.Gen)
	m.core.Propagation.Reselect()
	s := &machineSnapshot{
		meta: snapshotMeta{
			Version: snapshotVersion, Index: m.core.Index, Time: m.core.Now, Seq: m.core.Seq,
			ClusterID: m.cluster.ID, Databases: m.cluster.Databases, Level: m.cluster.Level, RedisVersion: m.cluster.redisVersion,
			HashKey0: m.core.Hash.K0, HashKey1: m.core.Hash.K1, Base: m.core.VersionBase, Indexing: m.indexing,
			Members: m.cluster.sortedMembers(), Retired: slices.Clone(m.cluster.retired), Leads: m.cluster.terms,
			Budget: m.cluster.budget, FormerSlots: m.formerSlots, LostZones: slices.Clone(m.cluster.lostZones),
			KeyspaceEvents: m.cluster.keyspaceEvents, Settings: m.cluster.settings, Corrections: m.core.Corrections,
		},
		created:       m.core.Created.Clone(),
		dbs:           make([]*store.Keyspace, len(m.core.DBs)),
		lastBlockedID: m.core.Blocked.Last, blocked: m.core.Blocked.Waiters.Copy(),
		scripts: m.scripts.Order, libs: m.functions.Libs, users: m.users.All, expires: make([]int, len(m.core.DBs)),
		slots: m.core.Slots, departures: m.core.Departures, staged: m.staged, staging: slices.Clone(m.staging),
	}
	for i, ks := range m.core.DBs {
		s.dbs[i], s.expires[i] = ks.Snapshot(), ks.Deadlines.Len()
	}
	s.meta.Mail = m.core.Mail.Clone()
	s.links = links.Save(&m.core.Data)
	s.pops = encodePops(m.core.Pops)
	s.records = restoreonce.Save(&m.core.Data)
	s.evictable = m.scripts.Evictable()
	if m.core.ScriptTime >= m.core.Now*1000 {
		s.meta.ScriptTime = m.core.ScriptTime
	}
	s.keys, s.indexes, s.feeds = m.shareKeys(s.dbs), m.core.Indexes, m.feeds().Snapshot()
	m.core.RepeatIndexes()
	m.restoring.snapshot(s)
	return s
}

// Index returns the last log index that the snapshot includes.
func (s *machineSnapshot) Index() uint64 { return s.meta.Index }

// Keep stops the node from giving the snapshot up when overwritten values leave it too little memory. The caller must
// hold back the writes instead. It is called before the next entry is applied.
func (s *machineSnapshot) Keep() { s.keys.Keep() }

// Keys counts the keys of all databases, including expired keys that have not been removed yet.
func (s *machineSnapshot) Keys() int {
	n := 0
	for _, ks := range s.dbs {
		hidden, _ := s.omitted(ks)
		n += ks.Keys - hidden
	}
	return n
}

// HasModuleValues reports whether there is a search index, or a key of a type that Redis has in a module, so that Redis
// 7.0 cannot hold all of the snapshot.
func (s *machineSnapshot) HasModuleValues() bool {
	return s.indexes != nil || slices.ContainsFunc(s.dbs, func(ks *store.Keyspace) bool { return ks.ModuleKeys > 0 })
}

// Digest returns a hash of the replicated state. It is equal on replicas that have applied the same log.
func (m *machine) Digest() string {
	_, sum := m.DigestAt()
	return sum
}

// DigestAt returns the digest together with its log index. It reads every key, but from a snapshot, so writes continue.
func (m *machine) DigestAt() (index uint64, sum string) {
	s := m.Snapshot()
	return s.Index(), s.Digest(func(w io.Writer) io.Writer { return w })
}

// Digest hashes the snapshot. through wraps the hash's writer, so that the caller can throttle the work. The result is
// empty if the snapshot could not be read to its end.
func (s *machineSnapshot) Digest(through func(io.Writer) io.Writer) string {
	of := *s
	of.meta.Index = 0 // Raft's own entries may be counted differently after a restore
	h := sha1.New()
	if _, err := of.WriteTo(through(h)); err != nil {
		return ""
	}
	return hex.EncodeToString(h.Sum(nil))
}

// WriteTo writes the snapshot. It implements io.WriterTo.
func (s *machineSnapshot) WriteTo(dst io.Writer) (int64, error) {
	head := s.meta
	if s.slots != nil && !s.visibleOnly {
		head.Version, head.Slots = snapshotVersionShards, s.slots
	}
	if head.Budget != (Budget{}) || len(s.staging) > 0 || head.ScriptTime != 0 || len(s.evictable) > 0 {
		head.Version = snapshotVersionGuards
	}
	if head.FormerSlots != nil || head.Slots != nil && head.Slots.Tentative {
		head.Version = snapshotVersionGuards
	}
	if s.HasModuleValues() {
		head.Version = snapshotVersionModules
	}
	if s.feeds != nil {
		head.Version = snapshotVersionFeeds
	}
	if head.KeyspaceEvents.Index != 0 || head.Mail.Sent != 0 || len(head.Mail.Received) > 0 || len(s.links) > 0 {
		head.Version = snapshotVersionLevel13
	}
	if s.feeds != nil && head.Level >= release.LevelFeedPositions {
		head.Version = snapshotVersionLevel13
	}
	if s.records != nil {
		head.Version = snapshotVersionLevel15
	}
	if head.Settings != nil {
		head.Version = snapshotVersionLevel18
	}
	if head.Settings != nil && head.Settings.Always || len(s.pops) > 0 || head.Corrections > 0 {
		head.Version = snapshotVersionLevel19
	}
	meta, err := json.Marshal(head)
	if err != nil {
		return 0, fmt.Errorf("snapshot meta: %w", err)
	}
	w := rdb.NewWriter(s.keys.Guard(dst))
	w.PacksAll = !s.visibleOnly // The digest is a hash of these bytes, and must be the same in every release.
	w.Aux(fieldState, store.UnsafeString(meta))
	snapfile.WriteTable(w, fieldCreated, s.created)
	snapfile.WriteTable(w, fieldDeparted, s.departures)
	s.feeds.Write(w)
	snapfile.WriteBlocked(w, s.lastBlockedID, s.blocked)
	s.links.Write(w)
	writePops(w, s.pops)
	s.records.Write(w)
	s.writeCode(w)
	ft.WriteCatalog(w, s.indexes)
	aclstate.Write(w, s.users)
	if err := s.writeRestoring(w); err != nil {
		return 0, err
	}
	s.staged.Write(w)
	s.staging.Write(w)
	s.writeKeys(w)
	return w.Close()
}

func (s *machineSnapshot) writeKeys(w *rdb.Writer) {
	for i, ks := range s.dbs {
		if hidden, volatile := s.omitted(ks); ks.Keys > hidden {
			w.Database(i, ks.Keys-hidden, s.expires[i]-volatile)
			s.keys.Write(w, ks, s.visibleOnly)
		}
	}
}

func writeScripts(w *rdb.Writer, field string, scripts []*script.CachedScript) {
	a := snapfile.NewField(w, field)
	for _, cached := range scripts {
		a.Buf = store.AppendString(a.Buf, cached.Source)
		a.FlushIfFull()
	}
	a.Flush()
}

// writeCode writes scripts and libraries. It includes each library's registered functions, so that loading runs no Lua.
func (s *machineSnapshot) writeCode(w *rdb.Writer) {
	writeScripts(w, fieldScripts, s.scripts)
	writeScripts(w, fieldEvaluated, s.evictable)
	a := snapfile.NewField(w, fieldFunctions)
	for _, l := range s.libs {
		w.Function(l.Code)
		a.Buf = l.AppendTo(a.Buf)
	}
	a.Flush()
}

// shareKeys registers the databases of a new snapshot. One that is taken while the machine is loading has no valid
// keys.
func (m *machine) shareKeys(dbs []*store.Keyspace) *snapfile.Keys {
	k := snapfile.Share(dbs)
	k.ReleaseIfScarce()
	if m.Loading() {
		k.Release()
	} else if m.resources.Load().MemoryLimit > 0 {
		m.snapshots.Add(k)
	}
	return k
}
