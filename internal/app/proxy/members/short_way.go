package members

import (
	"cmp"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// A write at a distant leader takes two round trips: to the leader, and from there to a follower. At a follower next to
// the proxy it takes one, which is the short way (docs/adr/0102). The leader names the followers that can serve so, and
// the proxy compares the times.

const (
	// shortWayAfter is how long a follower must be clearly faster before it is used.
	shortWayAfter = 2 * time.Second
	// shortWayPause is how long the leader is used after the short way has ended, so that the choice does not flap.
	shortWayPause = 10 * time.Second
	// distanceWindow is how long the shortest round trip to a node counts at least, and half of how long at most. A busy
	// node must not look far away.
	distanceWindow = 5 * time.Minute
)

// shortestTrip follows the shortest recent round trip to a node. The zero value knows none.
type shortestTrip struct {
	current, previous time.Duration // are 0 if their window has no sample
	since             time.Time
}

func (s *shortestTrip) note(now time.Time, took time.Duration) {
	if now.Sub(s.since) >= distanceWindow {
		*s = shortestTrip{previous: s.current, since: now}
	}
	took = max(took, 1)
	s.current = min(cmp.Or(s.current, took), took)
}

func (s *shortestTrip) get() time.Duration { return min(s.current, cmp.Or(s.previous, s.current)) }

// shortWayChoice is what a Directory remembers to keep its choice steady.
type shortWayChoice struct {
	candidate *Node     // is nil unless a follower is clearly faster
	from      time.Time // is when the candidate may be used
	notBefore time.Time
}

// HasShortWay reports whether a follower serves the commands that need no leader.
func (d *Directory) HasShortWay() bool { return d.near.Load() != nil }

// findShortWay takes the short way once it has long saved a quarter of the time, and keeps it while it saves an eighth.
func (d *Directory) findShortWay(now time.Time) {
	if near := d.near.Load(); near != nil {
		if gain, long := d.gainAt(near, now); gain < max(long/8, link.ShortWayGainMin/2) {
			d.leaveShortWay(now)
		}
		return
	}
	var best *Node
	bestGain := link.ShortWayGainMin
	for _, n := range d.nodes {
		if gain, long := d.gainAt(n, now); gain >= max(long/4, bestGain) {
			best, bestGain = n, gain
		}
	}
	c := &d.shortWay
	if best != c.candidate {
		c.candidate, c.from = best, now.Add(shortWayAfter)
	}
	if best != nil && !now.Before(c.from) && !now.Before(c.notBefore) {
		d.near.Store(best)
		d.cfg.Log.Info("taking the short way", "node", best.info.ID, "addr", best.addr, "saves", bestGain.Round(time.Microsecond))
	}
}

// gainAt returns how much time a write saves at a node, and how long it takes at the leader. Both are 0 if the node
// cannot serve as the short way.
func (d *Directory) gainAt(n *Node, now time.Time) (gain, long time.Duration) {
	leader := d.leader.Load()
	if leader == nil || leader.info.ShortWay == nil {
		return 0, 0
	}
	way := leader.info.ShortWay
	toLeader, offered := way.Followers[n.info.ID]
	follows := n.info.Leader == leader.info.ID && n.info.Term == leader.info.Term
	// A seed may be a load balancer, whose next connection leads elsewhere.
	serves := n.member != "" && n.answers(now) && n.rank() == rankLed && n.info.Links && !n.info.Fenced
	if !offered || !follows || !serves {
		return 0, 0
	}
	long = leader.trips.shortest.get() + way.Commit
	// No detour can save more than the leader's own round trip. What seems to is a leader that is slow to answer probes.
	return min(long-n.trips.shortest.get()-toLeader, way.Commit), long
}

func (d *Directory) leaveShortWay(now time.Time) {
	if near := d.near.Swap(nil); near != nil {
		d.shortWay = shortWayChoice{notBefore: now.Add(shortWayPause)}
		d.cfg.Log.Info("leaving the short way", "node", near.info.ID, "addr", near.addr)
	}
}

// Shun ends the short way through a node that has failed a connection or a command.
func (n *Node) Shun() {
	if n.dir.near.Load() == n {
		n.dir.review(func() { n.dir.leaveShortWay(time.Now()) })
	}
}
