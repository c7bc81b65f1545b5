package resp

import (
	"context"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/features/events"
)

// Shards is the node's part in a cluster of several shards (docs/adr/0040). Sharded, Slots, RoutingTable and Throttled
// must be cheap.
type Shards interface {
	// Sharded reports whether the cluster is a shard. After a restart it does so before the log has been replayed, when
	// Slots and RoutingTable may still be nil.
	Sharded() bool
	// Slots returns this shard's applied slot state, and RoutingTable the routes to all shards. Both are nil without
	// shards.
	Slots() *slots.State
	RoutingTable() *slots.RoutingTable
	// ShardsChanged returns a channel that is closed at the next change of Slots or RoutingTable.
	ShardsChanged() <-chan struct{}
	// Throttled reports whether writes to a slot must wait for WriteDelay, so that its migration can catch up. Each
	// call of WriteDelay reserves a turn.
	Throttled(slot int) bool
	WriteDelay(slot, bytes int) time.Duration
	// ShardsStatus asks the leaders of all shards.
	ShardsStatus(ctx context.Context) slots.Status
	// ShardsAdmin carries out a request. transient is set if repeating it may help.
	ShardsAdmin(ctx context.Context, req slots.Request) (transient bool, err error)
	// SlotUsage returns the sizes of the slots of a set that are not empty.
	SlotUsage(set slots.Set) []slots.Usage
	// KeysInSlot returns up to limit keys of a slot, and how many it has. ok is false unless keys are indexed by slot.
	KeysInSlot(db, slot, limit int) (keys []string, count int, ok bool)
	// FormerSlots returns the last slot state of a cluster that is no longer a shard, or nil.
	FormerSlots() *slots.State
	// ShardMembers and PinSlots serve a proxy that routes to shards; see shard.Manager.
	ShardMembers(ctx context.Context, shard string) ([]link.Member, error)
	PinSlots(ctx context.Context, pin link.Pin) (holds bool, err error)
	// Targets returns the HTTP ports of the members of all shards. It fails if they may be out of date.
	Targets(ctx context.Context) ([]link.TargetGroup, error)

	// The following methods carry out the commands that have command.Spec.AllShards. A refusal is the text of an error
	// reply.

	// SearchShards returns shares that have each slot exactly once.
	SearchShards(ctx context.Context, args [][]byte) (shares []command.SearchShare, refusal string)
	// ChangeIndexes proposes a call on every shard. Its arguments are those for the log.
	ChangeIndexes(ctx context.Context, db int, args [][]byte) (refusal string)
	// ChangeDictionary is like ChangeIndexes, and also returns how many words were added or removed.
	ChangeDictionary(ctx context.Context, db int, args [][]byte) (count int64, refusal string)
}

var _ events.Proxied = (*conn)(nil)

// watchSlots reacts to changes of the slot state until the server closes.
func (s *Server) watchSlots() {
	var seen slots.Revision
	for {
		changed := s.backend.ShardsChanged()
		if st := s.backend.Slots(); st != nil && st.Revision != seen {
			seen = st.Revision
			if s.calls.SlotStats.Load() == nil {
				s.resetSlotStats() // Cluster mode may just have begun.
			}
			s.events.EndShardSubscriptions()
			s.closeClients(s.excludedByShards) // Those that only listen would not learn of role.ErrSharded.
		}
		select {
		case <-changed:
		case <-s.ctx.Done():
			return
		}
	}
}

// excludedByShards spares a new connection, which may be about to say that it routes.
func (s *Server) excludedByShards(client *session.Session) bool {
	return client.Standalone() && client.Shared.LastCmd.Load() != nil && !s.router.ProxyRules(client).Routed
}

func (s *Server) resetSlotStats() { s.calls.ResetSlotStats(s.roles.ClusterMode()) }
