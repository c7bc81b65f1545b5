package members

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// A Directory follows one shard. This file has what it learns about the others.

// Shard names a shard that the proxy has learned of at another one.
type Shard struct {
	ID string
	// Followed returns the generation of it that the shard of the seeds follows, or "". told is false while that has no
	// View. It must not block.
	Followed func() (cluster string, told bool)
	// Disputed, unless it is nil, is the method of that shard's Directory.
	Disputed func() bool
	// Named is set if the operator has chosen the generation of that shard, and so of all that it follows.
	Named bool
}

func (d *Directory) shardID() string {
	if d.cfg.Shard != nil {
		return d.cfg.Shard.ID
	}
	return originOf(d.Status().Cluster)
}

// family returns the same name for all shards of a cluster, and for all their generations.
func (id *identity) family() string { return cmp.Or(id.FirstShard, originOf(id.Cluster)) }

// isSibling reports whether the node belongs to another shard of the proxy's cluster.
func (n *Node) isSibling() bool {
	c := &n.dir.cluster
	other := originOf(n.identity.Cluster) != originOf(c.id)
	return other && c.id != "" && !c.outvoted && n.identity.family() == c.family
}

// bestOfFamily prefers a shard that has a leader, then one that was never recovered, and then the lowest id. A shard
// that was never recovered can tell which generations of the others are the right ones.
func (d *Directory) bestOfFamily(now time.Time, family string) (best link.Hello) {
	recovered := func(h link.Hello) bool { return originOf(h.Cluster) != h.Cluster }
	for _, n := range d.nodes {
		if n.identity.family() != family {
			continue
		}
		hello := d.bestGeneration(now, originOf(n.identity.Cluster))
		better := hello.Cluster < best.Cluster
		if hello.Led != best.Led {
			better = hello.Led
		} else if recovered(hello) != recovered(best) {
			better = recovered(best)
		}
		if best.Cluster == "" || better {
			best = hello
		}
	}
	return best
}

// View returns what the shard says about all shards, or nil if no node tells. The result must not be changed.
func (d *Directory) View() *link.Table { return d.view.Load() }

// reviewView prefers the leader's view. A rehearsal counts if any node has it, because that node would otherwise refuse
// the commands that it gets.
func (d *Directory) reviewView(now time.Time, newest *Node) {
	var view *link.Table
	if n := cmp.Or(d.leader.Load(), newest); n != nil {
		view = n.view
	}
	for _, n := range d.nodes {
		if n.answers(now) && n.view != nil && (view == nil || (view.Version == 0 && n.view.Enforced && !n.view.Sharded)) {
			view = n.view
		}
	}
	if d.view.Swap(view) != view && d.cfg.Changed != nil {
		d.cfg.Changed()
	}
}

// ProbeSoon asks for a fresh View. While there is no leader, the probes are frequent anyway.
func (d *Directory) ProbeSoon() {
	if leader := d.leader.Load(); leader != nil {
		signal(leader.probeSoon)
	}
}

// ClosesIdle reports whether any node closes idle clients.
func (d *Directory) ClosesIdle() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.ContainsFunc(d.nodes, func(n *Node) bool { return n.info.IdleTimeout > 0 })
}

// SeedsByShard returns the seeds at which each shard of the cluster has last answered.
func (d *Directory) SeedsByShard() map[string][]string {
	d.mu.Lock()
	defer d.mu.Unlock()
	seeds := make(map[string][]string)
	for _, s := range d.sources {
		for _, n := range s.nodes {
			if id := originOf(n.identity.Cluster); s.member == "" && id != "" && (!n.foreign || n.isSibling()) {
				seeds[id] = append(seeds[id], s.addr)
			}
		}
	}
	return seeds
}

// AddSeeds adds those that are new.
func (d *Directory) AddSeeds(addrs []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, addr := range addrs {
		if d.ctx.Err() == nil && !slices.ContainsFunc(d.sources, func(s *source) bool { return s.member == "" && s.addr == addr }) {
			d.addSource(addr, "")
		}
	}
}

// LearnMembers asks a node of another shard for the members of this one.
func (d *Directory) LearnMembers(from *Directory) error {
	from.mu.Lock()
	informant := from.informant(time.Now())
	from.mu.Unlock()
	if informant == nil {
		return errors.New("no node answers")
	}
	if err := d.listMembers(informant, d.shardID()); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.sources) == 0 {
		return errors.New("they need a standalone-port, or with --tls a tls-standalone-port")
	}
	return nil
}

// updateView fetches the node's view of the shards if it has changed.
func (s *sideConn) updateView(version uint64) {
	if s.view != nil && s.view.Version == version {
		return
	}
	s.view = nil
	if view := new(link.Table); s.decode(view, "SHARDS") == nil { // A node that is loading has none.
		s.view = view
	}
}

// announce tells the node that the proxy routes, and which shards it would find after a restart. The commands that
// change the shards warn by that. It reports whether it has told anything new.
func (s *sideConn) announce() bool {
	cfg := &s.node.dir.cfg
	command := []string{"REDOUBT", "LINK", "ROUTES", "sharded"}
	if cfg.Splits {
		command = append(command, "SPLITS")
	}
	if cfg.SlowPipelines != nil && cfg.SlowPipelines.Load() {
		command = append(command, "SLOW")
	}
	if cfg.SeedShards != nil {
		if ids := cfg.SeedShards.Load(); ids != nil && len(*ids) > 0 {
			command = slices.Concat(command, []string{"SEEDS"}, *ids)
		}
	}
	if s.conn == nil || slices.Equal(command, s.announced) {
		return false
	}
	s.announced = command
	_, err := s.do(command...)
	return err == nil
}
