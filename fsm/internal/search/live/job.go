package live

import (
	"math"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/search/vector"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// Job is some tens of milliseconds of work on one index: keys to index, or vectors to link. A Set has one at a time.
type Job struct {
	entry    *entry
	follower *follower
	graph    *vector.Job
	panicked any

	// The others are for keys: those that have changed, and those with hashes from first to last if scans is set.
	keys        *store.Keyspace
	now         int64
	changed     map[string]uint64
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
	// lockedKeysMax is how many changed keys may be left for the step that completes an index under the lock.
	lockedKeysMax = 256
)

func (e *entry) hasJob() bool { return e.follower != nil && (e.Index == nil || e.Index.HasJob()) }

// NextJob returns a job, or nil. Incomplete indexes come first, because searches wait for them.
func (s *Set) NextJob(state *engine.State) *Job {
	if i := slices.IndexFunc(s.entries, func(e *entry) bool { return e.follower != nil && e.Index == nil }); i >= 0 {
		return s.keysJob(s.entries[i], state)
	}
	for range s.entries {
		s.turn = (s.turn + 1) % len(s.entries)
		if e := s.entries[s.turn]; e.hasJob() {
			e.frozen = nil
			return &Job{entry: e, follower: e.follower, graph: e.Index.NextJob()}
		}
	}
	return nil
}

func (s *Set) keysJob(e *entry, state *engine.State) *Job {
	ks := s.keyspace
	state.Gen = store.NextGeneration(state.Gen)
	j := &Job{entry: e, follower: e.follower, keys: ks.Snapshot(), now: state.Now, changed: e.changed}
	if j.bytesMax = math.MaxInt64; s.Capacity != 0 {
		j.bytesMax = e.Stats.Bytes() + max(s.Capacity-s.used(state), 0)
	}
	if e.changed = nil; e.scanned {
		e.backlog = len(j.changed)
		return j
	}
	span := math.MaxUint64 / uint64(1+max(int64(ks.Keys)/jobKeys, ks.Bytes/jobBytes))
	j.scans, j.first, j.last = true, e.reach, e.reach+min(span, math.MaxUint64-e.reach)
	e.reach, e.scanned = j.last+1, j.last == math.MaxUint64
	return j
}

// Run does the work. It needs no lock.
func (j *Job) Run() {
	defer func() { j.panicked = recover() }()
	if j.graph != nil {
		j.graph.Run()
		return
	}
	for key, hash := range j.changed {
		j.update(key, j.keys.Get(hash, store.UnsafeBytes(key)))
	}
	if j.scans {
		j.keys.Ascend(j.first, func(hash uint64, it *store.Item) bool {
			if hash <= j.last && j.follower.index.Def.HasPrefixOf(it.Key()) {
				j.update(it.Key(), it)
			}
			return hash <= j.last
		})
	}
	j.follower.rest()
}

func (j *Job) update(key string, it *store.Item) {
	if f := j.follower; !j.full {
		f.update(key, it, j.now)
		j.full = f.dueForMeasuring() && f.stats().Bytes() > j.bytesMax
	}
}

// Finish takes the result of a job that has run, unless its index has been dropped or started again meanwhile.
func (s *Set) Finish(j *Job, state *engine.State) {
	e := j.entry
	if e.follower != j.follower || !slices.Contains(s.entries, e) {
		return
	}
	if s.guard(e, state, j.panicked); j.panicked != nil {
		return
	}
	if j.full {
		s.giveUp(e, state)
		return
	}
	if j.graph != nil {
		e.Index.Finish(j.graph)
		e.frozen = nil
	}
	if !s.measure(e, state) || j.graph != nil {
		return
	}
	if j.scans {
		e.Progress = 0.99 * float64(j.last) / math.MaxUint64
	}
	// If jobs do not gain on the writes, only holding those up completes the index.
	if e.scanned && (len(e.changed) <= lockedKeysMax || len(e.changed) >= e.backlog) {
		s.catchUp(e, state)
		s.stale = true
	}
}
