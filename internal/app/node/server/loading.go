package server

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/measure/loading"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const (
	catchUpRetry   = 20 * time.Millisecond // between attempts; the leader may not be known yet
	catchUpTimeout = 10 * time.Second      // for getting a read index and applying up to it
)

// endLoading allows reads once the node has applied a commit index obtained after its start. Until a leader supplies
// one, the state is only that of the last snapshot. Follower reads may lag, but a restart must not make a key that was
// written days ago appear missing.
func (s *server) endLoading(ctx context.Context) {
	proof, ok := s.awaitCatchUp(ctx)
	if !ok {
		return
	}
	s.warmUp.since.Store(new(time.Now()))
	s.warmUp.loading.Store(false)
	s.spawn(func(ctx context.Context) { s.keepInSync(ctx, proof) })
	s.spawn(s.syncSettings)
	s.awaitIndexes(ctx)
}

// warmUp is how far a node has come since its start. It gets its keys first, and then completes its search indexes.
type warmUp struct {
	tracker *loading.Tracker          // of the snapshot and the log that it starts with
	loading atomic.Bool               // the node does not have the cluster's data yet
	since   atomic.Pointer[time.Time] // when it got them
	proof   atomic.Pointer[catchUp]   // of the last time that it has caught up
	over    atomic.Bool
	// attached is set once the clients' backend has its node. A sole voter may lead before that, while no client is
	// served, and the server must not ask the backend then.
	attached atomic.Bool
	// obstacle is the last sign that an older release keeps the node from catching up.
	obstacle atomic.Pointer[obstacle]
}

type obstacle struct {
	text string
	seen time.Time
}

// obstacleLasts covers the pause between two calls of a peer that keeps being refused.
const obstacleLasts = 15 * time.Second

// noteObstacle reports whether the obstacle is news.
func (w *warmUp) noteObstacle(text string) bool {
	last := w.obstacle.Swap(&obstacle{text, time.Now()})
	return last == nil || last.text != text
}

// currentObstacle returns "" if the node has caught up, or has not met an obstacle lately.
func (w *warmUp) currentObstacle() string {
	if o := w.obstacle.Load(); o != nil && w.loading.Load() && time.Since(o.seen) < obstacleLasts {
		return o.text
	}
	return ""
}

const (
	// warmUpMax ends a warm-up that cannot end, because vectors are written faster than they are linked.
	warmUpMax = 30 * time.Minute
	// leaderWarmUpMax is how long /readyz waits for the indexes of a leader. It is enough to load saved graphs. The
	// leader may be the only node that a load balancer has, so its keys must not wait for longer.
	leaderWarmUpMax = 3 * time.Second
)

func (s *server) awaitIndexes(ctx context.Context) {
	for end := time.Now().Add(warmUpMax); s.indexing() && time.Now().Before(end); {
		if !tick.Sleep(ctx, 5*catchUpRetry) {
			return
		}
	}
	s.warmUp.over.Store(true)
}

// indexing reports that the node has not completed its search indexes since its start.
func (s *server) indexing() bool {
	if s.warmUp.over.Load() || s.warmUp.since.Load() == nil {
		return false
	}
	stats := s.node.Machine().IndexStats(s.clock.Now().UnixMilli())
	return stats.Building > 0 || stats.Unlinked > 0
}

// awaitsIndexes reports whether /readyz is to wait for the indexes. That keeps a rollout from restarting the next node.
func (s *server) awaitsIndexes(leader bool) bool {
	since := s.warmUp.since.Load()
	if since == nil { // A leader serves a moment before it finds that it has caught up.
		return s.node.Machine().IndexStats(s.clock.Now().UnixMilli()).Indexes > 0
	}
	return s.indexing() && (!leader || time.Since(*since) < leaderWarmUpMax)
}

// restoreGate returns resp.Options.AwaitsRestore. It is nil without await-restore, so that commands pay nothing.
func (b *backend) restoreGate() func() bool {
	if !b.s.cfg.Bool("await-restore") {
		return nil
	}
	return b.awaitsRestore
}

// awaitsRestore reports whether await-restore keeps clients out. The answer follows from the replicated state, so the
// setting can stay on for good: no restart, new member or FLUSHALL closes a cluster that has opened.
func (b *backend) awaitsRestore() bool {
	if b.used.Load() || !b.s.cfg.Bool("await-restore") {
		return false
	}
	// A machine that is loading holds its lock for long.
	if b.Machine.Loading() || b.Machine.Unused() {
		return true
	}
	b.used.Store(true)
	return false
}
