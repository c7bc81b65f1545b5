package server

import (
	"context"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp"
)

var _ resp.AllShards = (*backend)(nil)

func (b *backend) SearchShards(ctx context.Context, args [][]byte) ([]command.SearchShare, string) {
	return b.s.shards.SearchShards(ctx, args)
}

func (b *backend) ChangeIndexes(ctx context.Context, db int, args [][]byte) string {
	return b.s.shards.ChangeIndexes(ctx, db, args)
}
