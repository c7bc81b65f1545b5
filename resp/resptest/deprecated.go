package resptest

// This file keeps the names of release 0.1.0 for the programs that use them.

import (
	"context"

	"github.com/redoubtdb/redoubt/resp/info"
)

// Deprecated: Use [Backend.ProbeReplicas].
func (b *Backend) AskReplicas() { b.ProbeReplicas() }

// Deprecated: Use [Backend.TransferInProgress].
func (b *Backend) HandingOver() bool { return b.TransferInProgress() }

// Deprecated: Use [Backend.TransferLeadershipTo].
func (b *Backend) Handover(ctx context.Context, to string) error {
	return b.TransferLeadershipTo(ctx, to)
}

// Deprecated: Use [Backend.OnPropagate].
func (b *Backend) OnEffects(listen func(index uint64, stream []byte)) { b.OnPropagate(listen) }

// Deprecated: Use [Backend.ScriptStats].
func (b *Backend) ScriptFigures() info.Scripts { return b.ScriptStats() }

// Deprecated: Use [Backend.AcquireLeadership].
func (b *Backend) Takeover(ctx context.Context) error { return b.AcquireLeadership(ctx) }

// Deprecated: Use [Backend.Time].
func (b *Backend) LogTime() int64 { return b.clock().UnixMilli() }
