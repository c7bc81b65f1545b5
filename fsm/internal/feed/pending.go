package feed

import (
	"cmp"
	"fmt"
	"math"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// The groups of a feed, with their consumers and pending entries, take at most GROUPBYTES. One group gets half of what
// the others leave, so a consumer that never acknowledges stops only its own group. Nothing is dropped to make room:
// the command that needs more fails. The executors of the stream commands ask here before they add to a group.

const (
	// By default the groups get half of MAXBYTES. groupBytesMin has room for the most groups that a feed can have.
	groupBytesShare = 2
	groupBytesMin   = 256 << 10
	// consumersShare is the fraction of a group's memory that pending entries leave free, so that a new consumer can
	// still join and claim them.
	consumersShare = 8
)

func (d *definition) groupBytesMax() int64 {
	return cmp.Or(d.GroupBytes, max(d.MaxBytes/groupBytesShare, groupBytesMin))
}

// groupRoom returns how many bytes a group of that size may add for consumers, and how many for pending entries.
func (f *feed) groupRoom(st *store.Stream, size int) (forConsumers, forPending int64) {
	others := int64(st.GroupBytes() - size)
	own := (f.groupBytesMax() - others) / 2
	return own - int64(size), own - own/consumersShare - int64(size)
}

// pendingRoom returns how many more entries may become pending in a group.
func (f *feed) pendingRoom(st *store.Stream, g *store.Group) int64 {
	_, bytes := f.groupRoom(st, g.Bytes())
	return max(bytes/store.PendingBytes, 0)
}

// boundedFeed returns the feed whose stream a stream command works on, or nil if its groups have no bound.
func boundedFeed(tx *engine.Tx, key []byte) *feed {
	if tx.DB != engine.FeedDB || !tx.HasLevel(release.LevelFeedGroupBytes) {
		return nil
	}
	return Of(&tx.State.Data).withStream(key)
}

// PendingMax returns how many pending entries a group of the stream at key may have. An ordinary stream has no limit.
func PendingMax(tx *engine.Tx, key []byte, st *store.Stream, g *store.Group) int {
	f := boundedFeed(tx, key)
	if f == nil {
		return math.MaxInt
	}
	return g.Len() + int(f.pendingRoom(st, g))
}

// AdmitConsumer reports whether a group of the stream at key has room for a consumer, who may exist, with that many
// more pending entries. Otherwise it replies with an error. An ordinary stream always has.
func AdmitConsumer(tx *engine.Tx, key []byte, g *store.Group, consumer []byte, pending int, r command.Reply) bool {
	f := boundedFeed(tx, key)
	if f == nil {
		return true
	}
	room, forPending := f.groupRoom(Of(&tx.State.Data).stream(f), g.Bytes())
	if pending > 0 {
		room = forPending
	}
	if growth := int64(g.GrowthBy(consumer, pending)); growth == 0 || growth <= room {
		return true
	}
	r.Error(fmt.Sprintf("%s group %s of feed %s has no room beside its %d pending entries and %d consumers: use XACK or "+
		"XGROUP DELCONSUMER, or raise GROUPBYTES with FEED ALTER",
		changefeed.CodePending, unicode15.Quote([]byte(g.Name), 64), f.Name, g.Len(), g.ConsumerCount()))
	return false
}

// AdmitGroup is AdmitConsumer for a new group.
func AdmitGroup(tx *engine.Tx, key, name []byte, r command.Reply) bool {
	f := boundedFeed(tx, key)
	if f == nil {
		return true
	}
	if room, _ := f.groupRoom(Of(&tx.State.Data).stream(f), 0); int64(store.NewGroupBytes(name)) <= room {
		return true
	}
	r.Error(fmt.Sprintf("%s feed %s has no room for another group: raise GROUPBYTES with FEED ALTER", changefeed.CodePending, f.Name))
	return false
}
