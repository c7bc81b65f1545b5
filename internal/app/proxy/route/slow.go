package route

import (
	"time"

	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
)

// By default, all commands of a connection keep their order. Each time that a pipeline's next command goes to another
// shard, the pipeline must first wait for the previous shard's replies. If that shard has got a write, this includes
// the wait for Raft to commit the write. A long pipeline can thus take so long that the application's client library
// times out and sends it again.
//
// This file detects such pipelines, so that the operator can be told. It does so even before the cluster has shards, by
// counting how often the slot changes from one command to the next.

const (
	// A pipeline counts as slow once it has changed its shard slowChangesMin times.
	slowChangesMin = 32
	// sampleCallsMax is the most commands that countSlotChanges looks at.
	sampleCallsMax = 4 * slowChangesMin
)

// changeCounter counts how often the pipeline has gone from one shard to another since the application last had all its
// replies.
type changeCounter struct {
	last    Shard
	changes int
}

// noteRun is called before a run of commands goes to shard. It counts the changes of shard, and reports the pipeline
// once it counts as slow. It does nothing unless all commands of a connection must keep their order
// (relay.ByConnection).
func (r *Router) noteRun(now time.Time, shard Shard) {
	shared, n := r.cluster.Shared, &r.pipeline
	before := n.changes
	switch {
	case shared.Order != relay.ByConnection, before >= slowChangesMin:
		return
	case len(r.table.Owners) > 1:
		if n.last != nil && n.last != shard {
			n.changes++
		}
		n.last = shard
	case r.table.Routed, !shared.SlowPipelines.Load():
		n.changes = r.countSlotChanges()
	}
	if n.changes >= slowChangesMin {
		shared.NoteSlowPipeline(now, r.table.Routed, r.main.Client())
	}
}

// countSlotChanges counts how often the slot changes from one pending command with keys to the next. In a cluster with
// only one shard, that estimates how often the pipeline would change its shard if there were many. It looks only at the
// first sampleCallsMax commands, and returns 0 if the pipeline is too short to be slow.
func (r *Router) countSlotChanges() (changes int) {
	if r.main.PendingCount() <= slowChangesMin {
		return 0
	}
	last, seen := noTarget, 0
	for c := range r.main.Pending {
		if t := r.targetOf(c); t.slot >= 0 {
			if last != noTarget && t != last {
				changes++
			}
			last = t
		}
		if seen++; seen == sampleCallsMax {
			break
		}
	}
	return changes
}
