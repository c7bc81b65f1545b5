package fsm

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/redoubtdb/redoubt/fsm/backup"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/aclstate"
	"github.com/redoubtdb/redoubt/fsm/internal/bulk/restoreonce"
	"github.com/redoubtdb/redoubt/fsm/internal/bulk/slotmove"
	"github.com/redoubtdb/redoubt/fsm/internal/bulk/snapfile"
	"github.com/redoubtdb/redoubt/fsm/internal/entries/links"
	"github.com/redoubtdb/redoubt/fsm/internal/entries/staging"
	"github.com/redoubtdb/redoubt/fsm/internal/feed"
	indexes "github.com/redoubtdb/redoubt/fsm/internal/search/catalog"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/popledger"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/process/workqueue"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// Sentinel errors of Restore.
var (
	ErrSnapshotCorrupt = snapfile.ErrCorrupt
	ErrSnapshotVersion = errors.New("this build does not support the snapshot's version; upgrade this node")
)

// Restore replaces the whole state with that of a snapshot. After an error the state is unchanged, unless Loading
// reports that the old keys have already made room.
func (m *machine) Restore(r io.Reader) error {
	queue, _ := r.(workqueue.Queue) // A node's reader lends a second core.
	s, err := (&loader{resources: *m.resources.Load(), accept: m.acceptSnapshot, queue: queue}).run(r)
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	// This comes first, or an export could see its release without the changes before it.
	m.exports.Fail(slotmove.ErrReplaced)
	m.core.Data, m.catalog = s.Data, s.catalog
	m.setLevel(s.cluster.Level)
	m.setBudget(s.cluster.budget)
	m.publishMemoryLimit()
	m.publish()
	if s.Slots != m.Slots() || s.formerSlots != m.FormerSlots() {
		m.setSlots(s.Slots)
	}
	m.core.Events.QueueNotice(command.EventReplaced)
	m.afterReplace()
	m.core.DeliverEvents()
	m.core.PropagateEntry()
	return nil
}

// acceptSnapshot makes room for a snapshot whose first record has been read, unless this build cannot use it.
func (m *machine) acceptSnapshot(s *state) error {
	if err := m.maxLevel.Check(s.cluster.Level); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.backups.Reset()
	if m.holdsMuch() {
		m.staged = slotmove.Pieces{}
		m.beginLoading()
	}
	return nil
}

// afterReplace resets derived state and notifies listeners after the dataset has been replaced.
func (m *machine) afterReplace() {
	m.endLoading()
	m.backups.Reset()
	m.scriptStats.version.Add(1)
	m.countScripts()
	// Loaded items have generation 0. No snapshot shares them yet, so they may be modified in place.
	m.core.Gen = 0
	m.core.BlockedReads.SignalAll()
	m.serveReads()
	m.notifySettings() // It goes first, because the new users may stand for the new requirepass.
	m.notifyUsers()
	m.core.Events.QueueFlush(nil)
	m.core.Propagation.Failed = m.core.Propagation.Listen != nil // replicas need a full resynchronization
}

// run reads a snapshot or backup.
func (l *loader) run(r io.Reader) (_ state, err error) {
	if l.queue == nil {
		l.queue = workqueue.Inline{}
	}
	defer l.queue.Wait()
	if l.in, err = rdb.NewReader(bufio.NewReader(r)); err == nil {
		// A backup is restored by a log entry, so all releases must refuse the same files.
		l.in.ShortBackLengths, l.in.KnowsNewest = false, false
		l.in.LimitValues(clampToInt(l.valueBytesMax))
		l.in.KnowsModule = store.KnowsModule
		err = l.load()
	}
	if err != nil {
		return state{}, snapshotError(err)
	}
	l.s.needsLevel = max(l.s.needsLevel, Level(l.keys.Level))
	return l.s, nil
}

// snapshotError wraps an error of package rdb in the matching snapshot error.
func snapshotError(err error) error {
	switch {
	case errors.Is(err, rdb.ErrUnknown):
		return fmt.Errorf("%w: %w", ErrSnapshotVersion, err)
	case errors.Is(err, rdb.ErrCorrupt):
		return fmt.Errorf("%w: %w", ErrSnapshotCorrupt, err)
	}
	return err
}

// loader builds a state from a snapshot. The state must not be used until the final checksum is verified.
type loader struct {
	// The options may all be zero.
	into          *slots.State       // takes only the visible keys whose slots this shard owns
	accept        func(*state) error // is called after the first record
	measures      bool               // counts the keys and their size, but does not keep them
	valueBytesMax int64
	resources     Resources
	queue         workqueue.Queue // inserts the keys

	in *rdb.Reader
	s  state
	ks *store.Keyspace // the selected database

	keys    snapfile.KeyReader
	batches keyBatches
	sources []string // library sources that redoubt-functions has not consumed yet
}

func (l *loader) load() error {
	rec, err := l.in.Next()
	if err != nil {
		return err
	}
	if rec.Op != rdb.Aux || string(rec.Name) != fieldState {
		return snapfile.Corrupt("an RDB file of another server")
	}
	if err = l.loadMeta(rec.Value); err == nil && l.accept != nil {
		err = l.accept(&l.s)
	}
	if err != nil {
		return err
	}
	for {
		if rec, err = l.in.Next(); err != nil {
			return err
		}
		if !snapfile.BelongsToKeys(&rec) {
			l.finishKeys()
		}
		switch rec.Op {
		case rdb.Aux:
			if name := string(rec.Name); name != backup.FieldMeta && name != backup.FieldSums { // they are for package backup
				err = l.loadField(name, rec.Value)
			}
		case rdb.Function:
			l.sources = append(l.sources, string(rec.Value))
		case rdb.Database:
			if rec.DB >= uint64(len(l.s.DBs)) {
				return snapfile.Corrupt("database %d", rec.DB)
			}
			l.endDatabase()
			l.ks = l.s.DBs[rec.DB]
			l.ks.BeginLoad()
		case rdb.Key:
			err = l.loadKey(&rec)
		case rdb.End:
			if !rec.HasChecksum || !l.in.AtEnd() {
				return snapfile.Corrupt("there is no checksum, or there are bytes behind it")
			}
			l.endDatabase()
			return nil
		}
		if err != nil {
			return err
		}
	}
}

func (l *loader) endDatabase() {
	if l.ks != nil {
		l.ks.EndLoad()
	}
}

// loadField loads one binary AUX field.
func (l *loader) loadField(name string, val []byte) error {
	if len(val) < 1 || val[0] != 0 {
		return snapfile.Corrupt("field %q", name)
	}
	val = val[1:]
	switch name {
	case snapfile.FieldKeys:
		return l.keys.Announce(val)
	case snapfile.FieldValue:
		l.keys.AddExtra(val)
	case fieldCreated:
		return snapfile.LoadTable(name, l.s.Created, val)
	case fieldDeparted:
		l.s.Departures = cmp.Or(l.s.Departures, new(engine.CreationTable))
		return snapfile.LoadTable(name, l.s.Departures, val)
	case snapfile.FieldBlocked:
		return snapfile.LoadBlocked(&l.s.Data, val)
	case links.Field:
		return links.Load(&l.s.Data, val)
	case fieldPops:
		l.s.Pops = cmp.Or(l.s.Pops, new(popledger.Ledger))
		if !l.s.Pops.Load(val) {
			return snapfile.Corrupt("the ledger of pops is malformed")
		}
	case restoreonce.Field:
		return restoreonce.Load(&l.s.Data, val)
	case fieldScripts:
		if !l.s.scripts.Load(val) {
			return snapfile.Corrupt("scripts malformed")
		}
	case fieldEvaluated:
		l.s.needsLevel = release.LevelGuards
		if !l.s.scripts.LoadEvictable(val) {
			return snapfile.Corrupt("scripts malformed")
		}
	case fieldFunctions:
		if !l.s.functions.Load(val, l.nextSource) {
			return snapfile.Corrupt("functions malformed")
		}
	case indexes.Field:
		return l.loadIndexes((*indexes.Catalog).Load, val)
	case indexes.VocabularyField:
		return l.loadIndexes((*indexes.Catalog).LoadVocabulary, val)
	case feed.Field, feed.StreamField:
		return feed.Load(&l.s.Data, name, val)
	case aclstate.Field:
		return l.s.users.Load(val)
	case slotmove.Field:
		l.s.staged.Add(val)
	case staging.Field:
		if !l.s.staging.Load(val) {
			return snapfile.Corrupt("a staged write is malformed")
		}
	case fieldRestoring:
		l.s.restoring.parts.Append(val, l.resources.NewScratch)
	default:
		return fmt.Errorf("%w: field %q", ErrSnapshotVersion, name)
	}
	return nil
}

// nextSource returns the source code of the next library.
func (l *loader) nextSource(d *store.Decoder) string {
	if len(l.sources) == 0 {
		d.Bad = true
		return ""
	}
	s := l.sources[0]
	l.sources = l.sources[1:]
	return s
}

func (l *loader) loadKey(rec *rdb.Record) error {
	if l.ks == nil {
		return snapfile.Corrupt("a key that was not announced")
	}
	if l.into != nil {
		if slot := slots.Of(rec.Name); !l.into.Owns(slot) || !l.s.Slots.Owns(slot) {
			_, _, err := l.keys.Value(l.in)
			return err
		}
	}
	if l.measures {
		return l.measureKey(rec)
	}
	batch := l.batches.current()
	err := batch.Read(&l.keys, l.in, rec)
	if err == nil && batch.Full() {
		l.submitKeys()
	}
	return err
}

func (l *loader) measureKey(rec *rdb.Record) error {
	v, _, err := l.keys.Value(l.in)
	if err != nil {
		return err
	}
	it := store.NewItem(store.UnsafeString(rec.Name), v, rec.Deadline, 0)
	l.ks.Keys++
	l.ks.Total.Bytes += it.Size()
	if l.s.indexMemory != nil && l.ks == l.s.DBs[0] {
		l.s.indexMemory.Add(it)
	}
	return nil
}

func (l *loader) loadMeta(payload []byte) error {
	var meta snapshotMeta
	if err := json.Unmarshal(payload, &meta); err != nil {
		return snapfile.Corrupt("meta: %v", err)
	}
	if meta.Databases < 1 || meta.Databases > DatabasesMax {
		return snapfile.Corrupt("meta: %d databases", meta.Databases)
	}
	if meta.Version > snapshotVersionLevel19 {
		return fmt.Errorf("%w: version %d", ErrSnapshotVersion, meta.Version)
	}
	l.s = newState()
	l.s.Index, l.s.Now, l.s.Seq, l.s.ScriptTime = meta.Index, meta.Time, meta.Seq, meta.ScriptTime
	l.s.Corrections = meta.Corrections
	l.s.DBs, l.s.Hash = engine.NewDatabases(meta.Databases), store.HashKey{K0: meta.HashKey0, K1: meta.HashKey1}
	l.s.VersionBase, l.s.restoring = meta.Base, restoreState{current: meta.Restoring, last: meta.Restored}
	l.s.cluster = clusterState{
		ID: meta.ClusterID, Databases: meta.Databases, Level: meta.Level,
		members: map[string]Member{}, retired: meta.Retired, terms: meta.Leads, budget: meta.Budget,
		lostZones: meta.LostZones, redisVersion: meta.RedisVersion, keyspaceEvents: meta.KeyspaceEvents,
		settings: meta.Settings,
	}
	for _, mem := range meta.Members {
		l.s.cluster.members[mem.ID] = mem
	}
	return l.loadSlots(&meta)
}

// loadSlots prepares the empty databases of a shard, so that keys are indexed by slot as they are loaded.
func (l *loader) loadSlots(meta *snapshotMeta) error {
	if at := meta.Indexing; at != nil && (meta.Slots == nil || at.DB < 0) {
		return snapfile.Corrupt("meta: the cursor of the slot index")
	}
	l.s.Slots, l.s.indexing = meta.Slots, meta.Indexing
	if meta.Slots != nil {
		l.s.needsLevel = release.LevelShards
	}
	l.s.formerSlots = meta.FormerSlots
	l.s.Mail = meta.Mail
	setOwned(l.s.DBs, cmp.Or(l.into, meta.Slots))
	return nil
}
