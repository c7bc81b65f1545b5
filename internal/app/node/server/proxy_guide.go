package server

import (
	"context"

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

func (b *backend) ShardMembers(ctx context.Context, shard string) ([]link.Member, error) {
	return b.s.shards.ShardMembers(ctx, shard)
}

func (b *backend) PinSlots(ctx context.Context, pin link.Pin) (bool, error) {
	return b.s.shards.PinSlots(ctx, pin)
}
