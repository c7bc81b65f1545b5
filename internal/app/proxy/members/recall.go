package members

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// The seeds go out of date when machines are replaced, so a proxy that starts also has the members that its last
// process knew (docs/adr/0092). Their addresses may belong to anybody by now. So they stay outside the Directory, where
// they have no vote and get no login, until they have shown the remembered cluster and the seeds have led to no leader.

// Roster is what a proxy remembers of one shard.
type Roster struct {
	// Cluster is the id of the generation that was followed. FirstShard is that of Status.
	Cluster    string `json:"cluster"`
	FirstShard string `json:"first_shard"`
	// Members has the standalone port of each member as host:port, by the member's id.
	Members map[string]string `json:"members"`
}

// Roster returns what is worth remembering now.
func (d *Directory) Roster() Roster {
	d.mu.Lock()
	defer d.mu.Unlock()
	r := Roster{Cluster: d.cluster.id, FirstShard: d.cluster.family, Members: make(map[string]string)}
	for _, s := range d.sources {
		if s.member != "" {
			r.Members[s.member] = s.addr
		}
	}
	return r
}

// recollection is one remembered member.
type recollection struct {
	dir      *Directory
	roster   Roster
	id, addr string
	// warned is shared by all members, so that the log has the warning once.
	warned *sync.Once
}

func (d *Directory) recall(rosters []Roster) {
	warned := new(sync.Once)
	for _, roster := range rosters {
		for id, addr := range roster.Members {
			d.wg.Go(recollection{dir: d, roster: roster, id: id, addr: addr, warned: warned}.run)
		}
	}
}

// run offers the member to the Directory until that has a leader, by whichever way.
func (r recollection) run() {
	d := r.dir
	began := time.Now()
	for !d.Led() {
		if r.isWanted(began) {
			if hello, ours := r.greet(); ours {
				d.review(func() { r.admit(began, hello) })
			}
		}
		if !tick.Sleep(d.ctx, Jitter(probePauseMax)) {
			return
		}
	}
	r.warnIfLeftBehind()
}

// greet reports whether the address shows the remembered cluster, or a recovery of it. It sends no password.
func (r recollection) greet() (hello link.Hello, ours bool) {
	visitor := &Node{dir: r.dir, dial: r.dir.cfg.Dial}
	hello, err := visitor.askHello(r.dir.ctx, r.addr)
	shown := hello.Cluster == r.roster.Cluster || cluster.Supersedes(hello.Cluster, r.roster.Cluster)
	return hello, err == nil && hello.Cluster != "" && shown
}

func (r recollection) isWanted(began time.Time) bool {
	r.dir.mu.Lock()
	defer r.dir.mu.Unlock()
	return r.isWantedLocked(began)
}

// isWantedLocked leaves the choice to the seeds and to Config.Cluster. Seeds that are silent get as much time as they
// would beside a minority.
func (r recollection) isWantedLocked(began time.Time) bool {
	d := r.dir
	known := slices.ContainsFunc(d.sources, func(s *source) bool { return s.member == r.id })
	if known || slices.ContainsFunc(d.nodes, r.isContradictedBy) {
		return false
	}
	if !d.cluster.chosen() {
		return time.Since(began) > minorityWait && d.cluster.firstContact.IsZero()
	}
	related := originOf(d.cluster.id) == originOf(r.roster.Cluster) && !cluster.Supersedes(d.cluster.id, r.roster.Cluster)
	return related && time.Since(began) > ballotTime
}

// isContradictedBy reports whether a seed has shown another cluster, or a node whose cluster cannot be told.
func (r recollection) isContradictedBy(n *Node) bool {
	other := n.identity.Cluster != "" && n.identity.family() != r.roster.FirstShard
	return n.seed && (other || n.identity.unfit == unfitOlder || n.noStandalone != nil)
}

// admit makes the address that of a member. If nothing has chosen a cluster, the memory does. That choice is
// provisional, so the proxy stops serving if most seeds come up as another cluster.
func (r recollection) admit(began time.Time, hello link.Hello) {
	d := r.dir
	if !r.isWantedLocked(began) || !d.cluster.chosen() && !serves(hello) {
		return
	}
	if !d.cluster.chosen() {
		d.cluster.family = cmp.Or(hello.FirstShard, r.roster.FirstShard)
		d.follow(time.Now(), r.roster.Cluster)
		d.cluster.provisional = true
		d.cfg.Log.Warn("no address of --nodes leads to a cluster, so the proxy uses the members that it remembers; "+
			"give --nodes the addresses of the present members", "nodes", strings.Join(d.cfg.Seeds, ","), "found_at", r.addr)
	}
	d.addMember(r.id, r.addr)
}

// warnIfLeftBehind tells the operator that the applications' earlier writes are in another cluster than their next.
func (r recollection) warnIfLeftBehind() {
	taken := r.dir.Status()
	if taken.FirstShard == r.roster.FirstShard && !areRivals(taken.Cluster, r.roster.Cluster) {
		return
	}
	if hello, runs := r.greet(); runs && hello.Cluster != taken.Cluster {
		r.warned.Do(func() {
			r.dir.cfg.Log.Warn("the proxy has taken another cluster than before its restart, and the former one still runs; "+
				"if that is a mistake, stop the proxy, and correct --nodes or --cluster",
				"cluster", taken.Cluster, "former_cluster", hello.Cluster, "former_addr", r.addr)
		})
	}
}
