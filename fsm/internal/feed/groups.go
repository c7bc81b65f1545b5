package feed

import (
	"github.com/redoubtdb/redoubt/fsm/internal/structures/stream"
	"github.com/redoubtdb/redoubt/fsm/store"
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
