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
	// discoveryTimeout is how long the Sentinels get to discover the cluster's followers. They find those in the
	// leader's INFO, which they read every ten seconds.
	discoveryTimeout = time.Minute
	// strandedMax is how long the Sentinels may be without a usable master before the cut-over reports a failure.
	strandedMax = 20 * time.Second
)

// standing says how far a Sentinel has got in switching to the cluster after a cut-over.
type standing int

const (
	unheard         standing = iota // The Sentinel cannot be asked, and no hello shows that it uses the leader.
	elsewhere                       // The Sentinel names another master than the leader.
	cutOff                          // The Sentinel names the leader, but has no working connection to it yet.
	atLeader                        // The Sentinel uses the leader, but does not know all followers yet.
	atLeaderUnasked                 // The Sentinel cannot be asked, but its hellos show that it uses the leader.
	settled                         // The Sentinel uses the leader, and knows all followers that may become leader.
)

// standings has the addresses of the Sentinels, grouped by how far each has got in switching to the cluster.
type standings map[standing][]string

// failure returns an error unless the Sentinels send their clients to the leader: at least one Sentinel must use the
// leader, and none may name another master or lack a working connection to the leader. A Sentinel that cannot be asked
// is no failure. It may just be down, and clients then ask the next Sentinel.
func (s standings) failure(leader string) error {
	if stranded := slices.Concat(s[elsewhere], s[cutOff]); len(stranded) > 0 {
		return fmt.Errorf("these Sentinels cannot use %s as their master: %s", leader, strings.Join(stranded, ", "))
	}
	if len(s[atLeader])+len(s[atLeaderUnasked])+len(s[settled]) == 0 {
		return errors.New("no Sentinel was seen to reach " + leader)
	}
	return nil
}

// awaitSentinelDiscovery waits, after a cut-over, until the Sentinels have discovered the cluster's followers.
//
// When a follower becomes the leader, it announces that by publishing a hello. A Sentinel hears this hello only if it
// already knows that node, and so is connected to it. Suppose that the leader dies before the Sentinels know the
// followers. They would never learn of the next leader, and could send all applications back to the old master for
// good. So during the wait, this process announces any new leader to the Sentinels itself.
func (c *cutOver) awaitSentinelDiscovery(ctx context.Context, s *liveSource) error {
	c.im.ui.Printf("waiting until the Sentinels know all nodes, which takes about ten seconds")
	began := time.Now()
	for lastServed := began; tick.Sleep(ctx, pollInterval); {
		now, err := c.surveySentinels(ctx, s)
		if len(now[elsewhere]) > 0 {
			_ = c.notifySentinels(ctx, s) // The next turn of the loop shows whether this has worked.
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

// surveySentinels finds out how far each Sentinel has got in switching to the cluster. It also returns an error if the
// Sentinels would not send their clients to the leader. It first updates c.leader, since the leader may have changed.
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
		heard, _ := collectHellos(ctx, c.leader, c.im.Options) // An error counts as hearing no hello.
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

// ask finds out how far this Sentinel has got in switching to the cluster. It asks for the master and the replicas that
// the Sentinel knows, and compares them with the cluster's status st.
func (w *sentinelPeer) ask(ctx context.Context, s *liveSource, st *cluster.ClusterStatus) standing {
	dialCtx, cancel := context.WithTimeout(ctx, sentinelTimeout)
	defer cancel()
	c, err := s.dialSentinel(dialCtx, w.addr())
	if err != nil {
		return unheard
	}
	defer c.Close()
	// Allow more time for replies than the short default, sentinelTimeout. That default is meant for the time when the
	// source's writers are paused, and the pause is over. This is no trial: only the duration is borrowed.
	c.Timeout = trialTimeout
	view, err := respclient.Check(c.Do("SENTINEL", "MASTER", w.Name))
	master := view.Fields()
	switch lead, _ := st.Leader(); {
	case err != nil:
		return unheard
	case !hasAddr(ctx, []string{net.JoinHostPort(master["ip"], master["port"])}, lead.RespAddr):
		return elsewhere
	case strings.Contains(master["flags"], "down"), strings.Contains(master["flags"], "disconnected"):
		return cutOff
	case master["runid"] == "": // After a switch of masters, the run id is empty until the Sentinel has read INFO.
		return cutOff
	}
	view, _ = c.Do("SENTINEL", "SLAVES", w.Name) // If this fails, the Sentinel is asked again later.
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
