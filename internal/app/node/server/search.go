package server

import (
	"context"

	"github.com/redoubtdb/redoubt/fsm/command"
)

func (b *backend) SearchShards(ctx context.Context, args [][]byte) ([]command.SearchShare, string) {
	return b.s.shards.SearchShards(ctx, args)
}

func (b *backend) ChangeIndexes(ctx context.Context, db int, args [][]byte) string {
	return b.s.shards.ChangeIndexes(ctx, db, args)
}

func (b *backend) ChangeDictionary(ctx context.Context, db int, args [][]byte) (int64, string) {
	return b.s.shards.ChangeDictionary(ctx, db, args)
}
