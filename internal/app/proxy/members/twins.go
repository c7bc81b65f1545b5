package members

import (
	"cmp"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// Twins are two processes of one member, which run on copies of its data directory, as after a machine was cloned. They
// name the same cluster, and their terms say nothing about which is right. If each has a leader on its side, the proxy
// stays with the side that it has used. If it has used neither, it serves neither (docs/adr/0067).
//
// A leader that has restarted at another address looks the same at first: the last answer from the old address and the
// first from the new one name two processes. So a new leader is held back until the old address has been asked again.
// If the old process still answers, the two are twins. Otherwise its answer goes out of date, and the new one is used.

const (
	troubleTwins = "TWO CLUSTERS: two processes of one node run on copies of its data directory, and neither is served; " +
		"stop the wrong one, or restart the proxy with --nodes that name only the right one"
	troubleOnlyTwin = "TWO CLUSTERS: only a copy of the node that this proxy has used has a leader, and it lacks the " +
		"writes since the copy; start that node again, or restart the proxy if the copy is the one to keep"
)

// stint is an unbroken run of answers in which a process at one address has had the same place in its cluster.
type stint struct {
	place
	// The process had that place at some moment up to first, and at some moment from last on.
	first, last time.Time
}

type place struct {
	cluster, id string
	process     string
	// leader is empty if the node has none. Without a login, the proxy learns only whether the node itself leads.
	leader string
	term   uint64
}

func (p place) leads() bool { return p.id != "" && p.leader == p.id }

func (p place) follows(leader place) bool { return p.leader == leader.id && p.term == leader.term }

func (p place) isProcessOf(other place) bool { return p.process != "" && p.process == other.process }

func (s stint) overlaps(other stint) bool {
	return s.first.Before(other.last) && other.first.Before(s.last)
}

// suspicion says whether an address is known to have a twin's side. It outlasts a restart of the process there.
type suspicion int

const (
	cleared   suspicion = iota
	contested           // the proxy has used neither side
	shunned             // the proxy has used the other side
)

// twinWatch is what a Directory remembers beyond the stints.
type twinWatch struct {
	// used is the leader that clients were last sent to, and usedAt its address. That is nil until there has been one.
	used   place
	usedAt *Node
	// rivalled is when two processes were last seen to lead.
	rivalled time.Time
}

// recordStint takes the result of a probe that began at that time, after record.
func (n *Node) recordStint(id identity, began time.Time) {
	if !n.up {
		return
	}
	p := place{cluster: id.Cluster, id: n.info.ID, process: id.Process, leader: n.info.Leader}
	p.term = n.info.Term
	if p.id == "" {
		p.id = id.Node
		if id.Leads {
			p.leader = id.Node
		}
	}
	if p.cluster != n.stint.cluster || p.id != "" && p.id != n.stint.id {
		n.suspicion = cleared
	}
	p.id = cmp.Or(p.id, n.stint.id) // A node that does not tell its id may still be the same.
	if p != n.stint.place || began.Sub(n.stint.last) > silentAfter {
		n.stint = stint{place: p, first: time.Now()}
	}
	n.stint.last = began
}

// reviewTwins decides which nodes are withheld from clients, and returns why none can be used, or "".
func (d *Directory) reviewTwins(now time.Time) (trouble string) {
	live := slices.DeleteFunc(slices.Clone(d.nodes), func(n *Node) bool { return !n.responds(now) })
	leaders := slices.DeleteFunc(slices.Clone(live), func(n *Node) bool { return !n.stint.leads() })
	used := d.twins.findUsed(leaders)
	for _, n := range d.nodes {
		n.withheld = false
	}
	for _, n := range leaders {
		if used != nil && (n == used || n.stint.isProcessOf(used.stint.place)) {
			n.suspicion = cleared
			continue
		}
		n.withheld = d.twins.usedAt == nil && d.awaitsSeeds(now)
		d.judgeLeader(n, used, leaders, live)
	}
	d.endContest(now, leaders)
	for _, n := range live {
		followsTwin := slices.ContainsFunc(leaders, func(l *Node) bool {
			return l.suspicion != cleared && n.stint.follows(l.stint.place) && !n.stint.leads()
		})
		if used != nil && !followsTwin && !n.stint.leads() && n.stint.follows(used.stint.place) {
			n.suspicion = cleared
		}
		n.withheld = n.withheld || followsTwin || n.suspicion != cleared
	}
	return d.twins.choose(leaders, used)
}

// findUsed returns the leader that was last used, or its successor at the same address, or nil.
func (w *twinWatch) findUsed(leaders []*Node) (used *Node) {
	for _, n := range leaders {
		switch {
		case n.stint.isProcessOf(w.used):
			return n
		case n == w.usedAt && n.stint.id == w.used.id:
			used = n
		}
	}
	return used
}

// awaitsSeeds reports whether a seed may be about to show a second leader, at the proxy's start.
func (d *Directory) awaitsSeeds(now time.Time) bool {
	early := now.Sub(d.cluster.firstContact) < ballotTime
	return early && d.countVotes().missing > 0 || slices.ContainsFunc(d.nodes, func(n *Node) bool {
		return n.seed && !n.foreign && n.identity.current(now) && n.heard.IsZero()
	})
}

// judgeLeader compares a leader that is not in use with the others. It is a suspect if its member has another process
// on the side of one of them, which is most often that leader itself.
func (d *Directory) judgeLeader(n, used *Node, leaders, live []*Node) {
	for _, rival := range leaders {
		if rival == n || rival.suspicion == shunned || rival.stint.isProcessOf(n.stint.place) {
			continue
		}
		for _, twin := range live {
			if twin == n || twin.stint.id != n.stint.id || !twin.stint.follows(rival.stint.place) {
				continue
			}
			if twin.stint.isProcessOf(n.stint.place) {
				continue
			}
			n.withheld = true
			if n.stint.overlaps(twin.stint) && n.stint.overlaps(rival.stint) {
				n.suspect(twin, used != nil)
			}
		}
	}
}

func (n *Node) suspect(twin *Node, otherInUse bool) {
	if n.suspicion == cleared {
		n.dir.cfg.Log.Error("TWO CLUSTERS: a node runs twice, on copies of its data directory, and this leader is not used",
			"node", n.stint.id, "addr", n.addr, "other_addr", twin.addr)
	}
	n.suspicion = max(n.suspicion, contested)
	if otherInUse {
		n.suspicion = shunned
	}
}

// endContest takes a contested leader once it has been the only one for longer than a restart of the other would take.
func (d *Directory) endContest(now time.Time, leaders []*Node) {
	if len(leaders) == 0 {
		return
	}
	isOther := func(n *Node) bool { return n != leaders[0] && !n.stint.isProcessOf(leaders[0].stint.place) }
	if slices.ContainsFunc(leaders, isOther) {
		d.twins.rivalled = now
	}
	for _, n := range leaders {
		alone := min(now.Sub(d.twins.rivalled), n.stint.last.Sub(n.stint.first))
		if n.suspicion == contested && alone > rivalAfter {
			n.suspicion = cleared
			d.shunContested(n)
		}
	}
}

func (d *Directory) shunContested(winner *Node) {
	for _, n := range d.nodes {
		if n.suspicion == contested && !n.stint.isProcessOf(winner.stint.place) {
			n.suspicion = shunned
		}
	}
}

// choose records the leader that clients are sent to. If there are only suspects, it returns the trouble.
func (w *twinWatch) choose(leaders []*Node, used *Node) (trouble string) {
	for _, n := range leaders {
		switch {
		case n.suspicion == contested:
			trouble = troubleTwins
		case n.suspicion == shunned && trouble == "":
			trouble = troubleOnlyTwin
		case !n.withheld && (used == nil || n.stint.term > used.stint.term):
			used = n
		}
	}
	if used == nil {
		return trouble
	}
	w.used, w.usedAt = used.stint.place, used
	return ""
}

// isTwin reports whether a new connection has reached a leader that is another process of the one in use, as it may
// behind a load balancer.
func (w *twinWatch) isTwin(now time.Time, hello *link.Hello) bool {
	running := w.usedAt != nil && w.usedAt.responds(now) && w.used.process != ""
	return running && hello.Leads && hello.Node == w.used.id && hello.Process != w.used.process
}
