package proxy

import (
	"context"
	"maps"
	"sync"

	"github.com/redoubtdb/redoubt/internal/app/proxy/members"
	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/app/proxy/route"
)

// shard is the route.Shard of the proxy. Each has its own dials and cancellations, so that one which is down holds up
// no other.
type shard struct {
	*members.Directory
	relay     relay.Shard
	dials     dialQueue
	canceller *canceller
	// confirmers has a *readquorum.Confirmer for each *eventLoop whose clients have read.
	confirmers sync.Map
	// watched ends when the proxy has forgotten the shard, or stops.
	watched context.Context
}

var _ route.Shard = (*shard)(nil)

func (s *shard) Relay() *relay.Shard { return &s.relay }

func (p *Proxy) newShard(watched context.Context, nodes *members.Directory) route.Shard {
	s := &shard{Directory: nodes, watched: watched}
	s.relay.CancellationOrdered = make(chan struct{}, 1)
	s.relay.HasShortWay = nodes.HasShortWay
	s.canceller = newCanceller(p, s)
	p.wg.Go(func() {
		select {
		case <-p.started:
			s.canceller.run()
		case <-watched.Done():
		}
	})
	return s
}

// ready reports whether a node can serve, and writes pass.
func (s *shard) ready() bool { return s.Status().Ready && !s.canceller.overdue() }

// shards returns those that get commands. A cluster without shards counts as one.
func (p *Proxy) shards() (shards []*shard) {
	for _, o := range p.cluster.Table.Load().Owners {
		shards = append(shards, o.Shard.(*shard))
	}
	return shards
}

func (p *Proxy) countShards(holds func(*shard) bool) (n int64) {
	for _, s := range p.shards() {
		if holds(s) {
			n++
		}
	}
	return n
}

// status sums up the shards. It names the cluster of the home shard.
func (p *Proxy) status() members.Status {
	home := p.cluster.Table.Load().Home.(*shard)
	total := home.Status()
	maps.Copy(total.Strangers, p.atlas.Seeds().Status().Strangers)
	for _, s := range p.shards() {
		if s == home {
			continue
		}
		status := s.Status()
		total.Known += status.Known
		total.Answering += status.Answering
		total.Led = total.Led && status.Led
		total.Ready = total.Ready || status.Ready
		total.LoggedIn = total.LoggedIn || status.LoggedIn
		maps.Copy(total.Strangers, status.Strangers)
	}
	return total
}

// reroute shows a new Table to all connections, which may be waiting for a former owner or be subscribed there.
func (p *Proxy) reroute() {
	for _, c := range p.allConns() {
		c.handle(c.tick)
	}
}
