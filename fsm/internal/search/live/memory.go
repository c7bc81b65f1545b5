package live

import (
	"cmp"
	"math"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/search/catalog"
	"github.com/redoubtdb/redoubt/fsm/internal/search/index"
	"github.com/redoubtdb/redoubt/fsm/internal/search/schema"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// An index may never decide a write, so a node that has no room for one gives it up. That is the index that is growing,
// or the largest ones if the data are.

const (
	// An index that was given up is built again once 1/retryShare of the memory in use has been freed.
	retryShare = 8
	// The indexes make room for data once both exceed the capacity by 1/graceShare. The leader's figure of them lags by
	// less than that, and smaller indexes are not worth giving up.
	graceShare = 16
	// An index that has once been built as far as nearProgress may lack very little. It is tried again whenever the node
	// has more room than at its last failure, as often as the Host allows.
	nearProgress = 0.75
)

// count adds an index to the sums, or takes it out of them if sign is -1.
func (s *Set) count(stats index.Stats, sign int64) {
	s.bytes += sign * stats.Bytes()
	s.spare += sign * stats.SpareBytes
}

// used returns the memory of the data and the indexes.
func (s *Set) used(state *engine.State) int64 { return s.data(state) + s.bytes + s.spare }

func (s *Set) data(state *engine.State) int64 {
	data := state.DBs[0].Total.Bytes
	return min(data, cmp.Or(s.DataBytesMax, data))
}

// room returns by how much the indexes may grow.
func (s *Set) room(state *engine.State) int64 {
	if s.Capacity == 0 {
		return math.MaxInt64 / 2
	}
	return max(s.Capacity-s.used(state), 0)
}

// held returns all the memory of an index.
func held(stats index.Stats) int64 { return stats.Bytes() + stats.SpareBytes }

// measure takes note of an index's size, and gives the index up if the node has no room for it.
func (s *Set) measure(e *entry, state *engine.State) (fits bool) {
	was := e.Stats
	e.Stats, e.Failures = e.updater.stats(), e.updater.failures
	s.count(was, -1)
	s.count(e.Stats, +1)
	if s.Capacity != 0 && s.used(state) > s.Capacity && held(e.Stats) > held(was) {
		s.giveUp(e, state)
		return false
	}
	e.updater.index.SetRoom(s.room(state))
	return true
}

// giveUp frees an index that cannot grow, until the node has more room.
func (s *Set) giveUp(e *entry, state *engine.State) {
	s.free(e, state)
	used := s.used(state)
	e.retryBelow = max(used-used/retryShare, 1)
	// Those that have lost most of their documents are smaller when they are built again, which may make room.
	for _, other := range s.entries {
		if other.Stats.SpareBytes > max(other.Stats.Bytes(), used/retryShare) {
			s.evict(other, state)
		}
	}
}

func (s *Set) free(e *entry, state *engine.State) {
	bytes := max(e.Stats.Bytes(), 1)
	near := e.retry.near || e.Progress >= nearProgress
	// A job sees the keys as they were at its start, so what has been deleted since then is new room.
	deleted := max(e.retry.dataMax-s.data(state), 0)
	s.abandon(e, "OOM the index does not fit into the memory of this node")
	e.forgone, s.stale = bytes, true
	e.retry = retry{near: near, room: s.room(state) - deleted}
}

// retry says when an index that has nearly fitted is built again.
type retry struct {
	near bool
	// dataMax is the most bytes of data that a job of this build has seen.
	dataMax int64
	// room is how many bytes were too few for the index. announced is set once OnWork has been told that there are more.
	room      int64
	announced bool
}

func (s *Set) worthRetrying(e *entry, state *engine.State) bool {
	return e.retryBelow != 0 && e.retry.near && s.room(state) > e.retry.room
}

// reconsider looks at an index that did not fit, and reports whether NextJob has something new to decide about it.
func (s *Set) reconsider(e *entry, state *engine.State) bool {
	if s.used(state) < e.retryBelow {
		s.reset(e, state)
		return true
	}
	s.stale = true // Room also comes from other databases and from the budget, which Notice does not see.
	was := e.retry.announced
	e.retry.announced = s.worthRetrying(e, state)
	return e.retry.announced && !was
}

// retryNearFit begins to build one index again that may fit by now.
func (s *Set) retryNearFit(state *engine.State) {
	e := s.nextWhere(func(e *entry) bool { return s.worthRetrying(e, state) }, &s.retryTurn)
	if e != nil && (s.Host == nil || s.Host.MayRebuild()) {
		s.reset(e, state)
	}
}

// evict frees an index whose size is known, until that fits again.
func (s *Set) evict(e *entry, state *engine.State) {
	s.free(e, state)
	e.retryBelow = max(s.Capacity-e.forgone, 1)
}

// MakeRoom gives up the largest indexes until the data can grow by that many bytes. It may be called within a command.
func (s *Set) MakeRoom(state *engine.State, bytes int64) {
	grace := s.Capacity / graceShare
	for s.Capacity != 0 && s.bytes+s.spare > grace && s.used(state)+bytes > s.Capacity+grace {
		largest := slices.MaxFunc(s.entries, func(a, b *entry) int { return cmp.Compare(held(a.Stats), held(b.Stats)) })
		s.evict(largest, state)
	}
}

// Refit follows a change of Capacity. With less than before, indexes make room. With more, Sync begins to build
// those that did not fit, as a restart would.
func (s *Set) Refit(state *engine.State, before int64) {
	if cmp.Or(s.Capacity, math.MaxInt64) < cmp.Or(before, math.MaxInt64) {
		s.MakeRoom(state, 0)
		return
	}
	for _, e := range s.entries {
		if e.retryBelow != 0 {
			e.retryBelow, s.stale = math.MaxInt64, true
		}
	}
}

// Estimate says what the indexes of a catalog would take, from keys that it sees once and does not keep.
type Estimate struct {
	sum     index.Estimate
	indexes []estimated
	reader  Reader
	record  schema.Record
	// deadlines counts the pairs of an index and a hash whose fields expire.
	deadlines int64
	// vocabulary is the memory of the synonyms and dictionaries.
	vocabulary int64
}

type estimated struct {
	def       *catalog.Definition
	schema    *schema.Definition
	estimator *index.Estimator
}

// NewEstimate returns an estimate for no keys. Its indexes cover all keys, as they do after a restore.
func NewEstimate(c *catalog.Catalog) *Estimate {
	e := &Estimate{vocabulary: int64(c.VocabularyBytes())}
	for _, d := range c.Definitions() {
		if s, err := ParseSchema(d.Args); err == nil {
			allKeys := &catalog.Definition{Name: d.Name, Args: d.Args}
			e.indexes = append(e.indexes, estimated{allKeys, s, e.sum.For(s)})
		}
	}
	return e
}

// Add adds a key of database 0.
func (e *Estimate) Add(it *store.Item) {
	if !mayBeDocument(it) {
		return
	}
	for _, ix := range e.indexes {
		doc := e.reader.Open(ix.def, ix.schema, it)
		if h, isHash := doc.(*hashDocument); isHash && h.nextDeadline(ix.schema) != 0 {
			e.deadlines++
		}
		if doc != nil && ix.schema.Extract(&e.record, it.Key(), doc) == nil {
			ix.estimator.Add(it.Key(), &e.record)
		}
	}
}

// Bytes returns the estimate. That of a nil Estimate is 0.
func (e *Estimate) Bytes() int64 {
	if e == nil {
		return 0
	}
	return e.sum.Bytes() + deadlineBytes*e.deadlines + e.vocabulary
}
