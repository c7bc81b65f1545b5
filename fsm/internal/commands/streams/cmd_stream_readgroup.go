package streams

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/feed"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/stream"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// groupRead holds XREADGROUP's request and result for one stream.
type groupRead struct {
	key []byte
	// undelivered requests undelivered entries (">"). Otherwise the consumer's pending entries after the ID are read
	// again.
	undelivered bool
	after       stream.ID
	// serveGroup fills in the remaining fields. An entry that is pending but was deleted has only an ID.
	served  bool
	entries []stream.Entry
	// claims adds the idle time and delivery count to each entry of the reply. Claimed entries come first, and claimed
	// holds their previous state.
	claims  bool
	claimed []stream.Pending
	deleted []stream.ID // dropped from the PEL because the entries no longer exist
}

func xreadgroup(tx *engine.Tx, c *command.Call, r command.Reply) {
	o, ok := parseReadOptions(tx, c, true, r)
	if !ok {
		return
	}
	switch tx.Attempt {
	case engine.AttemptRetry:
		retryGroupRead(tx, c, &o, r)
		return
	case engine.AttemptTimeout:
		r.NullArray()
		return
	}
	reads := make([]groupRead, len(o.keys))
	for i := range reads {
		if reads[i], ok = parseGroupRead(tx, &o, i, r); !ok {
			return
		}
	}
	if !reserveGroupReads(tx, &o, reads, r) {
		return
	}
	served := 0
	for i := 0; i < len(reads) && o.left > 0; i++ {
		serveGroup(tx, &o, &reads[i])
		o.took(len(reads[i].entries))
		if reads[i].served {
			served++
		}
	}
	switch {
	case served == 0 && o.block:
		tx.Wait(c, o.keys, r, r.NullArray)
		return
	case served == 0:
		r.NullArray()
		return
	}
	r.Entries(served)
	for i := range reads {
		if reads[i].served {
			r.Entry()
			r.Bulk(reads[i].key)
			replyGroupRead(tx, &reads[i], r)
		}
	}
}

// parseGroupRead parses the i-th key and ID.
func parseGroupRead(tx *engine.Tx, o *readOptions, i int, r command.Reply) (read groupRead, ok bool) {
	read.key = o.keys[i]
	_, s, ok := engine.FindSource[*store.Stream](tx, read.key, r)
	if !ok {
		return read, false
	}
	if s.Group(o.group) == nil {
		r.Error("NOGROUP No such key '" + string(read.key) + "' or consumer group '" + string(o.group) +
			"' in XREADGROUP with GROUP option")
		return read, false
	}
	switch string(o.ids[i]) {
	case ">":
		read.undelivered = true
		return read, true
	case "$":
		r.Error("ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by " +
			"specifying a proper ID, or use the > ID to get new messages. The $ ID would just return an empty result set.")
		return read, false
	}
	read.after, ok = idArg(o.ids[i], r)
	read.undelivered = read.after == stream.Max // Redis represents ">" as the maximum ID
	return read, ok
}

// deliveryBytes is the working memory for each entry that is delivered or claimed.
const deliveryBytes = 192

// reserveGroupReads asks the budget for the entries that the reads may deliver. A feed must have room for one of them,
// and delivers as many as fit. The groups must exist.
func reserveGroupReads(tx *engine.Tx, o *readOptions, reads []groupRead, r command.Reply) bool {
	inFeeds := tx.DB == engine.FeedDB
	if !tx.MayRefuse() && !inFeeds {
		return true
	}
	for i := range reads {
		s := tx.State.At(engine.DBKey{DB: tx.DB, Key: store.UnsafeString(reads[i].key)}).Big().Obj.(*store.Stream)
		g := s.Group(o.group)
		if inFeeds && !feed.AdmitConsumer(tx, reads[i].key, g, o.consumer, leastPending(tx, s, g, o, &reads[i]), r) {
			return false
		}
		fresh, again := 0, 0
		if from, more := g.LastDelivered.Next(); more && reads[i].undelivered {
			fresh = s.Log.Count(from, stream.Max, o.count)
		}
		if !reads[i].undelivered {
			own, _ := g.Consumer(store.UnsafeString(o.consumer))
			again = own.Pending
		} else if o.claim {
			again = g.Len()
		}
		pending := fresh
		if o.noAck {
			pending = 0
		}
		if !tx.Borrow(deliveryBytes*min(fresh+again, o.count), r) || !tx.ReserveForConsumer(g.GrowthBy(o.consumer, pending), r) {
			return false
		}
	}
	return true
}

// leastPending returns 1 if the first entry that a read would deliver makes the group's pending entries more, or else
// 0.
func leastPending(tx *engine.Tx, s *store.Stream, g *store.Group, o *readOptions, read *groupRead) int {
	from, more := g.LastDelivered.Next()
	if !read.undelivered || o.noAck || !more {
		return 0
	}
	if o.claim && engine.CanClaim(tx.State, s, g, tx.Now-o.minIdle) {
		return 0
	}
	for first := range s.Log.Range(from, stream.Max) {
		return int(engine.BoolInt(!isPending(g, first.ID)))
	}
	return 0
}

func isPending(g *store.Group, id stream.ID) bool {
	_, found := g.Get(id)
	return found
}

// serveGroup delivers the entries of one stream, if there are any. The group must exist.
func serveGroup(tx *engine.Tx, o *readOptions, read *groupRead) {
	it := tx.Lookup(read.key)
	s := it.Big().Obj.(*store.Stream)
	g := s.Group(o.group)
	top, exists := s.Log.Last()
	newer := exists && top.ID.Compare(g.LastDelivered) > 0
	read.claims = read.undelivered && o.claim
	claims := read.claims && engine.CanClaim(tx.State, s, g, tx.Now-o.minIdle)
	nothing := read.undelivered && !newer && !claims
	if nothing && (!countsAttempts(tx) || tx.Attempt == engine.AttemptRetry) {
		return
	}
	s = engine.Writable(tx, s, store.NewStream)
	g = s.WritableGroup(g)
	touchConsumer(tx, g, o.consumer, read.key, false)
	if nothing {
		tx.StoreUnwatched(it, s)
		return
	}
	if claims {
		claimIdle(tx, s, g, o, read)
	}
	switch {
	case !read.undelivered:
		readPending(tx, s, g, o, read)
	case newer && len(read.entries) < o.count:
		readUndelivered(tx, s, g, o, read)
	}
	// As in Redis, only entries that become the consumer's make it active.
	if len(read.claimed) > 0 || read.undelivered && len(read.entries) > 0 && !o.noAck {
		g.TouchConsumer(o.consumer, tx.Clock)
	}
	read.served = !read.undelivered || len(read.entries) > 0
	tx.StoreUnwatched(it, s)
	propagateGroupRead(tx, read, s, g)
}

// claimIdle claims the entries that have been idle long enough, from any consumer.
func claimIdle(tx *engine.Tx, s *store.Stream, g *store.Group, o *readOptions, read *groupRead) {
	now, skips := tx.Clock, tx.State.ClaimSkipsMax()
	for p := range g.Oldest(now - o.minIdle) {
		e, exists := s.Log.Get(p.ID)
		if !exists {
			if skips--; skips < 0 {
				read.deleted = append(read.deleted, p.ID)
			}
			continue
		}
		read.claimed = append(read.claimed, p)
		if read.entries = append(read.entries, e); len(read.entries) == o.count {
			break
		}
	}
	for _, id := range read.deleted {
		g.Remove(id)
	}
	for _, p := range read.claimed {
		g.Put(stream.Pending{ID: p.ID, Consumer: store.UnsafeString(o.consumer), Delivered: now, Deliveries: incrDeliveries(tx, p.Deliveries)})
	}
}

// readUndelivered delivers the entries after the group's last-delivered ID.
func readUndelivered(tx *engine.Tx, s *store.Stream, g *store.Group, o *readOptions, read *groupRead) {
	from, _ := g.LastDelivered.Next() // cannot overflow, because a newer entry exists
	read.entries = slices.Grow(read.entries, s.Log.Count(from, stream.Max, o.count-len(read.entries)))
	pendingMax := feed.PendingMax(tx, read.key, s, g)
	for e := range s.Log.Range(from, stream.Max) {
		if !o.noAck && g.Len() >= pendingMax && !isPending(g, e.ID) {
			return
		}
		read.entries = append(read.entries, e)
		if tx.HasLevel(release.LevelRedis8) {
			s.Advance(g, e.ID)
		} else {
			s.Deliver(g, e.ID)
		}
		if tx.HasLevel(release.LevelReadCounts) {
			s.Recount(g)
		}
		if !o.noAck {
			g.Put(stream.Pending{ID: e.ID, Consumer: store.UnsafeString(o.consumer), Delivered: tx.Clock, Deliveries: 1})
		}
		if len(read.entries) == o.count {
			return
		}
	}
}

// readPending delivers the consumer's pending entries again.
func readPending(tx *engine.Tx, s *store.Stream, g *store.Group, o *readOptions, read *groupRead) {
	from, _ := read.after.Next() // cannot overflow, see parseGroupRead
	var again []stream.Pending
	for p := range g.Owned(string(o.consumer), from) {
		e, exists := s.Log.Get(p.ID)
		if exists {
			p.Delivered = tx.Clock
			p.Deliveries = incrDeliveries(tx, p.Deliveries)
			again = append(again, p)
		}
		e.ID = p.ID
		if read.entries = append(read.entries, e); len(read.entries) == o.count {
			break
		}
	}
	for _, p := range again {
		g.Put(p)
	}
}

func replyGroupRead(tx *engine.Tx, read *groupRead, r command.Reply) {
	r.Array(len(read.entries))
	for i, e := range read.entries {
		switch {
		case read.claims:
			var was stream.Pending // stays zero for a first delivery
			idle := int64(0)
			if i < len(read.claimed) {
				was = read.claimed[i]
				idle = tx.Now - was.Delivered
			}
			r.Array(4)
			replyContent(tx, e, r)
			r.Int(idle)
			r.Int(was.Deliveries)
		case e.Fields > 0:
			replyStreamEntry(tx, e, r)
		default:
			r.Array(2)
			replyID(tx, e.ID, r)
			r.NullArray()
		}
	}
}
