package importer

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/base/contract/nodestate"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const (
	// discoveryTimeout is how long the Sentinels may take to discover the followers. They poll every ten seconds.
	discoveryTimeout = time.Minute
	// strandedMax is how long the Sentinels may be without a master before the cut-over counts as failed.
	strandedMax = 20 * time.Second
)

// standing is how far a Sentinel has followed the cut-over.
type standing int

const (
	unheard         standing = iota // It cannot be asked, and the leader hears nothing of it.
	elsewhere                       // It names another master.
	cutOff                          // It names the leader, but cannot use it.
	atLeader                        // It uses the leader, but would miss the next one.
	atLeaderUnasked                 // It uses the leader, and cannot be asked for more.
	settled                         // It knows all nodes that may lead.
)

// standings has the addresses of the Sentinels by their standing.
type standings map[standing][]string

// failure is nil if the Sentinels' clients get a master. They pass over a Sentinel that is down.
func (s standings) failure(leader string) error {
	if stranded := slices.Concat(s[elsewhere], s[cutOff]); len(stranded) > 0 {
		return fmt.Errorf("these Sentinels cannot use %s as their master: %s", leader, strings.Join(stranded, ", "))
	}
	if len(s[atLeader])+len(s[atLeaderUnasked])+len(s[settled]) == 0 {
		return errors.New("no Sentinel was seen to reach " + leader)
	}
	return nil
}

// awaitSentinelDiscovery announces each new leader until the Sentinels have discovered the followers. Until then only
// the leader can reach them, and if it died they would send all applications back to the old master permanently.
func (c *cutOver) awaitSentinelDiscovery(ctx context.Context, s *liveSource) error {
	c.im.ui.Printf("waiting until the Sentinels know all nodes, which takes about ten seconds")
	began := time.Now()
	for lastServed := began; tick.Sleep(ctx, pollInterval); {
		now, err := c.surveySentinels(ctx, s)
		if len(now[elsewhere]) > 0 {
			_ = c.notifySentinels(ctx, s) // The next round shows whether it has worked.
		}
		if err != nil && time.Since(lastServed) > strandedMax {
			return err
		} else if err != nil {
			continue
		}
		lastServed = time.Now()
		if len(now[atLeader]) > 0 && time.Since(began) < discoveryTimeout {
			continue
		}
		if unsure := slices.Concat(now[unheard], now[atLeader], now[atLeaderUnasked]); len(unsure) > 0 {
			c.im.ui.Printf("warning: not every Sentinel was seen to find all nodes, so one may miss a new leader: see "+
				"SENTINEL REPLICAS %s at %s", c.sentinels[0].Name, strings.Join(unsure, ", "))
		} else {
			c.im.ui.Printf("from now on the cluster tells the Sentinels about each new leader")
		}
		return nil
	}
	return ctx.Err()
}

// surveySentinels finds the current leader, and fails if the Sentinels' clients do not get there.
func (c *cutOver) surveySentinels(ctx context.Context, s *liveSource) (standings, error) {
	st, err := c.im.AwaitLeader(ctx)
	if err != nil {
		return nil, err
	}
	if lead, _ := st.Leader(); c.leader != lead.RespAddr {
		c.leader = lead.RespAddr
		c.im.ui.Printf("%s is the new leader; notifying the Sentinels", c.leader)
	}
	hellos := sync.OnceValue(func() []sentinelPeer {
		heard, _ := collectHellos(ctx, c.leader, c.im.Options) // Without them a Sentinel stays unheard.
		return heard
	})
	all := standings{}
	for _, w := range c.sentinels {
		is := w.ask(ctx, s, st)
		if is == unheard && slices.ContainsFunc(hellos(), func(h sentinelPeer) bool {
			return h.ID == w.ID && hasAddr(ctx, []string{net.JoinHostPort(h.MasterHost, h.MasterPort)}, c.leader)
		}) {
			is = atLeaderUnasked
		}
		all[is] = append(all[is], w.addr())
	}
	return all, all.failure(c.leader)
}

// ask compares a Sentinel's view with the cluster.
func (w *sentinelPeer) ask(ctx context.Context, s *liveSource, st *cluster.ClusterStatus) standing {
	dialCtx, cancel := context.WithTimeout(ctx, sentinelTimeout)
	defer cancel()
	c, err := s.dialSentinel(dialCtx, w.addr())
	if err != nil {
		return unheard
	}
	defer c.Close()
	c.Timeout = trialTimeout // No client is paused any more.
	view, err := respclient.Check(c.Do("SENTINEL", "MASTER", w.Name))
	master := view.Fields()
	switch lead, _ := st.Leader(); {
	case err != nil:
		return unheard
	case !hasAddr(ctx, []string{net.JoinHostPort(master["ip"], master["port"])}, lead.RespAddr):
		return elsewhere
	case strings.Contains(master["flags"], "down"), strings.Contains(master["flags"], "disconnected"):
		return cutOff
	case master["runid"] == "": // A Sentinel forgets it at a switch, and learns it from INFO within ten seconds.
		return cutOff
	}
	view, _ = c.Do("SENTINEL", "SLAVES", w.Name) // After a failure the next round asks again.
	var replicas []string
	for _, e := range view.Elems {
		replicas = append(replicas, e.Fields()["name"])
	}
	for _, m := range st.Members {
		if m.State == nodestate.Follower && m.Voter && !m.Witness && !hasAddr(ctx, replicas, m.RespAddr) {
			return atLeader
		}
	}
	return settled
}

// hasAddr reports whether the list contains addr, by host name or by any of its IP addresses.
func hasAddr(ctx context.Context, list []string, addr string) bool {
	host, port, _ := net.SplitHostPort(addr)
	ips, _ := net.DefaultResolver.LookupHost(ctx, host)
	return slices.ContainsFunc(append(ips, host), func(h string) bool { return slices.Contains(list, net.JoinHostPort(h, port)) })
}
