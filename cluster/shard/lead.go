package shard

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/transport"
)

// refreshPeriod is how often a leader looks for changes of its members. The node probes them at the same ticks.
const refreshPeriod = 200 * time.Millisecond

// run does the leader's work in each term in which this node leads a shard, until the manager is closed.
func (m *Manager) run() {
	for m.ctx.Err() == nil {
		var changed <-chan struct{}
		if _, ended, leading := m.node.LeaderTerm(); leading && !m.node.Self().Witness {
			changed = m.Changed()
			if m.dir.clusterID() != "" {
				m.lead(ended)
				continue
			}
		}
		select {
		case <-m.node.Elected():
		case <-changed:
		case <-m.ctx.Done():
		}
	}
}

// lead returns when the term has ended and all of its goroutines have.
func (m *Manager) lead(ended <-chan struct{}) {
	ctx, cancel := context.WithCancel(m.ctx)
	var wg sync.WaitGroup
	wg.Go(func() { m.runLinks(ctx) })
	wg.Go(func() {
		for m.RoutingTable() == nil && ctx.Err() == nil { // Only the saved routing table says that this is a shard.
			m.awaitTableChange(ctx, nil, nil)
		}
		if ctx.Err() == nil {
			m.mover.lead(ctx)
		}
	})
	select {
	case <-ended:
	case <-ctx.Done():
	}
	cancel()
	wg.Wait()
}

// runLinks writes this shard's ShardInfo, and runs a link and sendMail for each other shard, and syncFollower for each
// follower.
func (m *Manager) runLinks(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	defer time.AfterFunc(startWaitMax, func() { m.dir.endWait("") }).Stop()
	scheduler := newLinkScheduler()
	wg.Go(func() { scheduler.run(ctx) })
	links, feeds := workers[string]{}, workers[transport.Target]{}
	var logged *slots.State
	var announced struct {
		info     *slots.ShardInfo
		revision leaderRevision
	}
	for ctx.Err() == nil {
		m.undoFailedAdd()
		table, s, revision := m.RoutingTable(), m.machine.Slots(), m.leaderRevision()
		if info := m.refreshInfo(); info != announced.info || revision != announced.revision {
			announced.info, announced.revision = info, revision
			followers := slices.DeleteFunc(targetsOf(info), func(t transport.Target) bool { return t.NodeID == m.node.ID() })
			feeds.reconcile(ctx, &wg, followers, m.syncFollower)
			for shard := range links {
				trySignal(m.dir.contact(shard).wake)
			}
			links.reconcile(ctx, &wg, m.dir.others(m.node.ShardID()), func(ctx context.Context, shard string) {
				wg.Go(func() { m.sendMail(ctx, shard) })
				(&link{m: m, scheduler: scheduler, shard: shard}).run(ctx)
			})
		}
		m.checkFarSite(s) // It notices when the far site has caught up.
		if s != nil && s != logged {
			m.logChanges(logged, s)
			logged = s
		}
		m.awaitTableChange(ctx, table, tick.After(refreshPeriod))
	}
}

// workers has a goroutine for each key.
type workers[K comparable] map[K]context.CancelFunc

// reconcile starts the missing goroutines and stops those of other keys.
func (w workers[K]) reconcile(ctx context.Context, wg *sync.WaitGroup, keys []K, run func(context.Context, K)) {
	wanted := make(map[K]bool, len(keys))
	for _, key := range keys {
		wanted[key] = true
	}
	for key, cancel := range w {
		if !wanted[key] {
			cancel()
			delete(w, key)
		}
	}
	for key := range wanted { // The random order keeps all leaders from checking the same shards at the same time.
		if w[key] == nil {
			ctx, cancel := context.WithCancel(ctx)
			w[key] = cancel
			wg.Go(func() { run(ctx, key) })
		}
	}
}

// logChanges reports what an operator must know. was is nil at the start of a term. Only the leader logs this, because
// a node that replays its log would report the past.
func (m *Manager) logChanges(was, s *slots.State) {
	first := was == nil
	was = cmp.Or(was, s)
	for id, p := range s.Peers {
		switch old, known := was.Peers[id]; {
		case p.Removed && !old.Removed:
			m.log.Info("a shard was removed from the cluster", "shard", id)
		case p.Fenced && !old.Fenced:
			m.log.Warn("another shard is fenced; no slots move until all shards have answered it", "shard", id)
		case !known:
			m.log.Info("a shard has joined the cluster", "shard", id)
		}
	}
	switch {
	case s.Removed:
		if first || !was.Removed {
			m.log.Warn("this shard was removed from its cluster and serves no slots; its nodes can be stopped")
		}
	case s.Fenced:
		if first || s.Incarnation != was.Incarnation {
			m.log.Warn("this shard is fenced: it serves no slots until the other shards have said which ones they own",
				"waiting_for", s.WaitingFor())
		}
	case was.Fenced || s.Incarnation != was.Incarnation:
		m.log.Info("this shard is no longer fenced", "slots", s.Owned.Len())
		if !s.Lost.Empty() {
			m.log.Error("THE KEYS OF SOME SLOTS ARE LOST: no shard has them, so this one serves the slots empty",
				"slots", s.Lost.String())
		}
	}
}
