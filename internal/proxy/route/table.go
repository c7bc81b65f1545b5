package route

import (
	"slices"
	"strconv"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/proxy/relay"
)

// Shard is a shard, or a cluster without shards. It must be comparable, and safe for concurrent use.
type Shard interface {
	Relay() *relay.Shard
	// Led reports whether it has a leader that answers.
	Led() bool
	// ClosesIdle reports whether its nodes close idle clients.
	ClosesIdle() bool
}

// Owner is a shard's row in a Table.
type Owner struct {
	ID    string
	Shard Shard
	Slots slots.Set

	digest string // is link.Digest of Slots
}

// Table says where commands go. It never changes.
type Table struct {
	// Routed is set while there are shards, or while they are rehearsed. Otherwise everything goes to Home.
	Routed bool
	// Home gets messages, and the commands that concern one node.
	Home   Shard
	Owners []*Owner

	bySlot   []uint16 // has indexes into Owners plus one, or 0 for a slot without an owner
	complete bool     // Every slot has an owner.
}

// PlainTable returns the Table of a cluster without shards.
func PlainTable(only Shard) *Table { return &Table{Home: only, Owners: []*Owner{{Shard: only}}} }

// NewTable returns a Table that routes. It keeps owners, whose slots must not overlap.
func NewTable(home Shard, owners []*Owner) *Table {
	t := &Table{Routed: true, Home: home, Owners: owners, bySlot: make([]uint16, slots.Count)}
	for i, o := range owners {
		o.digest = strconv.FormatUint(link.Digest(o.Slots.String()), 10)
		for slot := range o.Slots.Slots() {
			t.bySlot[slot] = uint16(i + 1)
		}
	}
	t.complete = !slices.Contains(t.bySlot, 0)
	return t
}

// Equal reports whether two Tables route alike.
func (t *Table) Equal(other *Table) bool {
	same := func(a, b *Owner) bool { return *a == *b }
	return t.Routed == other.Routed && t.Home == other.Home && slices.EqualFunc(t.Owners, other.Owners, same)
}

// Has reports whether a shard is listed.
func (t *Table) Has(shard Shard) bool {
	return slices.ContainsFunc(t.Owners, func(o *Owner) bool { return o.Shard == shard })
}

// ownerOf returns the owner of a slot. If there is none, it returns a shard that will refuse the command.
func (t *Table) ownerOf(slot int) *Owner {
	if !t.Routed {
		return t.Owners[0]
	}
	return t.Owners[max(t.bySlot[slot], 1)-1]
}

func (t *Table) shardOf(slot int) Shard { return t.ownerOf(slot).Shard }

// named returns the shard with an id, or nil.
func (t *Table) named(id string) Shard {
	for _, o := range t.Owners {
		if o.ID == id {
			return o.Shard
		}
	}
	return nil
}

func (t *Table) where(holds func(*Owner) bool) []*Owner {
	return slices.DeleteFunc(slices.Clone(t.Owners), func(o *Owner) bool { return !holds(o) })
}

func hasSlots(o *Owner) bool { return !o.Slots.Empty() }

// live returns the shards that have a leader, or all if none has.
func (t *Table) live() []*Owner {
	if led := t.where(func(o *Owner) bool { return o.Shard.Led() }); len(led) > 0 {
		return led
	}
	return t.Owners
}

// liveHome returns Home, unless another shard is more likely to answer.
func (t *Table) liveHome() Shard {
	if len(t.Owners) == 1 || t.Home.Led() {
		return t.Home
	}
	return t.live()[0].Shard
}

// Cluster is what the Routers of one proxy have in common. It is safe for concurrent use.
type Cluster struct {
	Shared *relay.Shared
	// Table must never be nil. After a change, each Router needs a call of Tick.
	Table atomic.Pointer[Table]
	// Refresh asks for a newer Table. It must not block.
	Refresh func()

	scripts scriptStore
}
