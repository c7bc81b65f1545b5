package server

import (
	"context"
	"errors"
	"time"

	"github.com/redoubtdb/redoubt/cluster/shard"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
)

// startShards starts the node's part in a cluster of shards. The saved routing table only routes, so a failure to read
// it is not fatal.
func (s *server) startShards() {
	saved, err := s.dir.LoadShards()
	if err != nil {
		s.log.Warn("ignoring the saved addresses of the other shards", "err", err)
	}
	s.wasSharded = len(saved) > 0 || err != nil
	s.shards = shard.Start(shard.Config{Node: s.node, Peers: s.transport, Logger: s.log, Saved: saved, Save: s.dir.SaveShards})
}

// Sharded goes by the saved routing table until the log has been replayed, because the last snapshot may predate the
// shards.
func (b *backend) Sharded() bool { return b.s.wasSharded && b.replaying() || b.Machine.Slots() != nil }

func (b *backend) RoutingTable() *slots.RoutingTable { return b.s.shards.RoutingTable() }
func (b *backend) ShardsChanged() <-chan struct{}    { return b.s.shards.Changed() }
func (b *backend) Throttled(slot int) bool           { return b.s.shards.Throttled(slot) }
func (b *backend) WriteDelay(slot, bytes int) time.Duration {
	return b.s.shards.WriteDelay(slot, bytes)
}

func (b *backend) WriteAtOwner(ctx context.Context, slot, db int, args [][]byte) command.Outcome {
	return b.s.shards.WriteAtOwner(ctx, slot, db, args)
}

func (b *backend) ShardsStatus(ctx context.Context) slots.Status { return b.s.shards.Status(ctx) }

func (b *backend) ShardsAdmin(ctx context.Context, req slots.Request) (transient bool, err error) {
	err = b.s.shards.Admin(ctx, req)
	return errors.Is(err, shard.ErrTryAgain), err
}
