package members

import (
	"cmp"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// The proxy belongs to one cluster for life (docs/adr/0067). generation.go says which of its generations is followed.

const (
	// ballotTime is how long the first contact waits for the addresses that have not answered.
	ballotTime = time.Second
	// minorityWait replaces it while only a minority of the addresses names a cluster. The others may be starting too,
	// as after a power cut, or be lost for good.
	minorityWait = 5 * time.Second
)

// identity is what a node has last said about its cluster.
type identity struct {
	link.Hello
	// unfit says why the server is never used, as it does for a Redis or an old release. The Hello is then zero.
	unfit string
	told  time.Time // is zero if the node has never said anything
}

const (
	unfitOther = "a server that is not Redoubt 1.2.0 or later answers, and is not used"
	unfitOlder = "a node is not used, because " + release.AdviceOlder
)

// identityOf tells a release before 1.2.0 by the lack of a process.
func identityOf(hello link.Hello) identity {
	if hello.Process == "" {
		return identity{unfit: unfitOlder}
	}
	return identity{Hello: hello}
}

func (id *identity) current(now time.Time) bool { return now.Sub(id.told) < silentAfter }

// allegiance is the cluster that a Directory follows.
type allegiance struct {
	// id is that of the generation. It is empty before the choice.
	id string
	// met is set once a node of that generation has answered. Until then, only the operator has named it.
	met bool
	// family is what its nodes have in common with those of the other shards.
	family string
	// provisional is set while only a minority of the seeds has named the cluster. If most of them then name another,
	// outvoted is set for good. Changing over would hide that writes have gone to the wrong cluster.
	provisional, outvoted bool
	// These are when any node first spoke, when the generation last had a leader, and when it last had a node.
	firstContact, led, seen time.Time
	// sole is the only generation that has had a leader in each review from soleSince to soleUntil.
	sole                 string
	soleSince, soleUntil time.Time
	// contenders are the generations that were seen with a leader beside another. Those between which a proxy that starts
	// cannot choose have contestedOrigin.
	contenders      []string
	contestedOrigin string
	// trouble says why no cluster can be used, or is empty.
	trouble string
}

func (a *allegiance) chosen() bool { return a.id != "" }

const (
	troubleTie      = "the addresses of --nodes name several clusters equally often; correct them, or choose one with --cluster"
	troubleReplaced = "only nodes of another cluster answer; if that is meant to replace the proxy's cluster, " +
		"restart the proxy, and change --cluster if it has that flag"
	troubleOutvoted = "most addresses of --nodes name another cluster than the one that answered at the start, which has " +
		"got this proxy's writes so far; stop the proxy, correct --nodes or give --cluster, and start it again"
)

// originOf returns the part of a cluster's id that recoveries keep.
func originOf(clusterID string) string { return slots.ShardID(clusterID) }

// reviewCluster decides which cluster is followed, and which nodes are therefore foreign.
func (d *Directory) reviewCluster(now time.Time) {
	trouble := ""
	if d.cluster.provisional {
		d.reviewChoice()
	}
	switch {
	case d.cluster.outvoted:
		trouble = troubleOutvoted
	case d.cluster.id != "":
		trouble = d.followRecovery(now)
	case d.cfg.Shard != nil:
		trouble = d.chooseForShard(now)
	default:
		trouble = d.chooseCluster(now)
	}
	for _, n := range d.nodes {
		if n.isRelated(now) && n.identity.FirstShard != "" {
			d.cluster.family = n.identity.FirstShard
		}
	}
	strangers, own := 0, 0
	for _, n := range d.nodes {
		foreign := !n.identity.told.IsZero() && !d.owns(n.identity)
		if n.foreign && !foreign {
			n.adopt()
		}
		n.foreign = foreign
		if n.isStranger(now) {
			strangers++
			n.warnOfStranger()
		}
		if n.isRelated(now) || (n.identity.current(now) && (!foreign || n.isSibling())) {
			own++
		}
	}
	if strangers > 0 && own == 0 && now.Sub(d.cluster.firstContact) > ballotTime {
		trouble = cmp.Or(trouble, troubleReplaced)
	}
	trouble = cmp.Or(trouble, d.reviewTwins(now))
	if trouble != "" && trouble != d.cluster.trouble {
		d.cfg.Log.Error(trouble, "cluster", d.cluster.id, "with_leaders", d.ledClusters(now))
	}
	d.cluster.trouble = trouble
}

// adopt is called when a foreign node has become one of the proxy's own. A contender has answered probes meanwhile, and
// so gets clients before the next one.
func (n *Node) adopt() {
	signal(n.probeSoon)
	if n.up {
		n.noteLinks()
	}
}

func (d *Directory) owns(id identity) bool {
	if d.cluster.outvoted {
		return false
	}
	return id.Cluster != "" && id.Cluster == d.cluster.id
}

// chooseCluster takes the cluster that most addresses name, once all have answered or are overdue.
func (d *Directory) chooseCluster(now time.Time) (trouble string) {
	b := d.countVotes()
	winner, most, second := b.lead()
	waited := now.Sub(d.cluster.firstContact)
	switch {
	case most == 0, b.missing > 0 && waited < ballotTime: // Any of them may be a second generation.
		return ""
	case most == second:
		return troubleTie
	}
	best := d.bestOfFamily(now, winner).Cluster
	provisional := b.isMinority(winner)
	if clear, trouble := d.checkRivals(now, best, false); !clear || provisional && waited < minorityWait {
		return trouble
	}
	d.follow(now, best)
	if provisional {
		d.cluster.provisional = true
		d.cfg.Log.Warn("only a minority of the addresses of --nodes names this cluster; to be certain, give --cluster",
			"cluster", d.cluster.id, "named_by", most, "addresses", b.voters)
	}
	return ""
}

// reviewChoice confirms or overturns a provisional choice, once most seeds name one cluster.
func (d *Directory) reviewChoice() {
	b := d.countVotes()
	winner, most, _ := b.lead()
	if 2*most <= b.voters {
		return
	}
	d.cluster.provisional = false
	d.cluster.outvoted = winner != d.cluster.family
}

// ballot is what the seeds have said.
type ballot struct {
	votes map[string]int // by the origin of the first shard
	// voters counts the seeds that name a cluster or may yet do so, and missing those whose first probe is under way.
	voters, missing int
}

// lead returns the origin with the most votes, their number, and that of the runner-up.
func (b ballot) lead() (winner string, most, second int) {
	for origin, count := range b.votes {
		second = max(second, min(most, count))
		if count > most {
			winner = origin
			most = count
		}
	}
	return winner, most, second
}

// isMinority is false for exactly half, because a name often has an IPv6 address at which its node does not listen.
func (b ballot) isMinority(origin string) bool { return 2*b.votes[origin] < b.voters }

// countVotes counts the seeds by their origin.
func (d *Directory) countVotes() ballot {
	b := ballot{votes: make(map[string]int)}
	for _, n := range d.nodes {
		if !n.seed || n.identity.unfit != "" {
			continue
		}
		b.voters++
		if n.identity.Cluster != "" {
			b.votes[n.identity.family()]++
		} else if n.probed == 0 {
			b.missing++
		}
	}
	for _, s := range d.sources {
		if s.member == "" && len(s.nodes) == 0 { // The name of a container that is down has no address.
			b.voters++
		}
		if !s.tried {
			b.missing = nodesMax
		}
	}
	return b
}

func (d *Directory) follow(now time.Time, id string) {
	if former := d.cluster.id; former != "" {
		d.cfg.Log.Warn("following another generation of the cluster, because no leader of this one answers", "from", former, "to", id)
	} else {
		d.cfg.Log.Info("following the cluster", "cluster", id)
	}
	d.cluster.id = id
	d.cluster.family = cmp.Or(d.cluster.family, originOf(id))
	d.cluster.led = now
	d.cluster.seen = now
	signal(d.discoverSoon)
}

// isStranger reports whether a node of another cluster answers. One that belongs to none yet is only foreign.
func (n *Node) isStranger(now time.Time) bool {
	if n.isSibling() || (n.dir.cluster.outvoted && n.isRelated(now)) {
		return false
	}
	return n.foreign && n.dir.cluster.chosen() && n.identity.current(now) && n.identity.Cluster != ""
}

// isRelated reports whether a node of any generation of the proxy's cluster answers.
func (n *Node) isRelated(now time.Time) bool {
	return n.identity.current(now) && n.identity.Cluster != "" && originOf(n.identity.Cluster) == originOf(n.dir.cluster.id)
}

func (n *Node) warnOfStranger() {
	n.warn("a node of another cluster answers, and is not used", "its_cluster", n.identity.Cluster, "cluster", n.dir.cluster.id)
}

// identify records what the node says of itself. The caller must review.
func (n *Node) identify(id identity) {
	n.identity = id
	if n.dir.cluster.firstContact.IsZero() && id.Cluster != "" {
		n.dir.cluster.firstContact = id.told
	}
}

// mayLogIn reports whether a node that has greeted so may get the proxy's own password.
func (n *Node) mayLogIn(id identity) bool {
	d := n.dir
	d.review(func() { n.identify(id) })
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.owns(id) || d.isContender(id)
}

// Admits reports whether a new connection has reached the proxy's cluster. hello is nil if the server has given none.
// The address may have changed hands since it was probed.
func (n *Node) Admits(hello *link.Hello) bool {
	n.dir.mu.Lock()
	defer n.dir.mu.Unlock()
	admitted := hello != nil && n.dir.owns(identityOf(*hello)) && n.suspicion == cleared && !n.dir.twins.isTwin(time.Now(), hello)
	if !admitted {
		signal(n.probeSoon)
	}
	return admitted
}
