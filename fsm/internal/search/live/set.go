package live

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/search/catalog"
	"github.com/redoubtdb/redoubt/fsm/internal/search/index"
	"github.com/redoubtdb/redoubt/fsm/internal/search/schema"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/indexwork"
)

// Status is what a read sees of an index.
type Status struct {
	Def    *catalog.Definition
	Schema *schema.Definition
	// Index is nil unless the index is current. Refusal is the reply to searches if it is refused.
	Index   *index.Index
	Refusal string
	// Behind is set in the state of that name. Past may be nil.
	Behind bool
	Past   *Past
	// Progress runs from 0 to 1 while the index is built.
	Progress float64
	Stats    index.Stats
	Failures Failures
	// FieldDeadline is when the next field of a hash expires, after which the index must change; or 0.
	FieldDeadline int64

	// wanted is shared with the copies. It is set while a search waits for the next job.
	wanted *atomic.Bool
	hurry  *atomic.Bool // that of the Set
}

// Want tells the jobs that a search waits for an index that is building or behind. It needs no lock.
func (st *Status) Want() {
	st.wanted.Store(true)
	st.hurry.Store(true)
}

// Past is an index together with the state that it was equal to. It is immutable.
type Past struct {
	Status
	Keys  *store.Keyspace
	Slots *slots.State
	// Applied is the index of the last entry in that state, and Now its log time.
	Applied uint64
	Now     int64
}

// pastMillis is for how long a Past is kept after its job, in log time. Waiting searches look far more often.
const pastMillis = 2000

// entry is one index of a Set.
type entry struct {
	Status
	// updater is nil while there is a Refusal. While lent is set, it belongs to the running job, whose keys have the
	// size taken.
	updater *updater
	lent    bool
	taken   load
	// changed has the keys that have changed since the last Sync.
	changed map[string]change
	queue   queue
	// The keys with hashes below reach have been given to jobs, or all of them if scanned is set.
	reach   uint64
	scanned bool
	// scanHalvings says how much less than usual a job scans; see nextSpan.
	scanHalvings int
	// pastUntil is the log time at which Past is dropped.
	pastUntil int64
	// retryBelow is the memory use under which an index that did not fit is built again, or 0.
	retryBelow int64
	retry      retry
	// forgone is what an index that did not fit had taken by then.
	forgone int64
	// frozen is a copy of Index that is still current, or nil.
	frozen *index.Index
	cache  cacheSample
}

// change has the hash of a key, and the memory of the first item that the keyspace has reported for it.
type change struct {
	hash  uint64
	bytes int64
}

// Set holds the indexes of a node. Cursors and Stalls must be set before the first search.
type Set struct {
	// Capacity bounds the data plus the indexes, unless it is 0. The data count with DataBytesMax at most, unless that
	// is 0.
	Capacity, DataBytesMax int64
	// OnWork, if not nil, is told that NextJob has a job. It must not block.
	OnWork func()
	// Host may be nil.
	Host indexwork.Host
	// Paused leaves all building to jobs, for a node that has many entries to replay.
	Paused bool
	// StepsMax is the work that indexing may take within one batch, in steps of about 10 ns. It is 0, for no limit,
	// if nobody runs jobs.
	StepsMax int
	// Cursors has a lock of its own.
	Cursors *Cursors
	// Stalls counts how often a search has found an index behind, and could not have used a Past.
	Stalls *atomic.Uint64

	catalog  *catalog.Catalog
	keyspace *store.Keyspace
	entries  []*entry // in the order of the catalog
	// stale is set if a key has changed. due is the first FieldDeadline or pastUntil.
	stale bool
	due   int64
	// bytes and spare are the sums of Stats.Bytes and Stats.SpareBytes.
	bytes, spare int64
	// The search for the next job begins after the entry at turn, or at wantedTurn for those that searches wait for.
	turn, wantedTurn int
	// retryTurn is the same for indexes that did not fit.
	retryTurn int
	// hurry is set if somebody has begun to wait for an index since the running job began, or soon will.
	hurry atomic.Bool
	// spent is the work of indexing in this batch.
	spent int
	// backlog is the last result of Backlog for this catalog, or nil.
	backlog *Backlog
}

// BatchStepsMax is the usual Set.StepsMax: about 50 ms, or 250 KB of words that are all new.
const BatchStepsMax = 5_000_000

// demandStepsMax is the limit if a search within the batch needs the index. It suffices for the largest text.
const demandStepsMax = BatchStepsMax + textSteps*schema.DocumentTextBytesMax

// Of returns the indexes that belong to a state, or to its copy.
func Of(state *engine.State) *Set { return state.Search.(*Set) }

// Status returns an index of the state's catalog. It needs the lock for reading, or a copy.
func (s *Set) Status(d *catalog.Definition) *Status {
	i, _ := s.catalog.Place(d.Name)
	st := &s.entries[i].Status
	if st.Refusal == "" {
		return st
	}
	whole := *st // It has kept only the prefixes of its definition.
	if parsed, err := ParseSchema(d.Args); err == nil {
		whole.Schema = parsed
	}
	return &whole
}

// Copy returns the indexes for a read that leaves the lock. It needs the lock for reading, and must not run beside
// another Copy.
func (s *Set) Copy() *Set {
	c := &Set{Cursors: s.Cursors, Stalls: s.Stalls, catalog: s.catalog, entries: make([]*entry, len(s.entries))}
	for i, e := range s.entries {
		if e.frozen == nil && e.Index != nil {
			e.frozen = e.Index.Copy()
		}
		c.entries[i] = &entry{Status: e.Status}
		c.entries[i].Index = e.frozen
	}
	return c
}

// Sync ends a batch. It indexes or queues the keys that have changed, and starts the building of new indexes.
func (s *Set) Sync(state *engine.State) {
	s.sync(state)
	s.spent = 0
}

// ForgetPast follows a correction of log time, after which no search may use the keys and the time of a Past.
func (s *Set) ForgetPast() {
	for _, e := range s.entries {
		e.Past, e.pastUntil = nil, 0
	}
	s.stale = true
}

// EndEntry is Sync within a batch. Indexing thus counts as a part of the entry that has caused it, should the node die.
func (s *Set) EndEntry(state *engine.State) { s.sync(state) }

// Demand is Sync for a search within an entry, which cannot wait. It also indexes the queue of the index that has the
// given name or alias, unless that is too long or a job has the index.
func (s *Set) Demand(state *engine.State, name string) {
	s.sync(state)
	d := state.Indexes.Find(name)
	if d == nil {
		return
	}
	i, _ := s.catalog.Place(d.Name)
	if e := s.entries[i]; e.Behind && !e.lent {
		s.catchUp(e, state, demandStepsMax)
		s.stale = true
	}
}

func (s *Set) sync(state *engine.State) {
	if s.catalog == nil && state.Indexes == nil {
		return
	}
	if s.catalog != state.Indexes || s.keyspace != state.DBs[0] {
		s.adopt(state)
	}
	if !s.stale && state.Now < s.due {
		return
	}
	s.stale, s.due = false, math.MaxInt64
	work := false
	for _, e := range s.entries {
		if e.retryBelow != 0 && s.reconsider(e, state) {
			work = true
		}
		if e.Index != nil && (len(e.changed) > 0 || e.FieldDeadline != 0 && e.FieldDeadline <= state.Now) {
			s.catchUp(e, state, s.StepsMax)
		}
		s.queueChanged(e)
		if e.FieldDeadline != 0 {
			s.due = min(s.due, e.FieldDeadline)
		}
		if e.pastUntil <= state.Now {
			e.Past = nil
		} else {
			s.due = min(s.due, e.pastUntil)
		}
		work = work || e.hasJob()
	}
	if s.filling() {
		s.hurry.Store(true)
	}
	if work && s.OnWork != nil {
		s.OnWork()
	}
}

// adopt switches to the state's catalog and keyspace. An index stays if both are the same for it.
func (s *Set) adopt(state *engine.State) {
	old, ks := s.entries, state.DBs[0]
	if s.keyspace != nil {
		s.keyspace.Watcher = nil
	}
	if s.keyspace != ks {
		old = nil
	}
	s.catalog, s.keyspace, s.entries, s.bytes, s.stale = state.Indexes, nil, nil, int64(state.Indexes.VocabularyBytes()), true
	s.backlog, s.spare = nil, 0
	if s.catalog == nil {
		return
	}
	s.keyspace, ks.Watcher = ks, s
	var fresh []*entry
	for _, d := range s.catalog.Definitions() {
		if i := slices.IndexFunc(old, func(e *entry) bool { return e.Def == d }); i >= 0 {
			s.entries = append(s.entries, old[i])
			s.count(old[i].Stats, +1)
			continue
		}
		e := &entry{Status: Status{Def: d}}
		s.entries, fresh = append(s.entries, e), append(fresh, e)
	}
	// So few keys take less time than a round trip, and a transaction can search the index that it has created.
	const atOnceKeysMax, atOnceBytesMax = 1024, 1 << 20
	atOnce := !s.Paused && ks.Keys*len(fresh) <= atOnceKeysMax && ks.Bytes*int64(len(fresh)) <= atOnceBytesMax
	for _, e := range fresh {
		s.reset(e, state)
		if atOnce && e.updater != nil {
			e.scanned = true
			ks.Ascend(0, func(hash uint64, it *store.Item) bool { e.notice(hash, it); return true })
			s.catchUp(e, state, s.StepsMax)
		}
	}
}

// reset prepares an index for being built.
func (s *Set) reset(e *entry, state *engine.State) {
	parsed, err := ParseSchema(e.Def.Args)
	if err != nil { // Only a damaged or forged backup can hold such a definition.
		e.Schema = &schema.Definition{Prefixes: []string{""}}
		s.abandon(e, "ERR the definition of the index is not valid: "+err.Error())
		return
	}
	st := Status{Def: e.Def, Schema: parsed, wanted: new(atomic.Bool), hurry: &s.hurry}
	*e = entry{Status: st, updater: newUpdater(e.Def, parsed), retry: retry{near: e.retry.near}}
	s.measure(e, state)
}

// abandon frees an index, and refuses its searches.
func (s *Set) abandon(e *entry, refusal string) {
	s.count(e.Stats, -1)
	*e = entry{Status: Status{Def: e.Def, Schema: &schema.Definition{Prefixes: e.Schema.Prefixes}, Refusal: refusal}}
}

// Notice makes the set a Watcher of the keyspace.
func (s *Set) Notice(hash uint64, it *store.Item) {
	key, isDocument := it.Key(), mayBeDocument(it)
	for _, e := range s.entries {
		switch {
		case e.updater == nil:
		case !e.scanned && hash >= e.reach, !e.Schema.HasPrefixOf(key):
		case !isDocument && e.Index != nil && !e.Index.Has(key) && e.FieldDeadline == 0: // Nor was it one.
		default:
			s.stale = true
			e.notice(hash, it)
		}
	}
}

func (e *entry) notice(hash uint64, it *store.Item) {
	if e.changed == nil {
		e.changed = map[string]change{}
	}
	if _, known := e.changed[it.Key()]; !known {
		e.changed[strings.Clone(it.Key())] = change{hash, it.CountedSize()}
		e.cache.changes++
	}
}

// queueChanged moves the keys that have changed into the queue.
func (s *Set) queueChanged(e *entry) {
	for key, c := range e.changed {
		s.enqueue(e, key, c)
	}
	e.forgetChanged()
}

func (e *entry) forgetChanged() {
	const retainedMax = 1024 // Clearing a map takes time for its greatest size.
	if len(e.changed) > retainedMax {
		e.changed = nil
	}
	clear(e.changed)
}

func (s *Set) enqueue(e *entry, key string, c change) {
	const keyBytes = 64
	q := queued{hash: c.hash, bytes: int64(keyBytes + len(key))}
	_, waits := e.queue.keys[key]
	switch it := s.keyspace.Get(c.hash, store.UnsafeBytes(key)); {
	case it != nil && mayBeDocument(it):
		q.bytes += it.CountedSize()
	case !e.lent:
		q.goneBytes = e.updater.index.SourceBytes(key)
	case it == nil && !waits: // A job has the index. A key that waits already may never have been indexed.
		q.goneBytes = c.bytes
	}
	e.queue.put(key, q)
}

func mayBeDocument(it *store.Item) bool {
	return it.Kind() == store.HashType.Kind || it.Kind().InModule()
}

// catchUp indexes what a scanned index lacks, until the batch has taken stepsMax. The index is then current or behind,
// unless it has been given up.
func (s *Set) catchUp(e *entry, state *engine.State, stepsMax int) {
	defer func() { s.guard(e, state, recover()) }()
	if s.StepsMax == 0 {
		stepsMax = math.MaxInt
	}
	e.updater.index.SetRoom(s.room(state))
	current := s.drain(e, state, stepsMax)
	u := e.updater
	if u == nil {
		return
	}
	u.rest()
	s.queueChanged(e)
	e.Index, e.Behind, e.frozen, e.Progress, e.FieldDeadline = nil, !current, nil, 1, 0
	if current {
		e.Index, e.FieldDeadline = u.index, u.nextDeadline().at
	} else {
		s.hurry.Store(true)
	}
	s.measure(e, state)
}

// drain indexes the keys that have changed or are queued, and the hashes whose fields have expired. It stops at the
// first that it cannot afford, and reports whether it has done all.
func (s *Set) drain(e *entry, state *engine.State, stepsMax int) bool {
	u := e.updater
	update := func(key string, hash uint64) bool {
		it := s.keyspace.Get(hash, store.UnsafeBytes(key))
		steps, done := u.update(key, it, state.Now, stepsMax-s.spent)
		s.spent += steps
		return done && (!u.dueForMeasuring() || s.measure(e, state))
	}
	for key, c := range e.changed {
		if !update(key, c.hash) {
			return false
		}
	}
	e.forgetChanged()
	for key, q := range e.queue.keys {
		if !update(key, q.hash) {
			return false
		}
		e.queue.remove(key)
	}
	for d := u.nextDeadline(); d.at != 0 && d.at <= state.Now; d = u.nextDeadline() {
		if !update(d.key, state.Hash.Sum(store.UnsafeBytes(d.key))) {
			return false
		}
	}
	return true
}

// guard keeps a fault of the indexing from ending the node, which would meet it again at every start.
func (s *Set) guard(e *entry, state *engine.State, panicked any) {
	if panicked == index.ErrNoRoom {
		s.giveUp(e, state)
	} else if panicked != nil {
		state.LastPanic.Store(new(fmt.Sprintf("index %q: %v", e.Def.Name, panicked)))
		s.abandon(e, "ERR the index failed on this node; see its log")
	}
}

// Summary describes all indexes.
type Summary struct {
	Indexes, Building, Refused, Docs, Failures, Bytes int64
	// Unlinked counts the documents whose vectors wait for a graph.
	Unlinked int64
	// Forgone is the least that the indexes which did not fit would add to Bytes.
	Forgone int64
}

// Summary needs the lock for reading.
func (s *Set) Summary() Summary {
	sum := Summary{Indexes: int64(len(s.entries)), Bytes: s.Bytes()}
	for _, e := range s.entries {
		sum.Docs, sum.Failures = sum.Docs+e.Stats.Docs, sum.Failures+e.Failures.Count
		sum.Unlinked += e.Stats.Unlinked
		if e.Refusal != "" {
			sum.Refused++
			sum.Forgone += e.forgone
		} else if e.Index == nil && !e.Behind {
			sum.Building++
		}
	}
	return sum
}
