package server

import (
	"context"
	"net"

	"github.com/redoubtdb/redoubt/cluster/shard"
	"github.com/redoubtdb/redoubt/internal/app/node/join"
	"github.com/redoubtdb/redoubt/internal/app/node/life"
	"github.com/redoubtdb/redoubt/internal/app/node/ownaddr"
	"github.com/redoubtdb/redoubt/internal/app/node/peerport"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/nodestate"
)

// newJoiner translates the settings that say which cluster the node belongs to.
func (p *process) newJoiner(checkDir func() error) *join.Joiner {
	cfg, log := p.cfg, p.logs.slog
	settings := lifeSettings(cfg)
	settings.StandsIn = p.program.single != nil
	return join.New(join.Config{
		Settings: settings, Addrs: cfg.JoinAddrs(), Size: clusterSize(cfg), MarkPath: p.markPath(),
		Dir: cfg.String("dir"), IgnoredFiles: otherFiles(cfg), FreeBytesMin: freeBytesMin, CheckDir: checkDir,
		Ask: (&memberClient{cfg: cfg, log: log, network: p.sim.Network}).ask, Logger: log,
	})
}

// markPath returns join.Config.MarkPath. Scripts for redis-server expect an emptied directory to begin anew.
func (p *process) markPath() string {
	if p.program.single != nil {
		return ""
	}
	return join.MarkPath(p.cfg.File(), p.cfg.String("dir"))
}

func lifeSettings(cfg *config.Config) life.Settings {
	return life.Settings{
		NodeID: cfg.String("node-id"), Bootstrap: cfg.Bool("bootstrap"), Expect: int(cfg.Int("bootstrap-expect")),
		Force: cfg.Bool("bootstrap-force"), Replica: len(cfg.Words("replicaof")) > 0, OldCopy: cfg.Bool("old-copy"),
		Witness: cfg.Bool("witness"), Rejoin: cfg.Bool("rejoin"),
	}
}

// joinHost is the server as a join.Host.
type joinHost struct{ s *server }

func (h joinHost) Loading() bool     { return h.s.warmUp.loading.Load() }
func (h joinHost) MayBeCalled() bool { return h.s.peerPort.MayBeCalled() }

// Address leaves the machine out if the settings give a peer address, which may be a name that outlasts machines.
func (h joinHost) Address(last life.Address) life.Address {
	cfg := h.s.cfg
	a := life.Address{Peer: h.s.transport.Addr(), Client: h.s.respAddr()}
	host, _, _ := net.SplitHostPort(a.Peer)
	isGiven := cfg.Given("raft-addr") || cfg.Given("raft-advertise")
	switch {
	case h.s.sim.Network != nil: // Simulated machines may share a host, and differ only by their ports.
		a.Machine = a.Peer
	case !isGiven || ownaddr.IsLoopback(host):
		a.Machine = ownaddr.OfMachine(cfg.Words("bind"), last.Machine)
	}
	return a
}

func (h joinHost) Handshake(ctx context.Context, addr string) error {
	return h.s.transport.Handshake(ctx, addr)
}

func (h joinHost) IsOfOwnCluster(ctx context.Context, addr string) (bool, error) {
	return h.s.peerPort.IsOfOwnCluster(ctx, addr)
}

func (h joinHost) Approach(ctx context.Context, memberAddr string) (peerport.Request, string, error) {
	return h.s.peerPort.Approach(ctx, memberAddr)
}

func (h joinHost) ShardRemoved(ctx context.Context, v shard.Vacancy) bool {
	return h.s.shards.Removed(ctx, v)
}

func (h joinHost) Fail(err error) {
	if !h.s.stopping.Load() { // A node that is told to stop must not start again.
		h.s.fail(err)
	}
}

// explain implements cluster.Directory.Explain.
func (s *server) explain() (state, why string) {
	switch v := s.member.Verdict(); v.Standing {
	case life.Outside:
		return nodestate.Joining, v.Text()
	case life.Out:
		return nodestate.Removed, v.Text()
	case life.Refusing:
		return "", v.Text()
	}
	return "", s.warmUp.currentObstacle()
}
