package sentinelcmd

import (
	"context"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/resp/internal/replication/topology"
	"github.com/redoubtdb/redoubt/resp/sentinel"
)

// Real Redis Sentinels may monitor this cluster on behalf of existing applications. A Sentinel adopts the master that a
// peer announces with a newer epoch, so the leader announces itself on their hello channel. It does so only for masters
// that are members of this cluster.

// helloPause is the minimum interval between this node's hello messages.
const helloPause = 100 * time.Millisecond

// Announce points external Sentinels at this node while it leads. It runs until ctx ends.
func (w *Watcher) Announce(ctx context.Context) {
	select {
	case <-w.Peers.Seen:
	case <-ctx.Done():
	}
	for tick.Sleep(ctx, leaderPollPeriod) {
		if !w.Node.Leading() || w.Node.Importing() {
			continue
		}
		host, port := topology.SplitAddr(w.Roles.OwnAddr())
		for name, m := range w.Peers.Outdated(host, strconv.Itoa(port)) {
			w.announceLeader(ctx, name, m, host, port)
		}
	}
}

func (w *Watcher) announceLeader(ctx context.Context, name string, m sentinel.Master, host string, port int) {
	write, cancel := context.WithTimeout(ctx, w.Config.Duration("write-timeout-ms"))
	defer cancel()
	ip := numericHost(write, host)
	if net.ParseIP(m.Host) != nil {
		host = ip // A Sentinel that uses IP addresses does not resolve names.
	}
	t := w.Roles.Topology()
	isMember := w.Node.Member(net.JoinHostPort(m.Host, m.Port)) || hasMaster(write, t, m)
	if secure := t.ForClient(true); !isMember && hasMaster(write, secure, m) { // These Sentinels use TLS.
		isMember, port = true, secure.Nodes[0].Port
	}
	if m.Host == host && m.Port == strconv.Itoa(port) || !isMember {
		w.Peers.Settle(name, m)
		return
	}
	h := sentinel.Hello{
		IP: ip, Port: strconv.Itoa(port), ID: topology.NodeID(w.Node.NodeInfo().ID), Epoch: m.Epoch + 1,
		Name: name, MasterHost: host, MasterPort: strconv.Itoa(port), MasterEpoch: m.Epoch + 1,
	}
	p := command.NewProposal(command.Discard)
	p.AddCall(0, [][]byte{[]byte("PUBLISH"), []byte(sentinel.HelloChannel), []byte(h.String())})
	w.Node.Relay(write, p)
	<-p.Done
	if p.Outcome == command.Applied {
		w.Log.Info("announced the leader to Redis Sentinels", "master", name, "was", net.JoinHostPort(m.Host, m.Port),
			"is", net.JoinHostPort(host, h.MasterPort))
	}
	tick.Sleep(ctx, helloPause)
}

// numericHost resolves a host name to an IP address. It returns the name if that fails.
func numericHost(ctx context.Context, host string) string {
	if net.ParseIP(host) != nil {
		return host
	}
	if ips, err := net.DefaultResolver.LookupHost(ctx, host); err == nil && len(ips) > 0 {
		return ips[0]
	}
	return host
}

// hasMaster reports whether a view has a node at the address of the master that Sentinels monitor.
func hasMaster(ctx context.Context, t *topology.View, m sentinel.Master) bool {
	return slices.ContainsFunc(t.Nodes, func(n topology.Node) bool {
		return strconv.Itoa(n.Port) == m.Port && (n.Host == m.Host || numericHost(ctx, n.Host) == m.Host)
	})
}
