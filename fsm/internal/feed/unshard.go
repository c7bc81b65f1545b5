package feed

import (
	"github.com/redoubtdb/redoubt/fsm/internal/structures/stream"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
)

// Under its plain name a stream promises every change. But those of slots that were at other shards went to streams
// that are gone, so after an unshard the promise holds only from the last arrival of slots on (docs/adr/0079).

// unshard drops the incomplete part of the stream, except for what a group has yet to acknowledge.
func (w *writer) unshard() {
	arrival, departure := w.lastMoves()
	if arrival.IsZero() {
		return
	}
	w.WholeAfter = arrival
	unneeded := arrival
	if acknowledged, exists := w.slowest(w.stream); exists {
		unneeded = earlier(arrival, acknowledged)
	}
	w.dropThrough(unneeded)
	for _, g := range w.stream.Groups.Items() {
		// A group that only lags has read the other streams, because their removal has waited for that. One that has not
		// even seen the slots leave, or that nobody has read here, knows nothing of shards.
		knowsShards := g.LastDelivered.Compare(departure) >= 0 && !w.isUnclaimed(g)
		if !knowsShards && g.LastDelivered.Compare(arrival) < 0 {
			w.giveGap(g)
		}
	}
}

// lastMoves returns the IDs of the last slots-in and the last slots-out that are kept, or zeros. The stream of a shard
// that owns all slots has the former after the latter.
func (w *writer) lastMoves() (arrival, departure stream.ID) {
	for entry := range w.stream.Log.Backward(stream.ID{}, stream.Max) {
		switch op := headOf(entry).op; {
		case op == changefeed.OpSlotsOut:
			return arrival, entry.ID
		case op == changefeed.OpSlotsIn && arrival.IsZero():
			arrival = entry.ID
		}
	}
	return arrival, departure
}

// giveGap puts a group before the horizon, where it has a gap until it is positioned.
func (w *writer) giveGap(g *store.Group) {
	g = w.stream.WritableGroup(g)
	g.LastDelivered, g.EntriesRead = stream.ID{}, store.ReadUnknown
}

// oldestPosition returns the earliest ID after which the feed has every change.
func (f *feed) oldestPosition() stream.ID {
	if f.Horizon.Compare(f.WholeAfter) < 0 {
		return f.WholeAfter
	}
	return f.Horizon
}
