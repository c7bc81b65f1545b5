package server

import (
	"context"

	"github.com/redoubtdb/redoubt/internal/ability"
	"github.com/redoubtdb/redoubt/internal/node/majority"
)

// watchedBackend is a backend that also knows why it has no leader.
type watchedBackend struct {
	*backend
	majority majority.Watcher
}

var (
	_ ability.MajorityWatcher = (*watchedBackend)(nil)
	_ ability.DrainReporter   = (*watchedBackend)(nil)
)

func (b *watchedBackend) watchMajority(ctx context.Context) { b.majority.Run(ctx, b.Node) }

// MissingMajority is an optional part of a resp.Backend, by which refusals name their cause.
func (b *watchedBackend) MissingMajority() string { return b.majority.Missing() }

// Drained is an optional part of a resp.Backend, by which FAILOVER refuses a target that may not lead.
func (b *backend) Drained(id string) bool {
	m, _ := b.Machine.Member(id)
	return m.Drained
}
