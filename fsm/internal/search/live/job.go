package live

import (
	"math"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/search/vector"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// Job is work on one index: keys to index, or vectors to link. It takes some tens of milliseconds, or as long as the
// queue of the index needs. A Set has one at a time.
type Job struct {
	entry    *entry
	updater  *updater
	graph    *vector.Job
	panicked any
	// yield lets the node slow the job down, unless a search or a write is waiting for this job or the next.
	yield func()

	// The others are for keys: those of the queue, and those with hashes from first to last if scans is set. They are
	// read from past, which wanted says to keep.
	past        Past
	wanted      bool
	hash        store.HashKey
	queued      map[string]queued
	scans       bool
	first, last uint64
	// The job stops, and sets full, if the index outgrows bytesMax.
	bytesMax int64
	full     bool
}

const (
	// A job scans about jobKeys keys, or jobBytes of them.
	jobKeys  = 8192
	jobBytes = 8 << 20
	// It scans half as much as the last job if more than calmQueueBytes were queued during that one, but no less than
	// after scanHalvingsMax halvings.
	calmQueueBytes  = crowdBytesMax / 16
	scanHalvingsMax = 5
)

func (e *entry) hasJob() bool { return e.updater != nil && (e.Index == nil || e.Index.HasJob()) }

// NextJob returns a job, or nil. Indexes that searches wait for come first, then others that lack keys, and graphs
// last. Within each class indexes take turns, except that they are built one after the other.
func (s *Set) NextJob(state *engine.State) *Job {
	s.retryNearFit(state)
	s.hurry.Store(s.filling())
	j := s.mostUrgentJob(state)
	if j == nil {
		return nil
	}
	host, awaited := s.Host, j.wanted || j.entry.Behind
	j.yield = func() {
		if host != nil && !awaited && !s.hurry.Load() {
			host.Yield()
		}
	}
	return j
}

func (s *Set) mostUrgentJob(state *engine.State) *Job {
	lacksKeys := func(e *entry) bool { return e.updater != nil && e.Index == nil }
	if e := s.nextWhere(func(e *entry) bool { return lacksKeys(e) && e.wanted.Load() }, &s.wantedTurn); e != nil {
		return s.keysJob(e, state)
	}
	var building *entry
	if i := slices.IndexFunc(s.entries, func(e *entry) bool { return lacksKeys(e) && !e.Behind }); i >= 0 {
		building = s.entries[i]
	}
	hasKeysJob := func(e *entry) bool { return e == building || e.Behind || len(e.queue.keys) > 0 }
	if e := s.nextWhere(hasKeysJob, &s.turn); e != nil {
		return s.keysJob(e, state)
	}
	if e := s.nextWhere((*entry).hasJob, &s.turn); e != nil {
		e.frozen = nil
		return &Job{entry: e, updater: e.updater, graph: e.Index.NextJob(s.opener(e.Def.Name))}
	}
	return nil
}

// nextWhere returns the next entry after *turn that is due, or nil, and moves the turn there.
func (s *Set) nextWhere(due func(*entry) bool, turn *int) *entry {
	for range s.entries {
		*turn = (*turn + 1) % len(s.entries)
		if e := s.entries[*turn]; due(e) {
			return e
		}
	}
	return nil
}

func (s *Set) keysJob(e *entry, state *engine.State) *Job {
	ks := s.keyspace
	state.Gen = store.NextGeneration(state.Gen)
	j := &Job{
		entry: e, updater: e.updater, hash: state.Hash, queued: e.queue.keys, wanted: e.wanted.Swap(false),
		past: Past{Slots: state.Slots, Applied: state.Index, Now: state.Now},
	}
	if j.wanted {
		j.past.Keys = ks.Copy()
	} else { // Only a search needs the index of deadlines, of which every later write would have to clone a part.
		j.past.Keys = ks.Snapshot()
	}
	e.lent, e.taken, e.queue = true, e.queue.load, queue{}
	e.retry.dataMax = max(e.retry.dataMax, s.data(state))
	j.bytesMax = held(e.Stats) + s.room(state)
	e.updater.index.SetRoom(s.room(state))
	if e.scanned {
		return j
	}
	span := e.nextSpan(ks)
	j.scans, j.first, j.last = true, e.reach, e.reach+min(span, math.MaxUint64-e.reach)
	e.reach, e.scanned = j.last+1, j.last == math.MaxUint64
	return j
}

// nextSpan returns the range of hashes that the next job scans. Keys that change wait for the end of the running job,
// and a long queue ends all pauses. So the more keys change, the shorter the jobs must be.
func (e *entry) nextSpan(ks *store.Keyspace) uint64 {
	switch {
	case e.taken.crowdBytes > calmQueueBytes:
		e.scanHalvings = min(e.scanHalvings+1, scanHalvingsMax)
	case e.taken.crowdBytes < calmQueueBytes/2:
		e.scanHalvings = max(e.scanHalvings-1, 0)
	}
	jobs := 1 + max(int64(ks.Keys)/jobKeys, ks.Bytes/jobBytes)
	return math.MaxUint64 / uint64(jobs) >> e.scanHalvings
}

// Run does the work. It needs no lock.
func (j *Job) Run() {
	defer func() { j.panicked = recover() }()
	if j.graph != nil {
		j.graph.Run(j.yield)
		return
	}
	keys, u := j.past.Keys, j.updater
	for key, q := range j.queued {
		j.update(key, keys.Get(q.hash, store.UnsafeBytes(key)))
		j.yield()
	}
	for d := u.nextDeadline(); d.at != 0 && d.at <= j.past.Now && !j.full; d = u.nextDeadline() {
		name := store.UnsafeBytes(d.key)
		j.update(d.key, keys.Get(j.hash.Sum(name), name))
	}
	if j.scans {
		keys.Ascend(j.first, func(hash uint64, it *store.Item) bool {
			if hash <= j.last && u.index.Def.HasPrefixOf(it.Key()) {
				j.update(it.Key(), it)
			}
			j.yield()
			return hash <= j.last
		})
	}
	u.rest()
}

func (j *Job) update(key string, it *store.Item) {
	if j.full {
		return
	}
	u := j.updater
	u.update(key, it, j.past.Now, math.MaxInt)
	if u.dueForMeasuring() {
		room := j.bytesMax - held(u.stats())
		j.full = room < 0
		u.index.SetRoom(room)
	}
}

// Finish takes the result of a job that has run, unless its index has been dropped or started again meanwhile.
func (s *Set) Finish(j *Job, state *engine.State) {
	e := j.entry
	if e.updater != j.updater || !slices.Contains(s.entries, e) {
		return
	}
	s.guard(e, state, j.panicked)
	if j.panicked != nil {
		return
	}
	if j.full {
		s.giveUp(e, state)
		return
	}
	if j.graph != nil {
		e.updater.index.Finish(j.graph)
		e.frozen = nil
	}
	e.lent, e.taken = false, load{}
	if !s.measure(e, state) || j.graph != nil {
		return
	}
	if !e.scanned {
		e.Progress = 0.99 * float64(j.last) / math.MaxUint64
		return
	}
	if j.wanted {
		past := j.past
		past.Status = Status{
			Def: e.Def, Schema: e.Schema, Index: e.updater.index.Copy(), Progress: 1, Stats: e.Stats, Failures: e.Failures,
		}
		e.Past, e.pastUntil = &past, state.Now+pastMillis
	}
	s.catchUp(e, state, s.StepsMax)
	s.stale = true
}
