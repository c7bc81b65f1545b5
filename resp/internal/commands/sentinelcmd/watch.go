package sentinelcmd

import (
	"context"
	"log/slog"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/internal/clients/output"
	"github.com/redoubtdb/redoubt/resp/internal/features/events"
	"github.com/redoubtdb/redoubt/resp/internal/features/pubsub"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
	"github.com/redoubtdb/redoubt/resp/internal/replication/topology"
	"github.com/redoubtdb/redoubt/resp/sentinel"
)

// Node is the Watcher's part of resp.Backend.
type Node interface {
	NodeInfo() info.Node
	Leading() bool
	Importing() bool
	Member(respAddr string) bool
	ProbeReplicas()
	Relay(ctx context.Context, p *command.Proposal)
}

// Watcher follows the cluster's leader and members, and tells clients and other Sentinels of changes. Its owner runs
// PublishEvents and Announce, each on one goroutine.
type Watcher struct {
	Node   Node
	Roles  Roles
	Events *events.Router
	Peers  *sentinel.Peers
	Config *config.Config
	Log    *slog.Logger
}

const (
	// leaderPollPeriod is how often the leader checks whether external Sentinels need to be updated.
	leaderPollPeriod = 20 * time.Millisecond
	// topologyPollPeriod is how often the whole topology is compared, and how often a follower polls the other members.
	topologyPollPeriod = 500 * time.Millisecond
)

// PublishEvents publishes Sentinel events until ctx ends.
func (w *Watcher) PublishEvents(ctx context.Context) {
	var seen *topology.View
	leader, looked := "", time.Time{}
	for {
		if time.Since(looked) >= topologyPollPeriod || w.Roles.LeaderAddr() != leader {
			if !w.Node.Leading() {
				w.Node.ProbeReplicas()
			}
			t, is := settledTopology(ctx, w.Roles, seen)
			if t == nil {
				return
			}
			if is != leader {
				w.Log.Info("the leader has changed", "leader", is, "previous", leader)
			}
			w.publishChanges(seen, t)
			seen, leader, looked = t, is, time.Now()
		}
		busy := hasSubscribers(w.Events.Hub) || hasSubscribers(w.Events.SentinelHub)
		if !tick.Wait(ctx, tick.Period(busy)) {
			return
		}
	}
}

// settledTopology returns a view whose master is that of seen, or has been the master for role.SettleTime. It also
// returns the leader's address as of just before that view. The view is nil if ctx has ended.
func settledTopology(ctx context.Context, roles Roles, seen *topology.View) (_ *topology.View, leader string) {
	for {
		leader = roles.LeaderAddr()
		t := roles.Topology()
		if seen == nil || seen.Master == nil || t.Master == nil || seen.Master.Addr() == t.Master.Addr() {
			return t, leader
		}
		if !tick.Sleep(ctx, role.SettleTime) {
			return nil, ""
		}
		seen = t
	}
}

func hasSubscribers(h *pubsub.Hub) bool { return h.Len(pubsub.Channel)+h.Len(pubsub.Pattern) > 0 }

// publishChanges publishes the events between two views. They name ports, so clients with TLS get events of their own.
func (w *Watcher) publishChanges(before, now *topology.View) {
	name := w.Config.String(masterNameSetting)
	for _, usesTLS := range []bool{false, true} {
		for _, e := range sentinel.Events(name, before.ForClient(usesTLS), now.ForClient(usesTLS)) {
			w.publishEvent(e[0], e[1], otherClients{usesTLS})
		}
	}
}

// publishEvent sends a Sentinel event to this node's subscribers. On a data port, patterns that start with * are meant
// for application messages and are skipped. The exception is +switch-master, because lettuce listens to Sentinels only
// with PSUBSCRIBE *.
func (w *Watcher) publishEvent(channel, text string, except output.Filter) {
	d := w.Events.Delivery()
	d.Except = except
	batch := w.Events.SentinelHub.Begin(&d)
	batch.Publish(channel, text, nil)
	batch.End()
	batch = w.Events.Hub.Begin(&d)
	defer batch.End()
	batch.Publish(channel, text, func(pattern string) bool {
		return channel != sentinel.SwitchMaster && strings.HasPrefix(pattern, "*")
	})
}

// Subscriber is the connection behind an output.Receiver.
type Subscriber interface {
	Standalone() bool
	UsesTLS() bool
}

// otherClients matches the clients for whom an event is not meant: those of the other kind of port, and those of the
// standalone port, for whom the master never changes.
type otherClients struct{ eventIsForTLS bool }

func (o otherClients) Matches(r output.Receiver) bool {
	client, ok := r.(Subscriber)
	if !ok {
		return o.eventIsForTLS
	}
	return client.Standalone() || client.UsesTLS() != o.eventIsForTLS
}
