// Package pacing makes the commands that compute outside of the event loops take turns (ADR 76). Each has a goroutine,
// so a crowd that sends one at the same moment would otherwise keep heartbeats and the log from running.
package pacing

import (
	"cmp"
	"context"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/process/sparethread"
	"github.com/redoubtdb/redoubt/internal/base/process/turns"
)

// reports are the server's own commands, or their containers, whose replies take long to make. Libraries send several
// of them when they connect. Each has its own queue, so that a monitor's INFO does not wait for a crowd's COMMAND.
var reports = []string{
	"info", "command", "client|list", "config|get", "cluster|nodes", "cluster|slots", "cluster|shards",
	"acl|cat", "acl|list", "acl|log", "slowlog|get", "commandlog|get", "latency|histogram", "memory|stats",
}

// readsPerCore leaves seats for short reads beside the long ones that package longread admits.
const readsPerCore = 4

// Pacer belongs to a server. Any goroutine may use it, except an event loop. Its methods wait for a turn, and return
// the function that ends it, or nil if ctx has ended.
type Pacer struct {
	reads   *turns.Queue
	reports map[string]*turns.Queue
}

// New returns a Pacer for the cores of this process.
func New() *Pacer {
	p := &Pacer{reads: turns.NewQueue(readsPerCore * sparethread.Regular()), reports: map[string]*turns.Queue{}}
	for _, name := range reports {
		p.reports[name] = turns.NewQueue(turns.HalfOfTheCores())
	}
	return p
}

// Read is for a read of the data.
func (p *Pacer) Read(ctx context.Context) (end func()) { return begin(ctx, p.reads) }

// Command is for a command that the server answers itself. Most of them need no turn.
func (p *Pacer) Command(ctx context.Context, spec *command.Spec) (end func()) {
	q := cmp.Or(p.reports[spec.Name], p.reports[cmp.Or(spec.Parent, spec).Name])
	if q == nil {
		return func() {}
	}
	return begin(ctx, q)
}

func begin(ctx context.Context, q *turns.Queue) (end func()) {
	return q.Begin(ctx, func() bool { return ctx.Err() == nil })
}
