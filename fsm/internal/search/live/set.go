// Package live keeps a node's search indexes equal to its data (ADR 53). Nothing here is replicated.
//
// The keyspace of database 0 reports each key that changes, whatever the cause, and Sync indexes those keys before the
// machine's lock is released. Where a definition or the keyspace itself has been replaced, as by a flush, a restore or
// a rollback, Sync notices the new pointer and starts again. The node then runs Jobs until the index is complete.
//
// The methods of a Set need the machine's lock for writing, unless they say otherwise.
package live

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/search/catalog"
	"github.com/redoubtdb/redoubt/fsm/internal/search/index"
	"github.com/redoubtdb/redoubt/fsm/internal/search/schema"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// Status is what a read sees of an index.
type Status struct {
	Def    *catalog.Definition
	Schema *schema.Definition
	// Index is nil unless it is complete. Refusal is the reply to searches if it is not being built either.
	Index   *index.Index
	Refusal string
	// Progress runs from 0 to 1.
	Progress float64
	Stats    index.Stats
	Failures Failures
	// FieldDeadline is when the next field of a hash expires, after which the index must change; or 0.
	FieldDeadline int64
}

// entry is one index of a Set.
type entry struct {
	Status
	// follower is nil while there is a Refusal. Until the index is complete, it belongs to the running job.
	follower *follower
	// changed has the keys that wait to be indexed, with their hashes.
	changed map[string]uint64
	// The keys with hashes below reach have been given to jobs, or all of them if scanned is set. backlog is how many
	// changed keys the last job was given after that.
	reach   uint64
	scanned bool
	backlog int
	// retryBelow is the memory use under which an index that did not fit is built again, or 0.
	retryBelow int64
	// frozen is a copy of Index that is still current, or nil.
	frozen *index.Index
}

// Set holds the indexes of a node. The zero Set is ready.
type Set struct {
	// Capacity bounds the data plus the indexes, unless it is 0. OnWork, if not nil, is told that NextJob has a job. It
	// must not block.
	Capacity int64
	OnWork   func()
	// Paused leaves all building to jobs, for a node that has many entries to replay.
	Paused bool
	// Cursors has a lock of its own.
	Cursors *Cursors

	catalog  *catalog.Catalog
	keyspace *store.Keyspace
	entries  []*entry // in the order of the catalog
	// stale is set if a key has changed. due is the first FieldDeadline.
	stale bool
	due   int64
	bytes int64
	// turn is the entry at which the search for the next job begins.
	turn int
}

// Of returns the indexes that belong to a state, or to its copy.
func Of(state *engine.State) *Set { return state.Search.(*Set) }

// Status returns an index of the state's catalog. It needs the lock for reading, or a copy.
func (s *Set) Status(d *catalog.Definition) *Status {
	i, _ := s.catalog.Place(d.Name)
	return &s.entries[i].Status
}

// Bytes estimates the memory of all indexes.
func (s *Set) Bytes() int64 { return s.bytes }

// Copy returns the indexes for a read that leaves the lock. It needs the lock for reading, and must not run beside
// another Copy.
func (s *Set) Copy() *Set {
	c := &Set{Cursors: s.Cursors, catalog: s.catalog, entries: make([]*entry, len(s.entries))}
	for i, e := range s.entries {
		if e.frozen == nil && e.Index != nil {
			e.frozen = e.Index.Copy()
		}
		c.entries[i] = &entry{Status: e.Status}
		c.entries[i].Index = e.frozen
	}
	return c
}

// Sync makes the indexes that are complete agree with the state, and starts the building of the others.
func (s *Set) Sync(state *engine.State) {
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
		if e.retryBelow != 0 && s.used(state) < e.retryBelow {
			s.reset(e)
		}
		if e.Index != nil && (len(e.changed) > 0 || e.FieldDeadline != 0 && e.FieldDeadline <= state.Now) {
			s.catchUp(e, state)
		}
		if e.FieldDeadline != 0 {
			s.due = min(s.due, e.FieldDeadline)
		}
		work = work || e.hasJob()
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
	s.catalog, s.keyspace, s.entries, s.bytes, s.stale = state.Indexes, nil, nil, 0, true
	if s.catalog == nil {
		return
	}
	s.keyspace, ks.Watcher = ks, s
	var fresh []*entry
	for _, d := range s.catalog.Definitions() {
		if i := slices.IndexFunc(old, func(e *entry) bool { return e.Def == d }); i >= 0 {
			s.entries, s.bytes = append(s.entries, old[i]), s.bytes+old[i].Stats.Bytes()
			continue
		}
		e := &entry{Status: Status{Def: d}}
		s.entries, fresh = append(s.entries, e), append(fresh, e)
	}
	// So few keys take less time than a round trip, and a transaction can search the index that it has created.
	const atOnceKeysMax, atOnceBytesMax = 1024, 1 << 20
	atOnce := !s.Paused && ks.Keys*len(fresh) <= atOnceKeysMax && ks.Bytes*int64(len(fresh)) <= atOnceBytesMax
	for _, e := range fresh {
		if s.reset(e); atOnce && e.follower != nil {
			e.scanned = true
			ks.Ascend(0, func(hash uint64, it *store.Item) bool { e.notice(hash, it.Key()); return true })
			s.catchUp(e, state)
		}
	}
}

// reset prepares an index for being built.
func (s *Set) reset(e *entry) {
	parsed, err := ParseSchema(e.Def.Args)
	if err != nil { // Only a damaged or forged backup can hold such a definition.
		e.Schema = &schema.Definition{Prefixes: []string{""}}
		s.abandon(e, "ERR the definition of the index is not valid: "+err.Error())
		return
	}
	*e = entry{Status: Status{Def: e.Def, Schema: parsed}, follower: newFollower(e.Def, parsed), backlog: math.MaxInt}
}

// abandon frees an index, and refuses its searches.
func (s *Set) abandon(e *entry, refusal string) {
	s.bytes -= e.Stats.Bytes()
	*e = entry{Status: Status{Def: e.Def, Schema: e.Schema, Refusal: refusal}}
}

// Notice makes the set a Watcher of the keyspace.
func (s *Set) Notice(hash uint64, it *store.Item) {
	key, isDocument := it.Key(), it.Kind() == store.HashType.Kind || it.Kind().InModule()
	for _, e := range s.entries {
		switch {
		case e.follower == nil:
			s.stale = s.stale || e.retryBelow != 0
		case !e.scanned && hash >= e.reach, !e.Schema.HasPrefixOf(key):
		case !isDocument && e.Index != nil && !e.Index.Has(key) && e.FieldDeadline == 0: // Nor was it one.
		default:
			s.stale = true
			e.notice(hash, key)
		}
	}
}

func (e *entry) notice(hash uint64, key string) {
	if e.changed == nil {
		e.changed = map[string]uint64{}
	}
	if _, known := e.changed[key]; !known {
		e.changed[strings.Clone(key)] = hash
	}
}

func (s *Set) used(state *engine.State) int64 { return state.DBs[0].Total.Bytes + s.bytes }

// catchUp indexes the keys that have changed and the hashes whose fields have expired. That completes the index.
func (s *Set) catchUp(e *entry, state *engine.State) {
	defer func() { s.guard(e, state, recover()) }()
	f, changed := e.follower, e.changed
	update := func(hash uint64, key string) (fits bool) {
		f.update(key, s.keyspace.Get(hash, store.UnsafeBytes(key)), state.Now)
		return !f.dueForMeasuring() || s.measure(e, state)
	}
	for key, hash := range changed {
		if !update(hash, key) {
			return
		}
	}
	for d := f.nextDeadline(); d.at != 0 && d.at <= state.Now; d = f.nextDeadline() {
		if !update(state.Hash.Sum(store.UnsafeBytes(d.key)), d.key) {
			return
		}
	}
	const retainedMax = 1024 // Clearing a map takes time for its greatest size.
	if len(changed) > retainedMax {
		e.changed = nil
	}
	clear(e.changed)
	f.rest()
	e.Index, e.frozen, e.Progress, e.FieldDeadline = f.index, nil, 1, f.nextDeadline().at
	s.measure(e, state)
}

// guard keeps a fault of the indexing from ending the node, which would meet it again at every start.
func (s *Set) guard(e *entry, state *engine.State, panicked any) {
	if panicked != nil {
		state.LastPanic.Store(new(fmt.Sprintf("index %q: %v", e.Def.Name, panicked)))
		s.abandon(e, "ERR the index failed on this node; see its log")
	}
}

// measure takes note of an index's size, and gives the index up if the node has no room for it.
func (s *Set) measure(e *entry, state *engine.State) (fits bool) {
	was := e.Stats.Bytes()
	e.Stats, e.Failures = e.follower.stats(), e.follower.failures
	s.bytes += e.Stats.Bytes() - was
	if s.Capacity == 0 || s.used(state) <= s.Capacity || e.Stats.Bytes() <= was {
		return true
	}
	s.giveUp(e, state)
	return false
}

// giveUp frees an index until the node has more room.
func (s *Set) giveUp(e *entry, state *engine.State) {
	s.abandon(e, "OOM the index does not fit into the memory of this node")
	e.retryBelow = s.used(state) - s.used(state)/8
}

// Summary describes all indexes.
type Summary struct{ Indexes, Building, Refused, Docs, Failures, Bytes int64 }

// Summary needs the lock for reading.
func (s *Set) Summary() Summary {
	sum := Summary{Indexes: int64(len(s.entries)), Bytes: s.bytes}
	for _, e := range s.entries {
		sum.Docs, sum.Failures = sum.Docs+e.Stats.Docs, sum.Failures+e.Failures.Count
		if e.Refusal != "" {
			sum.Refused++
		} else if e.Index == nil {
			sum.Building++
		}
	}
	return sum
}
