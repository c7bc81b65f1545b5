// Package atlas finds the shards of a cluster for "redoubt proxy", and keeps its route.Table up to date
// (docs/adr/0078). Each shard has a members.Directory, whose probes bring that shard's view of all.
package atlas

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/proxy/members"
	"github.com/redoubtdb/redoubt/internal/app/proxy/route"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const (
	// refreshPause is the least time between two rounds of probes that misrouted commands cause.
	refreshPause = 2 * time.Millisecond
	// searchPause is the time between two questions for the addresses of a shard at which nobody answers.
	searchPause = 500 * time.Millisecond
	// keepTime is how long a shard is watched after it has left the Table. A batch can be settled there for so long.
	keepTime = time.Minute
)

// Config configures an Atlas.
type Config struct {
	// Members is for the first Directory. The others differ in their cluster and seeds.
	Members members.Config
	// About is what the nodes are told of the proxy. The Atlas keeps its Nodes up to date.
	About link.About
	// Cluster gets the Tables.
	Cluster *route.Cluster
	// NewShard returns what stands for a Directory in the Tables. ctx ends when the shard is no longer watched.
	NewShard func(ctx context.Context, nodes *members.Directory) route.Shard
	// Changed is called after each new Table, and when a shard loses its leader. A login or PING can then go elsewhere.
	Changed func()
}

// Atlas knows the shards. Its methods are safe for concurrent use.
type Atlas struct {
	cfg              Config
	ctx              context.Context
	wg               sync.WaitGroup
	changed, refresh chan struct{}
	// seeds is the Directory of the addresses that the proxy was given. It stays even if its shard is removed.
	seeds *members.Directory
	// watched is replaced for each change, and begins with the shard of seeds.
	watched atomic.Pointer[[]*shard]

	// Only Run uses the rest, and the fields of the shards.
	layout layout
	home   *shard
	views  []*link.Table // has the last of each shard, the oldest first
}

type shard struct {
	id     string // is empty until the seeds have named their cluster
	nodes  *members.Directory
	routed route.Shard
	stop   context.CancelFunc
	// listed is when it was last in the Table.
	listed time.Time
	health
}

// New begins to look for the nodes, and sets the Cluster's first Table. The caller must call Run.
func New(ctx context.Context, cfg Config) *Atlas {
	a := &Atlas{cfg: cfg, ctx: ctx, changed: make(chan struct{}, 1), refresh: make(chan struct{}, 1)}
	a.cfg.Members.Changed = func() { signal(a.changed) }
	a.cfg.Members.SeedShards = new(atomic.Pointer[[]string])
	a.cfg.Members.About = new(atomic.Pointer[string])
	a.describe(link.Reach{})
	cfg.Cluster.Refresh = func() { signal(a.refresh) }
	a.watched.Store(new([]*shard))
	first := a.watch(a.cfg.Members)
	a.seeds = first.nodes
	cfg.Cluster.Table.Store(route.PlainTable(first.routed))
	return a
}

// Run returns when the context has ended, and all Directories are closed.
func (a *Atlas) Run() {
	defer a.wg.Wait()
	a.wg.Go(func() {
		for tick.Wait(a.ctx, tick.Idle) {
			signal(a.changed)
		}
	})
	for {
		select {
		case <-a.changed:
			a.review(time.Now())
		case <-a.refresh:
			for _, s := range a.shards() {
				s.nodes.ProbeSoon()
			}
			tick.Sleep(a.ctx, refreshPause)
		case <-a.ctx.Done():
			return
		}
	}
}

// Seeds returns the Directory of the addresses that the proxy was given.
func (a *Atlas) Seeds() *members.Directory { return a.seeds }

// Sharing is that of members.Directory, for all shards.
func (a *Atlas) Sharing() map[*members.Node]bool {
	nodes := make(map[*members.Node]bool)
	for _, s := range a.shards() {
		maps.Copy(nodes, s.nodes.Sharing())
	}
	return nodes
}

func (a *Atlas) shards() []*shard { return *a.watched.Load() }

func (a *Atlas) watch(cfg members.Config) *shard {
	ctx, stop := context.WithCancel(a.ctx)
	now := time.Now()
	s := &shard{id: slots.ShardID(cfg.Cluster), nodes: members.Start(cfg), stop: stop, listed: now}
	if cfg.Shard != nil {
		s.id = cfg.Shard.ID
	}
	s.lastLed = now
	s.routed = a.cfg.NewShard(ctx, s.nodes)
	a.watched.Store(new(append(slices.Clip(a.shards()), s)))
	a.wg.Go(func() {
		defer s.nodes.Close()
		for turn, warned := 0, false; ctx.Err() == nil; turn++ {
			err := a.search(s, turn)
			if err != nil && !warned && ctx.Err() == nil {
				cfg.Log.Warn("the other shards cannot tell where the nodes of this shard are", "err", err)
			}
			warned = err != nil
			tick.Wait(ctx, searchPause)
		}
	})
	return s
}

// shardNamed begins to watch the shard if it is new.
func (a *Atlas) shardNamed(id string) *shard {
	if i := slices.IndexFunc(a.shards(), func(s *shard) bool { return s.id == id }); i >= 0 {
		return a.shards()[i]
	}
	cfg := a.cfg.Members
	cfg.Shard = &members.Shard{ID: id, Named: cfg.Cluster != "", Followed: func() (string, bool) { return a.followed(id) }}
	cfg.Shard.Disputed = a.seeds.Disputed
	cfg.Cluster = ""
	cfg.Seeds = nil
	cfg.Remembered = nil
	cfg.Log = cfg.Log.With("shard", id)
	return a.watch(cfg)
}

// followed returns the generation of a shard that the shard of the seeds follows.
func (a *Atlas) followed(id string) (cluster string, told bool) {
	view := a.seeds.View()
	if view == nil {
		return "", false
	}
	if i := slices.IndexFunc(view.Shards, func(s link.Shard) bool { return s.ID == id }); i >= 0 && !view.Removed {
		cluster = view.Shards[i].Cluster
	}
	return cluster, true
}

// search asks another shard for the addresses of one at which nobody answers, or only a generation that is fenced.
func (a *Atlas) search(s *shard, turn int) error {
	wanted := turn == 0 || a.cfg.Cluster.Table.Load().Has(s.routed) // The first turn comes before its Table.
	others := slices.DeleteFunc(slices.Clone(a.shards()), func(o *shard) bool { return o == s || o.nodes.View() == nil })
	if status := s.nodes.Status(); !wanted || len(others) == 0 || status.Answering > 0 && !status.Fenced {
		return nil
	}
	return s.nodes.LearnMembers(others[turn%len(others)].nodes)
}

func (a *Atlas) review(now time.Time) {
	first := a.shards()[0]
	if first.id == "" {
		first.id = slots.ShardID(a.seeds.Status().Cluster)
	}
	if first.id == "" {
		return
	}
	a.followSeeds()
	a.describe(a.seeds.Reach())
	a.reviewHealth(now)
	if a.collectViews() {
		a.layout = a.layout.next(a.views)
	} else if len(a.shards()) == 1 {
		return
	}
	for _, s := range a.shards() {
		if a.layout.gone[s.id] {
			a.cfg.Cluster.Shared.Cancellations.Remove(s.routed.Relay())
		}
	}
	if len(a.layout.slots) > 0 {
		a.publish(a.newTable(now))
		a.forgetUnlisted(now)
	}
}

func (a *Atlas) reviewHealth(now time.Time) {
	lost := false
	for _, s := range a.shards() {
		led := s.nodes.Led()
		lost = lost || (s.led && !led)
		s.led = led
		s.health.review(now)
	}
	if lost && len(a.layout.slots) > 1 {
		a.cfg.Changed()
	}
}

// followSeeds watches the other shards that the proxy's addresses lead to. The first may be down, or removed.
func (a *Atlas) followSeeds() {
	seeds := a.seeds.SeedsByShard()
	a.cfg.Members.SeedShards.Store(new(slices.Sorted(maps.Keys(seeds))))
	for id, addrs := range seeds {
		if !a.layout.gone[id] {
			a.shardNamed(id).nodes.AddSeeds(addrs)
		}
	}
}

// describe sets what the Directories tell the nodes about the proxy.
func (a *Atlas) describe(reach link.Reach) {
	about := a.cfg.About
	about.Nodes = reach
	text, _ := json.Marshal(about) // It has only strings and booleans.
	a.cfg.Members.About.Store(new(string(text)))
}

// collectViews reports whether any view is new.
func (a *Atlas) collectViews() (changed bool) {
	for _, s := range a.shards() {
		if view := s.nodes.View(); view != nil && view.Self == s.id && !slices.Contains(a.views, view) {
			a.forgetView(s.id)
			a.views = append(a.views, view)
			changed = true
		}
	}
	return changed
}

func (a *Atlas) forgetView(id string) {
	a.views = slices.DeleteFunc(a.views, func(v *link.Table) bool { return v.Self == id })
}

func (a *Atlas) newTable(now time.Time) *route.Table {
	var listed []*shard
	var owners []*route.Owner
	for _, id := range slices.Sorted(maps.Keys(a.layout.slots)) {
		s := a.shardNamed(id)
		s.listed = now
		listed = append(listed, s)
		owners = append(owners, &route.Owner{ID: id, Shard: s.routed, Slots: a.layout.slots[id]})
	}
	if !a.layout.routed {
		a.home = listed[0]
		return route.PlainTable(a.home.routed)
	}
	a.home = chooseHome(now, listed, a.home, a.seeds.Status().FirstShard)
	return route.NewTable(a.home.routed, owners)
}

func (a *Atlas) publish(table *route.Table) {
	before := a.cfg.Cluster.Table.Load()
	if table.Equal(before) {
		return
	}
	a.cfg.Cluster.Table.Store(table)
	if table.Routed != before.Routed || len(table.Owners) != len(before.Owners) {
		a.cfg.Members.Log.Info("the shards have changed", "shards", len(table.Owners), "slots_enforced", table.Routed)
	}
	a.cfg.Changed()
}

func (a *Atlas) forgetUnlisted(now time.Time) {
	a.watched.Store(new(slices.DeleteFunc(slices.Clone(a.shards()), func(s *shard) bool {
		if s.nodes == a.seeds || now.Sub(s.listed) < keepTime {
			return false
		}
		s.stop()
		a.cfg.Cluster.Shared.Cancellations.Remove(s.routed.Relay())
		a.forgetView(s.id)
		return true
	})))
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
