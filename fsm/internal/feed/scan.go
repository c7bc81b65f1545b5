package feed

import (
	"math"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/feed/encode"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/stream"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// scan is the progress of a scan. It passes over the keys in the order of their hashes, which is alike on all nodes.
type scan struct {
	// Begin is the ID of its scan-begin, which has Cause too.
	Begin stream.ID `json:"begin"`
	Cause string    `json:"cause"`
	// DB and Hash are where it continues. Keys counts its records.
	DB   int    `json:"db"`
	Hash uint64 `json:"hash"`
	Keys int64  `json:"keys"`
	// Slots, if not nil, limits this pass. Later has the slots that have arrived since, and need a further pass.
	Slots *slots.Set `json:"slots,omitempty"`
	Later *slots.Set `json:"later,omitempty"`
	// NotBefore is the log time, in microseconds, until which it waits because of SCANRATE.
	NotBefore int64 `json:"not_before_us,omitempty"`
}

const (
	// scanBehindShare is the fraction of MaxBytes that a group may be behind for the scan to go on.
	scanBehindShare = 2
	// A scan takes at least scanTurnoverMicros to write MaxBytes. It makes up for scanBurstMicros of
	// delay, because the leader looks only now and then.
	scanTurnoverMicros = 4_000_000
	scanBurstMicros    = 250_000
	// One step writes about an eighth of MaxBytes at most, and scanStepBytesMax.
	scanStepShare    = 8
	scanStepBytesMax = 256 << 10
	// scanVisits is how many keys of other prefixes a step passes over in the time of one record.
	scanVisits = 16
	// stepKeysMax bounds Step.Keys.
	stepKeysMax = 1 << 16
	// ageSlackMillis is how long a record outlives MAXAGE, so that one entry drops many.
	ageSlackMillis = 1000
)

// beginScan starts a scan of all keys, in place of any other.
func (w *writer) beginScan(cause string) {
	w.mark(changefeed.OpScanBegin, cause, w.DB, 0, changefeed.Details{Slots: ownedText(w.tx.State.Slots)})
	w.Scan = &scan{Begin: w.stream.Last, Cause: cause}
}

// scanSlots adds slots to the running scan, or starts one.
func (w *writer) scanSlots(cause string, set slots.Set) {
	if w.Scan == nil {
		w.mark(changefeed.OpScanBegin, cause, w.DB, 0, changefeed.Details{Slots: set.String()})
		w.Scan = &scan{Begin: w.stream.Last, Cause: cause, Slots: &set}
		return
	}
	w.Scan = w.Scan.with(set)
}

// with returns a scan that also covers some slots, in a further pass. at may be nil.
func (at *scan) with(set slots.Set) *scan {
	if at == nil {
		return &scan{Slots: &set}
	}
	next := *at
	if next.Later != nil {
		set = set.Union(*next.Later)
	}
	next.Later = &set
	return &next
}

// Step is the body of the entries by which the leader advances the feeds.
type Step struct {
	// Keys is how many records each scan may write.
	Keys int `json:"keys,omitempty"`
	// Break says that the cluster may have lost the end of its log.
	Break bool `json:"break,omitempty"`
}

// Due reports whether a Step at log time now would drop old records, give a stream its identity or, unless holdScans is
// set, continue a scan.
func (s *Set) Due(state *engine.State, now int64, holdScans bool) bool {
	for _, f := range s.all() {
		st := s.stream(f)
		if f.lacksIdentity(state) {
			return true
		}
		if !holdScans && f.mayScan(state, st, now) {
			return true
		}
		if f.MaxAge != 0 && st.Size() > 0 && st.First().Compare(f.tooOld(st, now-ageSlackMillis)) <= 0 {
			return true
		}
	}
	return false
}

// Apply carries out a step.
func (s *Set) Apply(tx *engine.Tx, step Step, holdScans bool) {
	if step.Break {
		s.Break(tx)
	}
	s.each(tx, func(w *writer) {
		if w.MaxAge != 0 {
			w.dropThrough(w.tooOld(w.stream, tx.State.Now))
		}
		if !holdScans && step.Keys > 0 && w.mayScan(tx.State, w.stream, tx.State.Now) {
			w.continueScan(min(step.Keys, stepKeysMax))
		}
	})
}

// tooOld returns the ID up to which MAXAGE drops records. A feed that refuses writes rather than lose records keeps
// what its groups still need.
func (f *feed) tooOld(st *store.Stream, now int64) stream.ID {
	if f.Clock.AgesFrom != 0 && now-f.MaxAge*1000 < f.Clock.AgesFrom {
		return stream.ID{}
	}
	id := stream.ID{Ms: uint64(max(now+f.Clock.LeadMillis-f.MaxAge*1000, 0)), Seq: math.MaxUint64}
	if slowest, exists := f.slowest(st); f.Refuses && exists && slowest.Compare(id) < 0 {
		return slowest
	}
	return id
}

// mayScan reports whether a scan may take its next step. A fenced shard does not know yet which keys are its own.
func (f *feed) mayScan(state *engine.State, st *store.Stream, now int64) bool {
	if f.Scan == nil || state.Slots != nil && state.Slots.Fenced {
		return false
	}
	if f.keepsScanRate(state, st) && now*1000 < f.Scan.NotBefore {
		return false
	}
	if state.Level >= release.LevelFeedPositions && f.awaitsCopy() {
		return true // FEED READ waits for this first step, and must not depend on a group.
	}
	slowest, exists := f.slowest(st)
	return !exists || f.bytesAfter(st, slowest) < f.MaxBytes/scanBehindShare
}

// keepsScanRate reports whether SCANRATE applies. It protects the readers without a group, which the feed cannot see.
// Below release.LevelFeedPositions a group sets the pace instead.
func (f *feed) keepsScanRate(state *engine.State, st *store.Stream) bool {
	return state.Level >= release.LevelFeedPositions || f.slowestGroup(st) == nil
}

// continueScan writes about that many records.
func (w *writer) continueScan(keys int) {
	next, state := *w.Scan, w.tx.State
	from, keysBefore := w.kept.nodes.end, next.Keys
	keepsRate := w.keepsScanRate(state, w.stream)
	visits, keysMax := keys*scanVisits, int64(math.MaxInt64)
	if keepsRate {
		keysMax = next.Keys + max(w.ScanRate*scanBurstMicros/1e6, 1)
	}
	end := from + min(w.MaxBytes/scanStepShare, scanStepBytesMax)
	isFull := func() bool { return visits <= 0 || next.Keys >= keysMax || w.kept.nodes.end >= end }
	done := next.walk(w.feed, state.DBs, isFull, func(db int, it *store.Item, wanted bool) {
		if !wanted {
			visits--
			return
		}
		visits -= scanVisits
		next.Keys++
		r := scannedRecord(w.tx, &w.set.encoder, w.feed, db, it, math.MaxInt)
		w.append(&r)
	})
	if keepsRate {
		micros := max((next.Keys-keysBefore)*1e6/w.ScanRate, (w.kept.nodes.end-from)*scanTurnoverMicros/w.MaxBytes)
		next.NotBefore = max(next.NotBefore, state.Now*1000-scanBurstMicros) + micros
	}
	w.Scan = &next
	if done {
		w.Scan = nil
		w.mark(changefeed.OpScanEnd, next.Cause, w.DB, 0, changefeed.Details{Slots: ownedText(state.Slots)})
	}
}

// visitor is shown each key that a scan passes. wanted says whether the key belongs to the scan.
type visitor func(db int, it *store.Item, wanted bool)

// walk moves the cursor on until isFull is true or a pass ends, and reports whether the scan is done.
func (at *scan) walk(f *feed, dbs []*store.Keyspace, isFull func() bool, visit visitor) (done bool) {
	for at.DB < len(dbs) {
		if f.coversDB(at.DB) && !at.walkDatabase(f, dbs[at.DB], isFull, visit) {
			return false
		}
		at.DB++
		at.Hash = 0
	}
	if at.Later == nil {
		return true
	}
	at.DB = 0
	at.Slots = at.Later
	at.Later = nil
	return false
}

// walkDatabase reports whether it has reached the end. Keys whose hashes collide are visited together, because the
// cursor cannot point between them.
func (at *scan) walkDatabase(f *feed, ks *store.Keyspace, isFull func() bool, visit visitor) (done bool) {
	done = true
	ks.Ascend(at.Hash, func(hash uint64, it *store.Item) bool {
		stops := hash != at.Hash && isFull()
		at.Hash = hash
		if stops {
			done = false
			return false
		}
		key := it.Key()
		inPass := at.Slots == nil || at.Slots.Has(slots.Of(store.UnsafeBytes(key)))
		visit(at.DB, it, inPass && f.covers(at.DB, key) && !ks.Hides(key))
		return true
	})
	return done
}

// scannedRecord returns the record of a key that a scan has found. It is stale if the value has more than limit bytes,
// or is too large for the feed.
func scannedRecord(tx *engine.Tx, e *encode.Encoder, f *feed, db int, it *store.Item, limit int) record {
	r := wholeRecord(tx, e, f, it, min(limit, valueLimit(f.valuesRoom(bareBytes(it.Key())))))
	r.db = db
	r.cause = causeScan
	return r
}
