package feed

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// shardOf returns what ends the names of a shard's streams. That is nothing until it has known a second shard.
func shardOf(s *slots.State) string {
	if s == nil || s.Plain || len(s.Peers) == 0 {
		return ""
	}
	return s.Shard
}

func epochOf(s *slots.State) uint64 {
	if s == nil {
		return 0
	}
	return s.Epoch
}

func ownedText(s *slots.State) string {
	if s == nil {
		return ""
	}
	return s.Owned.String()
}

// handover is what the target of a move learns of one feed of the source. It is stored in logs.
type handover struct {
	Name  string `json:"name"`
	Scope uint64 `json:"scope"`
	// Last is the feed's last ID, which in the last batch of a move is that of slots-out.
	Last        string `json:"last"`
	ScanRequest int64  `json:"scan_request,omitempty"`
	Scanning    bool   `json:"scanning,omitempty"`
	// Groups is nil if the source does not name them: it runs an older build, or the names are too long.
	Groups [][]byte `json:"groups,omitzero"`
}

// Handover implements engine.Feeds.
func (s *Set) Handover() string {
	var all []handover
	room := groupNamesBytesMax
	for _, f := range s.feeds {
		st := s.stream(f)
		all = append(all, handover{f.Name, f.scope(), st.Last.String(), f.ScanRequest, f.Scan != nil, groupNames(st, &room)})
	}
	text, _ := json.Marshal(all) // Its strings are ASCII, and it cannot fail.
	return string(text)
}

func parseHandover(text string) (all []handover) {
	_ = json.Unmarshal([]byte(text), &all) // A source without feeds sends nothing.
	return all
}

// CheckHandover returns an error if this shard would not feed the changes of keys that the source of a move does.
func (s *Set) CheckHandover(text string) error {
	for _, h := range parseHandover(text) {
		if f := s.named(h.Name); f == nil || f.scope() != h.Scope {
			return fmt.Errorf("the target lacks the feed %s as the source has it; repeat its FEED CREATE or DROP", h.Name)
		}
	}
	return nil
}

// ChangeSlots precedes a step that takes the shard to the state next.
func (s *Set) ChangeSlots(tx *engine.Tx, next *slots.State, step *slots.Step) {
	if shard := shardOf(next); shard != s.shard {
		s.rename(tx, shard)
	}
	if next.Plain && tx.HasLevel(release.LevelFeedUnshardGap) {
		s.each(tx, (*writer).unshard)
	}
	was, had := tx.State.Slots, slots.All()
	if was != nil {
		had = was.Owned
	}
	fences := next.Fenced && (was == nil || !was.Fenced)
	if next.Plain || !fences && (was == nil || had == next.Owned) {
		return
	}
	s.each(tx, func(w *writer) {
		w.epoch = next.Epoch
		if fences {
			w.endEra()
		}
		w.loseSlots(had.Minus(next.Owned), step)
		w.gainSlots(next.Owned.Minus(had), step)
	})
}

// rename gives the streams the names of a shard. Readers that wait on a former name would never wake, so they get an
// error.
func (s *Set) rename(tx *engine.Tx, shard string) {
	var formerNames []string
	for _, f := range s.feeds {
		formerNames = append(formerNames, f.kept.place.key)
		if tx.HasLevel(release.LevelFeedInheritance) {
			f.FormerShard = s.shard
		}
	}
	s.shard = shard
	s.rebuild(tx.State)
	for _, name := range formerNames {
		s.dismissReaders(tx, name)
	}
	tx.State.BlockedReads.SignalAll()
}

// loseSlots tells consumers that this stream has no further records of some slots.
func (w *writer) loseSlots(lost slots.Set, step *slots.Step) {
	if lost.Empty() {
		return
	}
	details := changefeed.Details{Slots: lost.String()}
	cause := causeRecovery
	if step.Op == slots.OpRelease {
		cause, details.Shard = causeMove, step.Move.Target
	}
	w.mark(changefeed.OpSlotsOut, cause, w.DB, 0, details)
}

// gainSlots tells consumers that the records of some slots are in this stream from now on.
func (w *writer) gainSlots(gained slots.Set, step *slots.Step) {
	if gained.Empty() {
		return
	}
	details := changefeed.Details{Slots: gained.String()}
	switch {
	case step.Op == slots.OpBatch:
		w.receiveSlots(gained, step)
	case w.tx.State.Slots.Releasing().Contains(gained):
		// The move has failed, so the keys are unchanged. But a scan may have passed over them while they were hidden.
		w.mark(changefeed.OpSlotsIn, causeMove, w.DB, 0, details)
		w.scanSlots(causeMove, gained)
	default: // A fence has ended, or their shard is gone for good.
		w.mark(changefeed.OpSlotsIn, causeRecovery, w.DB, 0, details)
		w.replaceSlots(causeRecovery, gained)
	}
}

// receiveSlots follows the last batch of a move. It scans the slots unless the source has done all that was asked.
func (w *writer) receiveSlots(gained slots.Set, step *slots.Step) {
	all := parseHandover(step.Batch.Feeds)
	var source handover
	if i := slices.IndexFunc(all, func(h handover) bool { return h.Name == w.Name }); i >= 0 {
		source = all[i]
		w.followGroups(source.Groups)
	}
	details := changefeed.Details{Slots: gained.String(), Shard: step.Move.Source, After: source.Last}
	w.mark(changefeed.OpSlotsIn, causeMove, w.DB, 0, details)
	if source.Name == "" || source.Scanning || source.ScanRequest != w.ScanRequest {
		w.scanSlots(causeMove, gained)
	}
}

// replaceSlots tells consumers to forget the keys of some slots, and scans them.
func (w *writer) replaceSlots(cause string, set slots.Set) {
	w.flushAll(cause, set.String())
	w.scanSlots(cause, set)
}
