// Package members finds the nodes of a cluster for "redoubt proxy", and says which one to use. It asks every node for
// its view several times a second, on a connection of its own.
//
// A node is given up only if that helps. While the others still follow a silent leader, none of them could settle a
// write, and the silence may be a stall that passes. All methods are safe for concurrent use.
package members

import (
	"cmp"
	"context"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const (
	// The pause between two probes is probePauseMax while all nodes agree on a leader. When they cease to, it begins at
	// probePauseMin and grows, so that many proxies do not burden a cluster that stays without one.
	probePauseMin = 10 * time.Millisecond
	probePauseMax = 250 * time.Millisecond
	// silentAfter is the time without an answer from which a node gets no new connections.
	silentAfter = probePauseMax + 500*time.Millisecond
	// unreachableAfter is the silence from which another node is used, even if that one follows the silent one.
	unreachableAfter = 1750 * time.Millisecond
	// behindTimeMax is how long a node may take to learn of a leader that others know.
	behindTimeMax = 200 * time.Millisecond
	// leaderWait is how long new connections wait for a leader, before any node will do.
	leaderWait = 500 * time.Millisecond
	// electionWait replaces it while no node knows a leader. Subscribers would stay with whichever node they got.
	electionWait = 2 * time.Second
	// leaderFailuresMax is how often a connection tries the leader before it tries the others too.
	leaderFailuresMax = 3
)

// Config configures a Directory.
type Config struct {
	// Seeds are client ports or standalone ports, as host:port. A name may stand for several nodes.
	Seeds []string
	// Cluster is the id of the cluster to follow. If it is empty, the seeds decide.
	Cluster string
	// Remembered has the shards that the proxy's last process knew. See recall.go for when they are used.
	Remembered []Roster
	// Shard replaces Cluster in the Directory of any further shard, and is nil otherwise.
	Shard *Shard
	// LookUp, unless it is nil, replaces the name server.
	LookUp func(ctx context.Context, host string) ([]string, error)
	// Dial has the proxy's own login, which applications never get.
	Dial clusterclient.Options
	// SilenceMax is the silence after which a node is given up although there is no other.
	SilenceMax time.Duration
	// NoteLinks is called whenever a node tells the proxy that it has links. It must not block.
	NoteLinks func()
	// Changed, unless it is nil, is told of a new View. It must not block.
	Changed func()
	// The nodes are told whether the proxy splits commands, whether it has seen pipelines that shards slow down, and
	// which shards its seeds lead to. The pointers may be nil.
	Splits        bool
	SlowPipelines *atomic.Bool
	SeedShards    *atomic.Pointer[[]string]
	// About, unless it is nil, always has the proxy's present link.About as JSON.
	About *atomic.Pointer[string]
	// Idle, unless it is nil, always has the present list of loginuse.Idle as JSON.
	Idle *atomic.Pointer[string]
	Log  *slog.Logger
}

// Directory knows the nodes.
type Directory struct {
	cfg    Config
	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup
	// discoverSoon asks for the list of members.
	discoverSoon chan struct{}
	// leader is nil unless a node that answers leads in the newest term.
	leader   atomic.Pointer[Node]
	home     atomic.Pointer[Node] // see findHome
	near     atomic.Pointer[Node] // see findShortWay
	view     atomic.Pointer[link.Table]
	disputed atomic.Bool

	// mu guards what follows, and the Nodes.
	mu       sync.Mutex
	nodes    []*Node
	sources  []*source
	cluster  allegiance
	twins    twinWatch
	shortWay shortWayChoice
	// changed is closed and replaced after each review.
	changed chan struct{}
	// ledUntil is when there last was a leader, and agreedUntil when all nodes last followed it.
	ledUntil, agreedUntil time.Time
	agreed                bool
}

// Start begins to look for the nodes.
func Start(cfg Config) *Directory {
	now := time.Now()
	d := &Directory{
		cfg: cfg, discoverSoon: make(chan struct{}, 1), changed: make(chan struct{}), ledUntil: now, agreedUntil: now,
	}
	d.ctx, d.cancel = context.WithCancel(context.Background())
	d.wg.Go(d.discover)
	d.review(func() {
		if cfg.Cluster != "" {
			d.follow(now, cfg.Cluster)
		}
		for _, seed := range cfg.Seeds {
			d.addSource(seed, "")
		}
	})
	d.recall(cfg.Remembered)
	d.wg.Go(func() {
		for tick.Wait(d.ctx, tick.Busy) {
			d.review(func() {})
		}
	})
	return d
}

// Close stops all goroutines and waits for them.
func (d *Directory) Close() {
	d.mu.Lock() // AddSeeds starts no goroutine after this.
	d.cancel()
	d.mu.Unlock()
	d.wg.Wait()
}

// review makes a change under the lock, and draws the conclusions.
func (d *Directory) review(change func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	change()
	now := time.Now()
	d.reviewCluster(now)
	newest := d.newestView(now)
	agreed := d.findLeader(now, newest)
	for _, n := range d.nodes {
		n.compare(now, newest)
		if n.answers(now) && !n.behindSince.IsZero() {
			agreed = false
		}
		if d.unfit(n, now, newest) {
			n.abandon("leaving a node that is silent, cut off or foreign")
		}
	}
	d.findHome(now)
	d.findShortWay(now)
	d.reviewView(now, newest)
	if d.agreed && !agreed {
		for _, n := range d.nodes {
			signal(n.probeSoon)
		}
	}
	d.agreed = agreed
	if agreed {
		d.agreedUntil = now
	}
	close(d.changed)
	d.changed = make(chan struct{})
}

// newestView returns the node that knows the leader of the highest term, or nil.
func (d *Directory) newestView(now time.Time) (newest *Node) {
	for _, n := range d.nodes {
		if n.answers(now) && n.info.Leader != "" && (newest == nil || n.info.Term > newest.info.Term) {
			newest = n
		}
	}
	return newest
}

// findLeader updates the leader, and reports whether there is one.
func (d *Directory) findLeader(now time.Time, newest *Node) bool {
	var leader *Node
	for _, n := range d.nodes {
		if newest == nil || n.info.ID != newest.info.Leader {
			continue
		}
		leads := n.answers(now) && n.info.Leader == n.info.ID && n.info.Term == newest.info.Term && !n.info.Stopping
		// A seed may be a load balancer, so the address that a member announces is better.
		if leads && (leader == nil || n.member != "") {
			leader = n
		}
	}
	if newest != nil && leader == nil { // It may be a new member, or have a new address.
		signal(d.discoverSoon)
	}
	if former := d.leader.Swap(leader); leader != nil && former != leader {
		d.cfg.Log.Info("following the leader", "node", leader.info.ID, "addr", leader.addr, "term", leader.info.Term)
	}
	if leader != nil {
		d.ledUntil = now
	}
	return leader != nil
}

// unfit reports whether the connections to a node should be given up.
func (d *Directory) unfit(n *Node, now time.Time, newest *Node) bool {
	silence := now.Sub(n.heard)
	switch {
	case n.foreign, n.suspicion != cleared:
		return true
	case silence < silentAfter:
		return n.cutOff()
	case newest != nil && n.info.ID != "" && newest.info.Leader != n.info.ID:
		return true
	case silence >= unreachableAfter && len(d.candidates(now)) > 0:
		return true
	}
	return silence >= d.cfg.SilenceMax
}

// candidates returns the nodes that are most likely to serve, if the leader is not available.
func (d *Directory) candidates(now time.Time) []*Node {
	nodes := slices.DeleteFunc(slices.Clone(d.nodes), func(n *Node) bool { return !n.answers(now) || n.cutOff() })
	if len(nodes) == 0 {
		return nil
	}
	best := slices.MinFunc(nodes, func(a, b *Node) int { return cmp.Compare(a.rank(), b.rank()) }).rank()
	return slices.DeleteFunc(nodes, func(n *Node) bool { return n.rank() > best })
}

// Pick waits until there is a node for a new connection.
func (d *Directory) Pick(ctx context.Context, r relay.Route) (*Node, error) {
	return d.await(ctx, func(now time.Time) *Node { return d.choose(now, r) })
}

// await calls find under the lock after each review, until it returns a node.
func (d *Directory) await(ctx context.Context, find func(now time.Time) *Node) (*Node, error) {
	for {
		d.mu.Lock()
		n := find(time.Now())
		changed := d.changed
		d.mu.Unlock()
		if n != nil {
			return n, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func (d *Directory) choose(now time.Time, r relay.Route) *Node {
	if wanted := d.nodeAt(r.Place); wanted != nil && r.Failures <= leaderFailuresMax && r.Turn == 0 {
		return wanted
	}
	nodes := d.candidates(now)
	if len(nodes) == 0 {
		return nil
	}
	n := nodes[(r.Failures+r.Turn)%len(nodes)]
	wait := leaderWait
	if n.rank() == rankLeaderless {
		wait = min(electionWait, d.cfg.SilenceMax)
	}
	// After a crash, waiting for the election is faster than a detour, and saves every connection a second move.
	electing := d.leader.Load() == nil && n.info.ID != "" && now.Sub(d.ledUntil) < wait
	if electing {
		return nil
	}
	return n
}

// nodeAt returns the node that a place stands for, or nil.
func (d *Directory) nodeAt(p relay.Place) *Node {
	wanted := d.leader.Load()
	if p&relay.WithListeners != 0 {
		if home := d.home.Load(); home != wanted { // A follower's scripts get only the leader's counts of subscribers.
			return home
		}
	}
	if p&relay.OrNear != 0 && wanted != nil {
		return cmp.Or(d.near.Load(), wanted)
	}
	return wanted
}

// Misplaced reports whether a place is known to be at another node than n.
func (d *Directory) Misplaced(n *Node, p relay.Place) bool {
	wanted := d.nodeAt(p)
	return wanted != nil && wanted != n
}

// Led reports whether the leader answers. Without a login, the proxy takes any node's word that there is one.
func (d *Directory) Led() bool {
	if d.leader.Load() != nil {
		return true
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.ContainsFunc(d.nodes, func(n *Node) bool {
		return n.answers(time.Now()) && n.rank() == rankUntold && n.identity.Led
	})
}

// Status is a summary for monitoring.
type Status struct {
	Known, Answering int // addresses
	Led              bool
	// Ready is set if a node answers that has a leader and is not fenced, as far as it tells.
	Ready bool
	// Fenced is set if a node that answers says so.
	Fenced bool
	// LoggedIn is set if a node answers the proxy's own questions without asking for a login.
	LoggedIn bool
	// Cluster is the id of the cluster that is followed, if that is known. Trouble says why none can be used.
	Cluster, Trouble string
	// FirstShard names all shards of that cluster together.
	FirstShard string
	// Strangers has the cluster of each address at which another one answers.
	Strangers map[string]string
}

// Status returns the current summary.
func (d *Directory) Status() Status {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := time.Now()
	s := Status{Known: len(d.nodes), Led: d.leader.Load() != nil, Cluster: d.cluster.id}
	s.Trouble = cmp.Or(d.cluster.trouble, d.addressTrouble(now))
	s.FirstShard = d.cluster.family
	s.Strangers = make(map[string]string)
	for _, n := range d.nodes {
		if n.isStranger(now) || n.suspicion == shunned && n.responds(now) {
			s.Strangers[n.addr] = n.identity.Cluster
		}
		if n.isSibling() { // Its own Directory counts it.
			s.Known--
		}
		if n.answers(now) {
			s.Answering++
			s.Fenced = s.Fenced || n.identity.Fenced
			s.LoggedIn = s.LoggedIn || (!n.needsLogin && !n.refuses)
			s.Ready = s.Ready || n.rank() <= rankUntold && !n.identity.Fenced
		}
	}
	return s
}

func (d *Directory) probePause() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.agreed {
		return Jitter(probePauseMax)
	}
	return Jitter(min(max(time.Since(d.agreedUntil)/16, probePauseMin), probePauseMax))
}

// Jitter shortens a pause by up to half, so that many proxies do not act at the same moment.
func Jitter(pause time.Duration) time.Duration { return pause - rand.N(pause/2+1) }

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
