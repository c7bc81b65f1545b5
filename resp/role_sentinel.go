package resp

import (
	"net"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/tick"
	"github.com/redoubtdb/redoubt/resp/internal/role"
	"github.com/redoubtdb/redoubt/resp/pubsub"
	"github.com/redoubtdb/redoubt/resp/sentinel"
	"github.com/redoubtdb/redoubt/resp/topology"
)

const (
	masterNameSetting   = "sentinel-master-name"
	sentinelPortSetting = "sentinel-port"
)

func (s *Server) masterName() string { return s.cfg.String(masterNameSetting) }

// onSentinelPort reports whether a client has come to the port on which only Sentinel's commands work.
func (s *Server) onSentinelPort(nc net.Conn) bool {
	port := s.cfg.Int(sentinelPortSetting)
	a, ok := nc.LocalAddr().(*net.TCPAddr)
	return ok && port != 0 && int64(a.Port) == port
}

func (s *Server) sentinelConfig() sentinel.Config {
	return sentinel.Config{
		MasterName: s.masterName(), FailoverTimeout: s.cfg.Duration("handover-timeout-ms"),
		ReplicaPriority: s.cfg.Int("replica-priority"),
	}
}

const (
	// leaderPollPeriod is how often the leader checks whether external Sentinels need to be updated.
	leaderPollPeriod = 20 * time.Millisecond
	// topologyPollPeriod is how often the whole topology is compared, and how often a follower polls the other members.
	topologyPollPeriod = 500 * time.Millisecond
)

// watchCluster publishes Sentinel events until the server closes.
func (s *Server) watchCluster() {
	var seen *topology.View
	leader, last, looked := "", "", time.Time{} // last keeps its value while there is no leader.
	for {
		if is := s.roles.LeaderAddr(); is != "" && is != last {
			if last != "" && !s.sleep(role.SettleTime) {
				return
			}
			last = is
		}
		if now := time.Now(); now.Sub(looked) >= topologyPollPeriod || s.roles.LeaderAddr() != leader {
			if !s.backend.Leading() {
				s.backend.ProbeReplicas()
			}
			if is := s.roles.LeaderAddr(); is != leader {
				s.log.Info("the leader has changed", "leader", is, "previous", leader)
				leader = is
			}
			looked = now
			t := s.roles.Topology()
			for _, e := range sentinel.Events(s.masterName(), seen, t) {
				s.publishEvent(e[0], e[1])
			}
			seen = t
		}
		if !tick.Wait(s.ctx, tick.Period(hasSubscribers(s.hub) || hasSubscribers(s.sentinelHub))) {
			return
		}
	}
}

func hasSubscribers(h *pubsub.Hub) bool { return h.Len(pubsub.Channel)+h.Len(pubsub.Pattern) > 0 }

// publishEvent sends a Sentinel event to this node's subscribers. On a data port, patterns that start with * are meant
// for application messages and are skipped. The exception is +switch-master, because lettuce listens to Sentinels only
// with PSUBSCRIBE *.
func (s *Server) publishEvent(channel, text string) {
	d := s.events.Delivery()
	batch := s.sentinelHub.Begin(&d)
	batch.Publish(channel, text, nil)
	batch.End()
	batch = s.hub.Begin(&d)
	defer batch.End()
	batch.Publish(channel, text, func(pattern string) bool {
		return channel != sentinel.SwitchMaster && strings.HasPrefix(pattern, "*")
	})
}

// hub returns the hub for the connection's subscriptions. That of the Sentinel port carries only Sentinel events.
func (c *conn) hub() *pubsub.Hub {
	if c.Sentinel {
		return c.srv.sentinelHub
	}
	return c.srv.hub
}
