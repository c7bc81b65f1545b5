package shard

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const (
	// unreachableAfter is how long a shard goes without a leader that answers before it is marked. An election takes
	// less.
	unreachableAfter = 3 * time.Second
	// exchangesMax limits the exchanges that links run at once, so that hundreds of them do not crowd out the clients.
	// One that takes longer than exchangeTurn is waiting for its peer, and no longer counts.
	exchangesMax = 4
	exchangeTurn = 20 * time.Millisecond
)

// link keeps a leader in step with one other shard. Each has its own goroutine, so a shard that does not answer delays
// no other.
//
// What a report means depends on the observer's state too. So an exchange is due whenever either side's revision has
// changed. The side that has changed starts it at once, and the other finds out at its next check.
type link struct {
	m         *Manager
	scheduler *linkScheduler
	shard     string

	sent            *slots.ShardInfo // the last ShardInfo of this shard that the peer has received
	ours, theirs    leaderRevision   // as they were before the last successful exchange
	silentSince     time.Time        // zero while the peer answers
	stopProbes      func()           // ends probeNodes and waits for it; nil while that does not run
	foreignLoggedAt time.Time
}

func (l *link) run(ctx context.Context) {
	defer l.endProbes()
	c := l.m.dir.contact(l.shard)
	for pause := retryMin; ctx.Err() == nil; {
		var (
			turn      = l.scheduler.checks
			again     <-chan time.Time
			newLeader <-chan struct{}
		)
		seen := c.leader.Load()
		if err := l.sync(ctx); err == nil {
			pause = retryMin
		} else {
			l.m.log.Debug("failed to synchronize with another shard", "shard", l.shard, "err", err)
			turn, newLeader = l.scheduler.retries, seen.outdated
			if pause < unreachableAfter {
				again, pause = time.After(pause), 2*pause
			}
		}
		select {
		case <-c.wake:
		case <-turn:
		case <-again:
		case <-newLeader:
		case <-ctx.Done():
		}
	}
}

// sync sends the ShardInfos first. They are small, and clients are waiting for them.
func (l *link) sync(ctx context.Context) error {
	reply, err := l.exchangeInfos(ctx)
	if err != nil {
		return err
	}
	if digest, _ := l.m.dir.summary(); digest != reply.Digest && l.scheduler.mayRepair.Swap(false) {
		if _, err := l.m.gossip(ctx, l.shard, gossip{Have: l.m.dir.versions(), All: true}); err != nil {
			return err
		}
	}
	if l.ours == l.m.leaderRevision() && l.theirs == reply.Revision {
		return nil
	}
	if !l.sharesMove() {
		wake := l.m.dir.contact(l.shard).wake
		select {
		case l.scheduler.exchanges <- struct{}{}:
		case <-wake: // Start over, so that a newer ShardInfo does not wait in this queue.
			trySignal(wake)
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
		release := sync.OnceFunc(func() { <-l.scheduler.exchanges })
		defer release()
		defer time.AfterFunc(exchangeTurn, release).Stop()
	}
	ours := l.m.leaderRevision()
	if _, err = l.m.exchange(ctx, l.shard); err == nil && l.m.dir.starting() && l.shard == l.m.firstShard() {
		err = l.m.SyncAccess(ctx) // The password may have changed while this shard was down.
	}
	if err == nil {
		l.ours, l.theirs = ours, reply.Revision
		l.m.dir.endWait(l.shard)
	}
	return err
}

// sharesMove reports whether slots are on their way between the two shards. Clients may then be waiting for the
// exchange.
func (l *link) sharesMove() bool {
	s, theirs := l.m.machine.Slots(), l.m.dir.info(l.shard)
	if s == nil || theirs == nil {
		return false
	}
	between := func(r slots.Release) bool { return r.Target == l.shard || r.Target == s.Shard }
	return s.Import != nil && s.Import.Source == l.shard ||
		slices.ContainsFunc(s.Releases, between) || slices.ContainsFunc(theirs.Releases, between)
}

// exchangeInfos also asks for this shard's own ShardInfo, in case the peer has one that must be outbid (see
// infoVersion).
func (l *link) exchangeInfos(ctx context.Context) (gossipReply, error) {
	self, start := l.m.node.ShardID(), time.Now()
	own := l.m.dir.info(self)
	g := gossip{Have: map[string]infoVersion{self: versionOf(own), l.shard: versionOf(l.m.dir.info(l.shard))}}
	if own != l.sent {
		g.Infos = []*slots.ShardInfo{own}
	}
	l.beginProbes(ctx)
	reply, err := l.m.gossip(ctx, l.shard, g)
	if err == nil {
		l.sent = own
		l.endProbes()
		l.m.dir.clearForeign(l.shard)
	}
	if ctx.Err() == nil {
		l.recordAttempt(time.Since(start), err)
	}
	return reply, err
}

// beginProbes has the peer's nodes called until its leader answers. An attempt to reach that may take many seconds.
func (l *link) beginProbes(ctx context.Context) {
	if l.stopProbes != nil {
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	var probes sync.WaitGroup
	probes.Go(func() { l.m.probeNodes(ctx, l.shard) })
	l.stopProbes = func() {
		cancel()
		probes.Wait()
	}
}

func (l *link) endProbes() {
	if l.stopProbes != nil {
		l.stopProbes()
		l.stopProbes = nil
	}
}

// recordAttempt sets or clears the peer's mark after an attempt to reach its leader.
func (l *link) recordAttempt(took time.Duration, err error) {
	if err == nil {
		l.silentSince = time.Time{}
		if l.m.dir.markUnreachable(l.shard, false) {
			l.m.log.Info("another shard is reachable again", "shard", l.shard)
		}
		return
	}
	if l.silentSince.IsZero() { // If the attempt outlasted its timeouts, it was this process that stalled.
		nodes := len(targetsOf(l.m.dir.info(l.shard)))
		l.silentSince = time.Now().Add(-min(took, time.Duration(nodes)*queryTimeout))
	}
	if time.Since(l.silentSince) < unreachableAfter {
		return
	}
	if l.m.dir.markUnreachable(l.shard, true) {
		l.m.log.Warn("another shard is unreachable", "shard", l.shard, "err", err)
	}
	if addrs := l.m.dir.foreignAddrs()[l.shard]; len(addrs) > 0 && time.Since(l.foreignLoggedAt) >= foreignLogPeriod {
		l.foreignLoggedAt = time.Now()
		l.m.log.Error("ANOTHER CLUSTER OR AN EMPTY NODE ANSWERS AT A SHARD'S ADDRESSES: no client is sent there; "+
			"see docs/operate/DISASTER.md", "shard", l.shard, "addrs", addrs)
	}
}

// foreignLogPeriod is how often a leader repeats that something else answers at a shard's addresses.
const foreignLogPeriod = time.Minute

// Each checkPeriod, a leader checks at most checksMax shards that answer and as many that do not, and compares all
// ShardInfos with at most one. Its idle work therefore does not grow with the number of shards.
const (
	checkPeriod = time.Second
	checksMax   = 8
)

// linkScheduler shares out the work of a leader's links.
type linkScheduler struct {
	// Links take turns by waiting on these unbuffered channels, which serve receivers in order.
	checks, retries chan struct{}
	exchanges       chan struct{} // a semaphore
	mayRepair       atomic.Bool
}

func newLinkScheduler() *linkScheduler {
	return &linkScheduler{checks: make(chan struct{}), retries: make(chan struct{}), exchanges: make(chan struct{}, exchangesMax)}
}

func (p *linkScheduler) run(ctx context.Context) {
	for p.mayRepair.Store(true); tick.Wait(ctx, checkPeriod); {
		p.mayRepair.Store(true)
		for range checksMax {
			trySignal(p.checks)
			trySignal(p.retries)
		}
	}
}
