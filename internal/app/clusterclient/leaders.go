package clusterclient

import (
	"context"

	"github.com/redoubtdb/redoubt/fsm/slots"
)

// Leaders holds a Leader for each shard, and knows which of them owns a slot. Like a Leader it repeats nothing. It
// belongs to one goroutine at a time.
type Leaders struct {
	admin  *Admin
	shards SlotMap // nil if it must be fetched
	owners [slots.Count]uint16
	byID   map[string]*Leader // outlives the map, because a Leader remembers the connections that it must kill
}

// NewLeaders returns Leaders, which the caller must close. They work on a copy of the Admin.
func NewLeaders(a *Admin) *Leaders { return &Leaders{admin: new(*a), byID: map[string]*Leader{}} }

// Close closes the connections and forgets the owners of the slots. Locate may follow.
func (l *Leaders) Close() {
	for _, leader := range l.byID {
		leader.Close()
	}
	l.shards = nil
}

// Locate finds the owners of the slots, unless they are known.
func (l *Leaders) Locate(ctx context.Context) error {
	if l.shards != nil {
		return nil
	}
	return l.Refresh(ctx)
}

// Refresh finds the owners of the slots anew, and keeps the connections.
func (l *Leaders) Refresh(ctx context.Context) (err error) {
	if l.shards, err = FetchSlotMap(ctx, l.admin); err != nil {
		return Retryable(err)
	}
	clear(l.owners[:])
	for i, shard := range l.shards {
		for slot := range shard.Owned.Slots() {
			l.owners[slot] = uint16(i)
		}
		if leader := l.byID[shard.Shard]; leader != nil {
			leader.admin = shard.Admin
		} else {
			l.byID[shard.Shard] = NewLeader(shard.Admin)
		}
	}
	return nil
}

// Len returns the number of shards that were located.
func (l *Leaders) Len() int { return len(l.shards) }

// Owner returns the index of a slot's shard. A slot that is between two owners goes to the first shard, which
// redirects it.
func (l *Leaders) Owner(slot int) int { return int(l.owners[slot]) }

// Each calls do for all shards at once, and joins their errors.
func (l *Leaders) Each(do func(i int, leader *Leader) error) error {
	return l.shards.Each(func(i int, s *Shard) error { return do(i, l.byID[s.Shard]) })
}
