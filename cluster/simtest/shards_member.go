package simtest

import (
	"cmp"
	"log/slog"

	"github.com/redoubtdb/redoubt/cluster/shard"
	"github.com/redoubtdb/redoubt/transport"
)

// Host returns a name that is unique among all shards, such as "a.n1". Without shards it is the member's id.
func (m *Member) Host() string {
	if s := m.sim.shard; s != nil {
		return s.Name + "." + m.ID
	}
	return m.ID
}

// Manager returns the running shard.Manager, or nil while the member is down.
func (m *Member) Manager() *shard.Manager {
	if p := m.process(); p != nil {
		return p.manager
	}
	return nil
}

// listenToShards puts the process on the network between shards, where no identity is verified.
func (p *process) listenToShards() error {
	p.ep.outer = &endpoint{
		id: p.m.Host(), addr: p.ep.addr, clock: p.ep.clock, identity: p.ep.identity,
		verify: func(transport.Identity) error { return nil },
	}
	return p.m.sim.shard.all.Net.listen(p.ep.outer)
}

func (p *process) startManager() {
	s := p.m.sim
	log, _ := loggers(p.m.Host())
	cfg := shard.Config{
		Node: p.node, Peers: checkedPeers{peers{p.ep}, p},
		Logger: cmp.Or(log, slog.New(slog.DiscardHandler)).With("node", p.m.Host()),
		Saved:  p.disk.RoutingTable(), Save: p.disk.SaveRoutingTable,
	}
	if s.opts.TuneShard != nil {
		s.opts.TuneShard(&cfg)
	}
	p.manager = shard.Start(cfg)
	s.Net.spawn(p.followSteps)
}

// followSteps shows each step to the checker before any virtual time has passed, unless the scheduler stalls it.
func (p *process) followSteps() {
	for {
		changed := p.manager.Changed()
		p.m.sim.shard.all.replayLogs()
		select {
		case <-changed:
		case <-p.dead:
			return
		}
	}
}

// checkedPeers lets no response leave before the checker has seen what the process has applied. If the source of a move
// died in between, the checker would miss its release, and take the target for a second owner.
type checkedPeers struct {
	peers
	p *process
}

func (c checkedPeers) Handle(method byte, h func(peer transport.Identity, req []byte) ([]byte, error)) {
	c.peers.Handle(method, func(peer transport.Identity, req []byte) ([]byte, error) {
		resp, err := h(peer, req)
		s := c.p.m.sim.shard
		s.all.mu.Lock()
		defer s.all.mu.Unlock()
		s.replayLogLocked(c.p)
		if c.p.killed() {
			return nil, errRefused
		}
		return resp, err
	})
}
