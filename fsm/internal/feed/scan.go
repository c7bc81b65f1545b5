package feed

import (
	"math"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/stream"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/changefeed"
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
	// NotBefore is the log time, in microseconds, until which a scan without a group waits.
	NotBefore int64 `json:"not_before_us,omitempty"`
}

const (
	// scanBehindShare is the fraction of MaxBytes that a group may be behind for the scan to go on.
	scanBehindShare = 2
	// Without a group, a scan takes at least scanTurnoverMicros to write MaxBytes. It makes up for scanBurstMicros of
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
	next := *w.Scan
	if next.Later != nil {
		set = set.Union(*next.Later)
	}
	next.Later = &set
	w.Scan = &next
}

// Step is the body of the entries by which the leader advances the feeds.
type Step struct {
	// Keys is how many records each scan may write.
	Keys int `json:"keys,omitempty"`
	// Break says that the cluster may have lost the end of its log.
	Break bool `json:"break,omitempty"`
}

// Due reports whether a Step at log time now would drop old records or, unless holdScans is set, continue a scan.
func (s *Set) Due(state *engine.State, now int64, holdScans bool) bool {
	for _, f := range s.all() {
		st := s.stream(f)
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
	id := stream.ID{Ms: uint64(max(now-f.MaxAge*1000, 0)), Seq: math.MaxUint64}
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
	if slowest, exists := f.slowest(st); exists {
		return f.bytesAfter(st, slowest) < f.MaxBytes/scanBehindShare
	}
	return now*1000 >= f.Scan.NotBefore
}

// continueScan writes about that many records.
func (w *writer) continueScan(keys int) {
	next, dbs := *w.Scan, w.tx.State.DBs
	from, keysBefore := w.nodes.end, next.Keys
	_, paced := w.slowest(w.stream)
	step := scanStep{
		writer: w, scan: &next, visits: keys * scanVisits, keys: math.MaxInt64,
		end: from + min(w.MaxBytes/scanStepShare, scanStepBytesMax),
	}
	if !paced {
		step.keys = next.Keys + max(w.ScanRate*scanBurstMicros/1e6, 1)
	}
	for next.DB < len(dbs) && (!w.coversDB(next.DB) || step.finish(dbs[next.DB])) {
		next.DB, next.Hash = next.DB+1, 0
	}
	if !paced {
		micros := max((next.Keys-keysBefore)*1e6/w.ScanRate, (w.nodes.end-from)*scanTurnoverMicros/w.MaxBytes)
		next.NotBefore = max(next.NotBefore, w.tx.State.Now*1000-scanBurstMicros) + micros
	}
	w.Scan = &next
	switch {
	case next.DB < len(dbs):
	case next.Later != nil:
		next.DB, next.Slots, next.Later = 0, next.Later, nil
	default:
		w.Scan = nil
		w.mark(changefeed.OpScanEnd, next.Cause, w.DB, 0, changefeed.Details{Slots: ownedText(w.tx.State.Slots)})
	}
}

// scanStep is the work of one entry on one scan.
type scanStep struct {
	writer *writer
	scan   *scan
	// The step ends when visits are used up, scan.Keys has reached keys, or the feed's nodeIndex has reached end.
	visits    int
	keys, end int64
}

// finish scans a database from the cursor on, and reports whether it has reached the end. Keys whose hashes collide are
// written in one step, because the cursor cannot point between them.
func (s *scanStep) finish(ks *store.Keyspace) (done bool) {
	w, at := s.writer, s.scan
	done = true
	ks.Ascend(at.Hash, func(hash uint64, it *store.Item) bool {
		if hash != at.Hash && (s.visits <= 0 || at.Keys >= s.keys || w.nodes.end >= s.end) {
			at.Hash, done = hash, false
			return false
		}
		at.Hash = hash
		s.visits--
		key := it.Key()
		if w.covers(at.DB, key) && !ks.Hides(key) && (at.Slots == nil || at.Slots.Has(slots.Of(store.UnsafeBytes(key)))) {
			s.write(it)
		}
		return true
	})
	return done
}

func (s *scanStep) write(it *store.Item) {
	w := s.writer
	s.visits -= scanVisits - 1
	s.scan.Keys++
	r := wholeRecord(w.tx, &w.set.encoder, w.feed, it, valueLimit(w.valuesRoom(bareBytes(it.Key()))))
	r.db, r.cause = s.scan.DB, causeScan
	w.append(&r)
}
