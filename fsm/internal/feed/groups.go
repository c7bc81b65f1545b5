package feed

import (
	"fmt"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/stream"
	"github.com/redoubtdb/redoubt/fsm/internal/unicode15"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/changefeed"
)

// position returns the ID up to which a group has acknowledged everything.
func position(g *store.Group) stream.ID {
	for oldest := range g.Pending(stream.ID{}) {
		if before, _ := oldest.ID.Prev(); before.Compare(g.LastDelivered) < 0 {
			return before
		}
		break
	}
	return g.LastDelivered
}

// hasGap reports whether a group has lost records that it had not acknowledged.
func (f *feed) hasGap(g *store.Group) bool { return position(g).Compare(f.Horizon) < 0 }

// slowestGroup returns the group that is furthest behind, or nil. Waiting for one with a gap would save nothing.
func (f *feed) slowestGroup(st *store.Stream) (slowest *store.Group) {
	for g := range st.Groups.Scan {
		if !f.hasGap(g) && (slowest == nil || position(g).Compare(position(slowest)) < 0) {
			slowest = g
		}
	}
	return slowest
}

// slowest returns the position of slowestGroup.
func (f *feed) slowest(st *store.Stream) (_ stream.ID, exists bool) {
	if g := f.slowestGroup(st); g != nil {
		return position(g), true
	}
	return stream.ID{}, false
}

// blockingGroup returns the group for which writes are refused, or nil. What is left then holds any one unit's values.
func (s *Set) blockingGroup(f *feed) *store.Group {
	full := f.MaxBytes - f.MaxBytes/valuesShare
	if !f.Refuses || f.size < full {
		return nil
	}
	st := s.stream(f)
	if g := f.slowestGroup(st); g != nil && f.bytesAfter(st, position(g)) >= full {
		return g
	}
	return nil
}

// Refusing implements engine.Feeds. A put-back restores acknowledged data, and is never refused.
func (s *Set) Refusing() bool {
	return slices.ContainsFunc(s.feeds, func(f *feed) bool { return s.blockingGroup(f) != nil }) &&
		s.unit.fixedCause != CausePutBack
}

// Refusal implements engine.Feeds.
func (s *Set) Refusal(c *command.Call) string {
	if !c.Spec.Is(command.Write) {
		return ""
	}
	for _, f := range s.feeds {
		if g := s.blockingGroup(f); g != nil && f.isWrittenBy(c) {
			return fmt.Sprintf("%s nothing was written, because group %s of feed %s is too far behind",
				changefeed.CodeFull, unicode15.Quote([]byte(g.Name), 64), f.Name)
		}
	}
	return ""
}

func (f *feed) isWrittenBy(c *command.Call) bool {
	if changesOnlyGroups(c.Spec) || !c.Spec.ArityOK(len(c.Args)) || !c.Spec.Writes(c.Args) {
		return false
	}
	db := c.DB
	if c.Spec.Name == "move" || c.Spec.Name == "copy" { // They name another database.
		db = f.DB
	}
	refs, _ := c.Spec.FindKeys(c.Args) // Malformed arguments change nothing.
	return slices.ContainsFunc(refs, func(ref command.KeyRef) bool {
		return ref.Flags&command.RO == 0 && f.covers(db, store.UnsafeString(c.Args[ref.Pos]))
	})
}
