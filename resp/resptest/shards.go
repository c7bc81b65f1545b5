package resptest

import (
	"context"
	"sync"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/slots"
)

// routes stands in for the shard manager. A test plays the other shards with Step and SetRoutingTable.
type routes struct {
	mu      sync.Mutex
	table   *slots.RoutingTable
	changed chan struct{}
}

func (r *routes) notify() {
	r.mu.Lock()
	defer r.mu.Unlock()
	close(r.changed)
	r.changed = make(chan struct{})
}

// Step applies a step of the slot protocol.
func (b *Backend) Step(step slots.Step) error {
	if _, err := b.machine.CheckSlots(step); err != nil {
		return err
	}
	body, err := fsm.AppendSlots(nil, step)
	if err == nil {
		_, err = b.apply(fsm.EntrySlots, body, nil)
	}
	return err
}

// SetRoutingTable sets the result of RoutingTable.
func (b *Backend) SetRoutingTable(table *slots.RoutingTable) {
	b.routes.mu.Lock()
	b.routes.table = table
	b.routes.mu.Unlock()
	b.routes.notify()
}

func (b *Backend) ownerAddr(slot int) string {
	if table := b.RoutingTable(); table != nil {
		if p := table.Owner(slot); p != nil && p.Shard != table.Self {
			return p.Leader().RespAddr
		}
	}
	return ""
}

// RoutingTable implements resp.Shards, as do all methods below.
func (b *Backend) RoutingTable() *slots.RoutingTable {
	b.routes.mu.Lock()
	defer b.routes.mu.Unlock()
	return b.routes.table
}

func (b *Backend) ShardsChanged() <-chan struct{} {
	b.routes.mu.Lock()
	defer b.routes.mu.Unlock()
	return b.routes.changed
}

func (b *Backend) Sharded() bool                         { return b.machine.Slots() != nil }
func (b *Backend) Slots() *slots.State                   { return b.machine.Slots() }
func (b *Backend) FormerSlots() *slots.State             { return b.machine.FormerSlots() }
func (b *Backend) SlotUsage(set slots.Set) []slots.Usage { return b.machine.SlotUsage(set) }

func (b *Backend) KeysInSlot(db, slot, limit int) ([]string, int, bool) {
	return b.machine.KeysInSlot(db, slot, limit)
}

func (b *Backend) ShardsStatus(context.Context) slots.Status {
	return slots.Status{Self: "test", Shards: []slots.ShardStatus{{ShardInfo: slots.ShardInfo{Shard: "test", Owned: slots.All()}}}}
}

func (b *Backend) ShardsAdmin(context.Context, slots.Request) (bool, error) { return false, errAlone }
