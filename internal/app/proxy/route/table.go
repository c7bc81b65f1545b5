package route

import (
	"slices"
	"strconv"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// Shard stands for one shard, or for the whole cluster if that has no shards. Implementations must be comparable with
// ==, and safe for concurrent use.
type Shard interface {
	Relay() *relay.Shard
	// Led reports whether the shard has a leader that answers.
	Led() bool
	// ClosesIdle reports whether any node of the shard is set to close idle connections.
	ClosesIdle() bool
}

// Owner is an entry of a Table: a shard, and the slots that it owns, which may be none.
type Owner struct {
	ID    string
	Shard Shard
	Slots slots.Set

	digest string // is a hash of Slots, by which a shard can check that it owns exactly those slots
}

// Table says which shard gets which commands. A Table is never modified. When slots move, a new Table replaces it.
type Table struct {
	// Routed is set if commands are routed by their slots. That is so if the cluster has shards. It is also so if a
	// cluster without shards has the setting cluster-enforce-slots, with which an operator tests whether applications
	// would work with shards. If Routed is not set, all commands go to Home.
	Routed bool
	// Home is the shard that gets published messages, subscriptions to channels, and the commands that concern a single
	// node.
	Home   Shard
	Owners []*Owner

	bySlot   []uint16 // has for each slot 1 + its owner's index in Owners, or 0 if it has no owner
	complete bool     // Every slot has an owner.
}

// PlainTable returns the Table of a cluster without shards.
func PlainTable(only Shard) *Table { return &Table{Home: only, Owners: []*Owner{{Shard: only}}} }

// NewTable returns a Table with Routed set. The Table keeps the slice owners, so the caller must not change it
// afterwards. No slot may belong to two owners.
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

// Has reports whether the Table lists the shard.
func (t *Table) Has(shard Shard) bool {
	return slices.ContainsFunc(t.Owners, func(o *Owner) bool { return o.Shard == shard })
}

// ownerOf returns the owner of a slot. If the Table knows no owner, ownerOf returns the first shard. Unless that shard
// has got the slot meanwhile, it answers ELSEWHERE, and the command is tried again later.
func (t *Table) ownerOf(slot int) *Owner {
	if !t.Routed {
		return t.Owners[0]
	}
	return t.Owners[max(t.bySlot[slot], 1)-1]
}

func (t *Table) shardOf(slot int) Shard { return t.ownerOf(slot).Shard }

// named returns the shard with the given id, or nil if the Table has none.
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

// liveHome returns Home if that has a leader. Otherwise it returns the first shard that has a leader, or just the first
// shard if none has.
func (t *Table) liveHome() Shard {
	if len(t.Owners) == 1 || t.Home.Led() {
		return t.Home
	}
	return t.live()[0].Shard
}

// Cluster is what the Routers of one proxy have in common. It is safe for concurrent use.
type Cluster struct {
	Shared *relay.Shared
	// Table holds the newest Table, and must never hold nil. Whoever stores a new Table must then call Tick on each
	// Router.
	Table atomic.Pointer[Table]
	// Refresh asks for a newer Table. It must not block.
	Refresh func()

	scripts scriptStore
}
