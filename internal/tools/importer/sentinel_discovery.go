package importer

import (
	"context"
	"net"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/tick"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
)

// discoveryTimeout is how long the Sentinels may take to discover the followers. They poll every ten seconds.
const discoveryTimeout = time.Minute

// awaitSentinelDiscovery announces each new leader until the Sentinels have discovered the followers. Until then only
// the leader can reach them, and if it died they would send all applications back to the old master permanently.
func (c *cutOver) awaitSentinelDiscovery(ctx context.Context, s *liveSource) {
	ctx, cancel := context.WithTimeout(ctx, discoveryTimeout)
	defer cancel()
	c.im.ui.Printf("waiting until the Sentinels know all nodes, which takes about ten seconds")
	for tick.Sleep(ctx, pollInterval) {
		now, err := c.im.AwaitLeader(ctx)
		if err != nil {
			continue
		}
		lead, _ := now.Leader()
		settled, outdated := true, false
		for i := range c.sentinels {
			w := &c.sentinels[i]
			master, replicas, err := askSentinel(ctx, w, s.opts)
			if err != nil {
				settled = settled && !w.notified // The user was already warned about a Sentinel that was never reached.
				continue
			}
			outdated = outdated || !hasAddr(ctx, []string{master}, lead.RespAddr)
			for _, m := range now.Members {
				settled = settled && (m.State != "follower" || !m.Voter || m.Witness || hasAddr(ctx, replicas, m.RespAddr))
			}
		}
		if c.leader != lead.RespAddr {
			c.leader = lead.RespAddr
			c.im.ui.Printf("%s is the new leader; notifying the Sentinels", c.leader)
		}
		if outdated {
			_ = c.notifySentinels(ctx, s) // the next round shows whether it has worked
		} else if settled {
			c.im.ui.Printf("from now on the cluster tells the Sentinels about each new leader")
			return
		}
	}
	c.im.ui.Printf("warning: not every Sentinel has found all nodes, and may miss a new leader: see SENTINEL REPLICAS %s there", c.sentinels[0].Name)
}

// askSentinel returns the addresses of the master and the replicas according to a Sentinel.
func askSentinel(ctx context.Context, w *sentinelPeer, o clusterclient.Options) (master string, replicas []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, sentinelTimeout)
	defer cancel()
	c, err := dialSentinel(ctx, w.addr(), o)
	if err != nil {
		return "", nil, err
	}
	defer c.Close()
	v, err := c.Do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", w.Name)
	if err != nil || len(v.Elems) != 2 {
		return "", nil, errNotFollowed
	}
	master = net.JoinHostPort(v.Elems[0].Str, v.Elems[1].Str)
	v, err = c.Do("SENTINEL", "SLAVES", w.Name)
	for _, e := range v.Elems {
		if fields := e.Strings(); len(fields) > 1 && fields[0] == "name" {
			replicas = append(replicas, fields[1])
		}
	}
	return master, replicas, err
}

// hasAddr reports whether the list contains addr, by host name or by any of its IP addresses.
func hasAddr(ctx context.Context, list []string, addr string) bool {
	host, port, _ := net.SplitHostPort(addr)
	ips, _ := net.DefaultResolver.LookupHost(ctx, host)
	return slices.ContainsFunc(append(ips, host), func(h string) bool { return slices.Contains(list, net.JoinHostPort(h, port)) })
}
