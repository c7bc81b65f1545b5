package members

import (
	"cmp"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// A recovery gives a cluster a new id with the same origin, and the proxy follows one such generation at a time. A node
// that was recovered by mistake looks just like a site that has taken over, so only a person can choose between two
// generations that have leaders (docs/adr/0023).

const (
	// recoveryAfter is how long a generation must lack a leader before another one is taken. It outlasts an election.
	recoveryAfter = 5 * time.Second
	// rivalAfter is how long all its nodes must be gone before a recovery with the same number is followed. One of two
	// that have had leaders side by side must be alone for as long. It outlasts a restart.
	rivalAfter = 10 * time.Second
)

const (
	troubleTwoClusters = "TWO CLUSTERS: a recovery and another generation of the cluster both have a leader, and neither " +
		"is served; stop the wrong one, or restart the proxy with --cluster and the id of the right one"
	troubleEarlier = "only a generation from before the recovery has a leader, and it lacks the writes since; " +
		"if it is the one to keep, restart the proxy, and change --cluster if it has that flag"
	troubleUnlisted = "TWO CLUSTERS: only a recovery answers, but the cluster that --cluster names may still run; " +
		"add its addresses to --nodes, or change --cluster"
	troubleFenced = "the shard is fenced, and serves no keys; redoubt cluster shards says why"
)

// ledClusters returns the ids that have a leader.
func (d *Directory) ledClusters(now time.Time) (ids []string) {
	for _, n := range d.nodes {
		if id := n.identity.Cluster; id != "" && n.identity.Led && n.identity.current(now) && !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// ledGenerations returns the generations of a cluster that have a leader.
func (d *Directory) ledGenerations(now time.Time, id string) []string {
	return slices.DeleteFunc(d.ledClusters(now), func(other string) bool { return originOf(other) != originOf(id) })
}

func areRivals(a, b string) bool { return a != b && originOf(a) == originOf(b) }

// bestGeneration prefers a generation that has a leader, and then a later one.
func (d *Directory) bestGeneration(now time.Time, origin string) (best link.Hello) {
	for _, n := range d.nodes {
		hello := n.identity.Hello
		hello.Led = hello.Led && n.identity.current(now)
		later := hello.Led == best.Led && cluster.Supersedes(hello.Cluster, best.Cluster)
		if originOf(hello.Cluster) == origin && (best.Cluster == "" || later || (hello.Led && !best.Led)) {
			best = hello
		}
	}
	return best
}

// noteLeaders records which generations have a leader, and returns for how long just one of them has had one. Time in
// which the proxy was paused or heard nobody does not count, or the first to answer afterwards would win.
func (c *allegiance) noteLeaders(now time.Time, ids []string) (alone time.Duration) {
	if len(ids) != 1 {
		c.sole = ""
		for _, id := range ids {
			if !slices.Contains(c.contenders, id) && len(c.contenders) < nodesMax {
				c.contenders = append(c.contenders, id)
			}
		}
		return 0
	}
	if c.sole != ids[0] || now.Sub(c.soleUntil) > silentAfter {
		c.sole = ids[0]
		c.soleSince = now
	}
	c.soleUntil = now
	return now.Sub(c.soleSince)
}

// checkRivals reports whether a proxy that starts may take a generation. A rival gets the time for an election.
// partial says that some of the addresses may not be known yet.
func (d *Directory) checkRivals(now time.Time, id string, partial bool) (clear bool, trouble string) {
	c := &d.cluster
	led := d.ledGenerations(now, id)
	alone := c.noteLeaders(now, led)
	if len(led) > 1 || d.cfg.Shard == nil && d.anyShardServesTwice(now, id) {
		c.sole = ""
		c.contestedOrigin = originOf(id)
		return false, troubleTwoClusters
	}
	// A generation that has had a leader, or has just called this one, may only be stalled.
	called := (partial || d.anyUnheard()) && d.anySays(now, id, func(h link.Hello) bool { return h.Led && h.Rival != "" })
	if called || id != "" && c.contestedOrigin != "" {
		return alone > rivalAfter, ""
	}
	answers := slices.ContainsFunc(d.nodes, func(n *Node) bool {
		return n.identity.current(now) && areRivals(id, n.identity.Cluster)
	})
	return !answers || now.Sub(c.firstContact) > recoveryAfter, ""
}

// anyShardServesTwice reports whether two generations serve for any shard of the same cluster as id. A shard ends its
// fence only with all others, so those have two generations as well, even if only one answers.
func (d *Directory) anyShardServesTwice(now time.Time, id string) bool {
	return slices.ContainsFunc(d.nodes, func(n *Node) bool {
		related := d.anySays(now, id, func(h link.Hello) bool { return h.FirstShard == n.identity.family() })
		return related && len(d.servingGenerations(now, n.identity.Cluster)) > 1
	})
}

func (d *Directory) servingGenerations(now time.Time, id string) []string {
	return slices.DeleteFunc(d.ledGenerations(now, id), func(id string) bool { return !d.anySays(now, id, serves) })
}

// anyUnheard reports whether an address has never answered.
func (d *Directory) anyUnheard() bool {
	return slices.ContainsFunc(d.nodes, func(n *Node) bool { return n.identity.told.IsZero() })
}

// isContender reports whether a node belongs to one of the generations between which the proxy cannot choose. Their
// members are listed all the same, or the loss of one address would pass for the end of its generation.
func (d *Directory) isContender(id identity) bool {
	return d.cluster.id == "" && id.Cluster != "" && originOf(id.Cluster) == d.cluster.contestedOrigin
}

// nextContender returns the node of theirs that was asked for its members longest ago, or nil.
func (d *Directory) nextContender(now time.Time) (next *Node) {
	for _, n := range d.nodes {
		if d.isContender(n.identity) && n.identity.current(now) && (next == nil || n.asked.Before(next.asked)) {
			next = n
		}
	}
	if next != nil {
		next.asked = now
	}
	return next
}

// chooseForShard begins with the generation of a further shard that the shard of the seeds follows.
func (d *Directory) chooseForShard(now time.Time) (trouble string) {
	shard := d.cfg.Shard
	followed, told := shard.Followed()
	complete := told && !slices.ContainsFunc(d.sources, func(s *source) bool { return !s.tried }) &&
		!slices.ContainsFunc(d.nodes, func(n *Node) bool { return n.probed == 0 })
	if d.cluster.firstContact.IsZero() || !complete && now.Sub(d.cluster.firstContact) < ballotTime {
		return ""
	}
	if !told && shard.Disputed != nil && shard.Disputed() { // Whichever answers here may be of the wrong site.
		return ""
	}
	id := cmp.Or(followed, d.bestGeneration(now, shard.ID).Cluster, shard.ID)
	if followed == "" || !shard.Named {
		if clear, trouble := d.checkRivals(now, id, !told); !clear {
			return trouble
		}
	}
	d.follow(now, id)
	return ""
}

// anySays reports whether a node of a cluster has just said something for which holds is true.
func (d *Directory) anySays(now time.Time, id string, holds func(link.Hello) bool) bool {
	return slices.ContainsFunc(d.nodes, func(n *Node) bool {
		return n.identity.Cluster == id && n.identity.current(now) && holds(n.identity.Hello)
	})
}

// serves leaves out a fenced shard. The other shards have not accepted its generation, or have replaced it.
func serves(h link.Hello) bool { return h.Led && !h.Fenced }

// Disputed reports whether another generation serves than the one that is followed. It does not block.
func (d *Directory) Disputed() bool { return d.disputed.Load() }

// followRecovery changes to another generation that serves, if the present one does not. It never goes back.
func (d *Directory) followRecovery(now time.Time) (trouble string) {
	c := &d.cluster
	if d.anySays(now, c.id, func(link.Hello) bool { return true }) {
		c.seen = now
		c.met = true
	}
	serving := d.servingGenerations(now, c.id)
	d.disputed.Store(len(serving) > 0 && !slices.Equal(serving, []string{c.id}))
	eligible := slices.DeleteFunc(slices.Clone(serving), func(id string) bool { return cluster.Supersedes(c.id, id) })
	alone := c.noteLeaders(now, eligible)
	lost := now.Sub(c.led) > recoveryAfter
	switch {
	case slices.Contains(eligible, c.id):
		c.led = now
	case len(eligible) == 1:
		return d.chooseSuccessor(now, eligible[0], alone)
	case len(eligible) > 1 && lost:
		return troubleTwoClusters
	case len(serving) > 0 && now.Sub(c.seen) > rivalAfter:
		return troubleEarlier
	case lost && d.anySays(now, c.id, func(h link.Hello) bool { return h.Fenced }):
		return troubleFenced
	}
	return ""
}

// chooseSuccessor follows the generation that has served alone for so long, once the present one has had its time.
func (d *Directory) chooseSuccessor(now time.Time, id string, alone time.Duration) (trouble string) {
	c := &d.cluster
	later := cluster.Supersedes(id, c.id)
	over := now.Sub(c.seen) > rivalAfter
	if later {
		over = now.Sub(c.led) > recoveryAfter || now.Sub(c.seen) > ballotTime
	}
	// Only a later generation can tell whether the present one still runs.
	mayRun := !later || d.anySays(now, id, func(h link.Hello) bool { return h.Rival == c.id })
	switch {
	case !over, alone <= ballotTime:
	case alone <= rivalAfter && slices.Contains(c.contenders, id): // It may be a mistake, and the other only stalled.
	case alone <= rivalAfter && !c.met && d.anyUnheard():
	case !c.met && d.cfg.Cluster == c.id && mayRun:
		return troubleUnlisted
	default:
		d.follow(now, id)
	}
	return ""
}
