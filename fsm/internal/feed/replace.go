package feed

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
)

// endedMax limits the earlier eras that a feed remembers. The readers of older ones get a gap.
const endedMax = 16

// Restored follows the entry in which a backup has replaced the keys, the key of their hashes and the generation.
func (s *Set) Restored(tx *engine.Tx) {
	if s != nil {
		s.rebuild(tx.State)
	}
	s.each(tx, func(w *writer) { w.startOver(causeRestore) })
}

// ShiftTimes follows a correction of log time. Readers keep their positions. If keys have deadlines, a scan tells the
// readers the new ones.
func (s *Set) ShiftTimes(tx *engine.Tx, millis int64, hasDeadlines bool) {
	s.each(tx, func(w *writer) {
		w.Clock.AgesFrom = store.ShiftTime(w.Clock.AgesFrom, millis)
		if millis > w.Clock.LeadMillis {
			w.Clock.AgesFrom = tx.State.Now
		}
		w.Clock.LeadMillis = max(w.Clock.LeadMillis-millis, 0)
		w.stream.ShiftDeliveries(millis)
		if hasDeadlines {
			w.beginScan(causeScan)
		} else if w.Scan != nil {
			next := *w.Scan
			next.NotBefore = 0
			w.Scan = &next
		}
	})
}

// BeginCopy announces that the running entry is part of an import's full copy. Until EndCopy its changes give no
// records, which would come faster than any consumer reads. A scan follows the copy instead.
func (s *Set) BeginCopy(tx *engine.Tx) {
	s.each(tx, func(w *writer) {
		s.unit.muted = true
		if !w.awaitsCopy() || w.Scan.Begin != w.stream.Last {
			w.startOver(causeImport)
		}
	})
}

// awaitsCopy reports whether an import's copy may still be changing keys without records. Its scan starts only after
// that.
func (f *feed) awaitsCopy() bool {
	at := f.Scan
	return at != nil && at.Cause == causeImport && at.DB == 0 && at.Hash == 0
}

// EndCopy must be called before the entry ends.
func (s *Set) EndCopy() {
	if s != nil {
		s.unit.muted = false
	}
}

// Break follows a loss of the end of the log, which may have had records that a consumer has seen. A shard that
// fences itself needs no Break: ChangeSlots ends the era, and starts over once the shard knows its slots.
func (s *Set) Break(tx *engine.Tx) {
	s.each(tx, func(w *writer) {
		w.endEra()
		if tx.State.Slots == nil {
			w.startOver(causeRecovery)
		} else if !tx.State.Slots.Owned.Empty() {
			w.replaceSlots(causeRecovery, tx.State.Slots.Owned)
		}
	})
}

// endEra makes the IDs differ from all that were lost. The time tells two recoveries from the same state apart.
func (w *writer) endEra() {
	if !slices.Contains(w.Ended, w.stream.Last) {
		w.Ended = append(slices.Clone(w.Ended[max(len(w.Ended)+1-endedMax, 0):]), w.stream.Last)
	}
	w.Era = max(w.Era+1, uint64((w.tx.State.Now+w.Clock.LeadMillis)/1000))
	if w.set.shard != "" {
		// A flush of this shard's slots is not enough. What is lost may be the last changes of slots that another shard
		// has now, or the slots-in that made readers wait for their former owner. So every reader gets a gap, and needs an
		// ID of the new era from which to start again, even if no record follows.
		w.Ended = nil
		w.stream.Last = w.nextID(w.stream.Last, w.tx.State.Now)
	}
	for _, g := range w.stream.Groups.Items() {
		w.giveGap(g)
	}
}

// startOver tells consumers to forget all keys of this shard, and scans them.
func (w *writer) startOver(cause string) {
	w.flushAll(cause, ownedText(w.tx.State.Slots))
	w.beginScan(cause)
}

// flushAll appends a flush for each of the feed's databases. It cannot leave out the empty ones, of which a consumer
// may hold keys.
func (w *writer) flushAll(cause, slots string) {
	first, last := 0, len(w.tx.State.DBs)-1
	if w.DB != allDatabases {
		first, last = w.DB, w.DB
	}
	for db := first; db <= last; db++ {
		w.mark(changefeed.OpFlush, cause, db, last-db, changefeed.Details{Slots: slots})
	}
}
