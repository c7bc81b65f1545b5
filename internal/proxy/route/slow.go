package route

import (
	"time"

	"github.com/redoubtdb/redoubt/internal/proxy/relay"
)

// In the order of its connection, a pipeline waits for a commit wherever its shard changes. A long one then outlasts
// its library's timeout, and is sent again. The operator is told of such pipelines, even before there are shards.

const (
	// slowChangesMin is the number of changes from which a pipeline counts as slow.
	slowChangesMin = 32
	// sampleCallsMax limits the work of looking for changes of the slot.
	sampleCallsMax = 4 * slowChangesMin
)

// changeCounter counts how often the shard has changed since the application last had all its replies.
type changeCounter struct {
	last    Shard
	changes int
}

// noteRun precedes the commands that go to a shard, while each connection keeps its order.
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

// countSlotChanges tells what shards would do to the pending commands.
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
