package server

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strconv"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/app/node/activity"
	"github.com/redoubtdb/redoubt/internal/app/node/adminhttp"
	"github.com/redoubtdb/redoubt/internal/app/node/history"
	"github.com/redoubtdb/redoubt/internal/app/node/metrics"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/base/contract/clientuse"
	"github.com/redoubtdb/redoubt/internal/base/contract/nodestate"
	"github.com/redoubtdb/redoubt/internal/base/netio/network"
)

// startHTTP opens the HTTP port, if configured. It does not wait for the node to join or catch up, so that health
// checks can report those states.
func (s *server) startHTTP() error {
	members := activity.Collector{Peers: s.transport, Others: s.node.OtherMembers, Own: s.ownActivity}
	members.Serve() // Another member may have a console, even if this one has none.
	if s.cfg.Int("http-port") == 0 {
		return nil
	}
	handler, err := metrics.Handler(metrics.Sources{
		Clients: s.resp.Stats, Status: s.node.Status, Node: s.node.Stats, Replicas: s.node.Replicas, Compared: s.node.CheckResult,
		Disk: s.dir.Timings, Shard: s.node.Machine().Slots, RoutingTable: s.shards.RoutingTable, Zones: s.node.Zones,
		Indexes:      func() command.IndexStats { return s.node.Machine().IndexStats(0) }, // Time 0 closes no cursor.
		WriteRefusal: s.writeRefusal,
		Drained:      func() bool { self, _ := s.node.Machine().Member(s.node.ID()); return self.Drained },
		Links:        s.node.Machine().LinkStats,
		Scripts:      s.stoppedScripts,
		Settings:     s.comparableSettings,
		Feeds:        func() []changefeed.Status { return s.node.Machine().FeedStatus(s.clock.Now().UnixMilli()) },
		Ready:        func() bool { h := s.health(); return h.Failed == "" && h.Waiting == "" },
	}, s.raftMetrics)
	if err != nil {
		return fmt.Errorf("metrics: %w", err)
	}
	o := adminhttp.Options{
		Addr: s.httpAddr(), Listen: s.listenHTTP, Connect: s.resp.Connect, Health: s.health, Metrics: handler, TLS: s.httpTLS(),
		OpenMetrics: s.cfg.Live("http-open-metrics").Bool, Profiles: s.cfg.Live("http-pprof").Bool, Logger: s.log,
		Activity: members.Collect, Users: s.resp.Users, Databases: s.databasesInUse, Targets: s.newTargetLister().List,
		History: history.New(s.node.ClusterDetail, s.node.Leader, s.dir, s.log),
		Shards:  s.shards.Status, OtherShards: s.shards.OtherMembers, LocalOnly: httpIsLocalOnly(s.cfg),
	}
	if s.http, err = adminhttp.Listen(o); err != nil {
		return addPortHint(err, "http-port")
	}
	s.log.Info("serving health checks, metrics and the console", "http", s.http.Addr())
	return nil
}

func (s *server) databasesInUse() (numbers []int) {
	for _, k := range s.node.Machine().Keyspaces() {
		numbers = append(numbers, k.DB)
	}
	return numbers
}

func (s *server) ownActivity() activity.Report {
	return activity.Report{
		Node: s.dir.Identity().NodeID, Audit: s.logs.audit.Lines(), Links: s.node.Machine().LinkStats().Open,
		StandalonePort: s.cfg.Int("standalone-port"), TLSStandalonePort: s.cfg.Int("tls-standalone-port"),
		Proxies: clientuse.Distinct(s.resp.ProxyConnections()),
	}
}

func (s *server) httpAddr() string {
	host := s.cfg.String("http-bind")
	if host == "*" {
		host = ""
	}
	return net.JoinHostPort(host, strconv.FormatInt(s.cfg.Int("http-port"), 10))
}

// listenHTTP uses the machine's network even in a simulation.
func (s *server) listenHTTP(family, addr string) (net.Listener, error) {
	if s.cfg.IsOwnAddr(addr) {
		return network.ListenAtName(nil, new(net.ListenConfig), family, addr)
	}
	return net.Listen(family, addr)
}

// httpTLS returns nil if the HTTP port is plaintext.
func (s *server) httpTLS() *tls.Config {
	if !httpUsesTLS(s.cfg) {
		return nil
	}
	return &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
		return s.keys.Keys().Server, nil
	}}
}

// health answers the health checks. A removed node does not count as failed, because a restart would not help.
//
// A fenced shard stays ready. It waits for other shards, and unready pods would block the rollouts and evictions that
// may be needed to bring those back. They would also leave the Service through which an operator ends the fence.
func (s *server) health() adminhttp.Health {
	state, shard := s.node.State(), s.node.Machine().Slots()
	h := adminhttp.Health{Leader: s.node.Leading(), Fenced: shard != nil && shard.Fenced}
	h.Indexing = s.awaitsIndexes(h.Leader)
	up, _ := s.node.LinkUp()
	stuck := s.node.StuckAlone()
	start := s.warmUp.tracker.Progress()
	_, outside := s.explain()
	switch {
	case state == nodestate.Failed && s.dir.Misplaced() != nil:
		// A restart would destroy what may be the only copy of the data.
		h.Waiting = "the node's data directory was swapped, moved or deleted"
	case errors.Is(s.node.Failed(), cluster.ErrOldCopy): // A restart would not help.
		h.Waiting = "the node runs on an old copy of its data"
	case state == nodestate.Failed || state == nodestate.Shutdown:
		h.Failed = "the node has failed: its log says why"
	case s.stopping.Load():
		h.Waiting = "the node is stopping"
	case shard != nil && shard.Removed:
		h.Waiting = "the node's shard was removed from its cluster"
	case state == nodestate.Removed:
		h.Waiting = "the node was removed from its cluster"
	case s.node.Outvoted() != nil: // A restart may not help, and would never end.
		h.Waiting = "the node serves no data, because they differ from those of a majority: its status names the way on"
	case stuck != nil:
		h.Waiting = "the node is stuck: " + stuck.Cause
	case h.Leader:
	case state == nodestate.Joining:
		h.Waiting = "the node is not in a cluster yet"
	case outside != "":
		h.Waiting = "the node serves no data: its status says why"
	case s.cfg.Bool("witness"):
		h.Waiting = "the node is a witness: it votes, and serves no clients"
	case s.stillLoads(start) && start.Replayed > 0: // It may be too busy for the leader, or be the leader.
		h.Waiting = startingText(start)
	case !up:
		h.Waiting = "the node has no contact with a leader"
	case s.warmUp.loading.Load(), s.node.Machine().Loading():
		h.Waiting = "the node does not have the cluster's data yet"
	}
	return h
}
