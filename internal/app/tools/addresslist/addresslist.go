// Package addresslist finds the lists of addresses that lead to no member any more (docs/adr/0092). These are the
// --nodes of each proxy and the join of each member. Nobody misses such a list until its owner starts again.
//
// Each list is first reduced to a link.Reach: a proxy reports its own, and that of a join is worked out here. A list is
// called stale only if that is known. So a name that cannot be resolved, a load balancer, a proxy that does not tell
// and a node that cannot be asked cause no warning. The package changes nothing, and any goroutine may call it.
package addresslist

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/contract/clientuse"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// askTimeout bounds the wait for the members, whose addresses may not work from here, and for a retired machine.
const askTimeout = 2 * time.Second

// Warnings returns a text for each list of one shard that names no other member, or would once the member leaving has
// been removed. leaving may be empty.
func Warnings(ctx context.Context, a *clusterclient.Admin, st *cluster.ClusterStatus, leaving string) (texts []string) {
	staying := without(st.Members, leaving)
	for _, p := range Proxies(ctx, a, st) {
		if text := ProxyWarning(p, st.ClusterID, staying); text != "" {
			texts = append(texts, text)
		}
	}
	return append(texts, joinWarnings(ctx, a, st, staying)...)
}

// Proxies returns those that are connected to the members. It leaves out a member that cannot be asked, which costs
// little, because a proxy with a login connects to all of them.
func Proxies(ctx context.Context, a *clusterclient.Admin, st *cluster.ClusterStatus) []clientuse.Connected {
	replies := askMembers(ctx, a, st, "REDOUBT", "SHARDS", "CLIENTS")
	var connections []clientuse.Proxy
	for _, m := range st.Members {
		var ports clientuse.Ports
		if json.Unmarshal([]byte(replies[m.ID].Str), &ports) == nil {
			connections = append(connections, ports.Proxies...)
		}
	}
	return clientuse.Distinct(connections)
}

// ProxyWarning says what to do if a proxy's --nodes are known to name none of these members, and is empty otherwise.
func ProxyWarning(p clientuse.Connected, clusterID string, members []cluster.MemberStatus) string {
	serving := slices.DeleteFunc(slices.Clone(members), func(m cluster.MemberStatus) bool { return m.Witness })
	if slots.ShardID(p.Nodes.Cluster) != slots.ShardID(clusterID) || !isStale(p.Nodes, serving) {
		return ""
	}
	risk := "it will not find the cluster at its next start"
	if p.Remembers {
		risk = "its next start depends on the members that it remembers"
	}
	return fmt.Sprintf("the --nodes of the proxy on %s (%s, serving %s) lead to no remaining member, so %s: "+
		"give it --nodes %s, which is NODES in /etc/redoubt-proxy/proxy.env, and restart it",
		cmp.Or(p.Hostname, "?"), p.Host, cmp.Or(p.Listen, "?"), risk, strings.Join(clientAddrs(serving, p.TLS), ","))
}

// isStale reports whether a list is known to name none of the members.
func isStale(reach link.Reach, members []cluster.MemberStatus) bool {
	mayName := func(m cluster.MemberStatus) bool {
		return slices.Contains(reach.Named, m.ID) || reach.Silent && m.State == cluster.StateUnreachable
	}
	return reach.Cluster != "" && !reach.Unsure && len(members) > 0 && !slices.ContainsFunc(members, mayName)
}

func without(members []cluster.MemberStatus, id string) []cluster.MemberStatus {
	return slices.DeleteFunc(slices.Clone(members), func(m cluster.MemberStatus) bool { return m.ID == id })
}

func clientAddrs(members []cluster.MemberStatus, secure bool) (addrs []string) {
	for _, m := range members {
		host, port, err := net.SplitHostPort(m.RespAddr)
		if secure && m.TLSPort != 0 {
			port = strconv.Itoa(m.TLSPort)
		}
		if err == nil {
			addrs = append(addrs, net.JoinHostPort(host, port))
		}
	}
	return addrs
}

// askMembers returns the replies of the members that give one in time, by their ids.
func askMembers(ctx context.Context, a *clusterclient.Admin, st *cluster.ClusterStatus, words ...string) map[string]respclient.Value {
	ctx, cancel := withTimeout(ctx)
	defer cancel()
	replies := make(map[string]respclient.Value)
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, m := range st.Members {
		wg.Go(func() {
			addr := findMember(ctx, a, st, m)
			if addr == "" {
				return
			}
			if reply, err := a.Inspect(ctx, addr, words...); err == nil {
				mu.Lock()
				defer mu.Unlock()
				replies[m.ID] = reply
			}
		})
	}
	wg.Wait()
	return replies
}

// findMember returns an address at which the member answers, or "". Behind a tunnel, only the operator's own works.
func findMember(ctx context.Context, a *clusterclient.Admin, st *cluster.ClusterStatus, m cluster.MemberStatus) string {
	if m.State == cluster.StateUnreachable {
		return ""
	}
	addrs := []string{m.RespAddr}
	if m.ID == st.NodeID {
		addrs = slices.Compact([]string{a.Addr, m.RespAddr})
	}
	for _, addr := range addrs {
		m.RespAddr = addr
		if a.VerifyMember(ctx, st, m) == nil {
			return addr
		}
	}
	return ""
}

// withTimeout cancels after askTimeout, because a deadline would not end the wait for a reply.
func withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	timer := time.AfterFunc(askTimeout, cancel)
	return ctx, func() {
		timer.Stop()
		cancel()
	}
}
