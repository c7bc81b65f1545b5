package addresslist

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/contract/link/referral"
	"github.com/redoubtdb/redoubt/internal/base/netio/network"
)

// joinWarnings judges the join of each member that stays. A member without one has nothing that could be out of date.
func joinWarnings(ctx context.Context, a *clusterclient.Admin, st *cluster.ClusterStatus, staying []cluster.MemberStatus) []string {
	replies := askMembers(ctx, a, st, "CONFIG", "GET", "join", "node-tls", "tls-replication", "port")
	t := tracer{admin: a, status: st}
	texts := make([]string, len(staying))
	var wg sync.WaitGroup
	for i, m := range staying {
		settings := replies[m.ID].Fields()
		join := strings.Fields(settings["join"])
		others := without(staying, m.ID)
		wg.Go(func() {
			if len(join) == 0 || len(others) == 0 || !isStale(t.traceAll(ctx, m, join), others) {
				return
			}
			secure := settings["node-tls"] == "yes" || settings["tls-replication"] == "yes" || settings["port"] == "0"
			texts[i] = fmt.Sprintf("the join of %s names no other remaining member, so the node may not find the cluster "+
				`after it has lost its data or been away: put "join %s" into its file in place of that line, and restart it; `+
				`in a cluster of init, "redoubt install" does that with a new file`,
				m.ID, strings.Join(clientAddrs(staying, secure), " ")) // The host "auto" needs the node's own address there.
		})
	}
	wg.Wait()
	return slices.DeleteFunc(texts, func(text string) bool { return text == "" })
}

// tracer finds out where addresses lead, as seen from this machine.
type tracer struct {
	admin  *clusterclient.Admin
	status *cluster.ClusterStatus
}

func (t tracer) traceAll(ctx context.Context, owner cluster.MemberStatus, addrs []string) link.Reach {
	reaches := make([]link.Reach, len(addrs))
	var wg sync.WaitGroup
	for i, addr := range addrs {
		wg.Go(func() { reaches[i] = t.trace(ctx, asSeenBy(owner, addr)) })
	}
	wg.Wait()
	all := link.Reach{Cluster: t.status.ClusterID}
	for _, r := range reaches {
		all.Named = append(all.Named, r.Named...)
		all.Silent = all.Silent || r.Silent
		all.Unsure = all.Unsure || r.Unsure
	}
	return all
}

// asSeenBy replaces a loopback host, which stands for the owner's machine and not for this one.
func asSeenBy(owner cluster.MemberStatus, addr string) string {
	host, _, _ := net.SplitHostPort(owner.RespAddr)
	_, port, _ := net.SplitHostPort(addr)
	if isLoopback(addr) && !isLoopback(owner.RespAddr) {
		return net.JoinHostPort(host, port)
	}
	return addr
}

func isLoopback(addr string) bool { return finding.Announcement{Addr: addr}.IsLoopback() }

// trace compares an address with those of the members, and calls it only if it is none of them.
func (t tracer) trace(ctx context.Context, addr string) (reach link.Reach) {
	ctx, cancel := withTimeout(ctx)
	defer cancel()
	targets := t.resolve(ctx, addr)
	for _, m := range t.status.Members {
		if slices.ContainsFunc(t.endpoints(ctx, m), func(own string) bool { return slices.Contains(targets, own) }) {
			reach.Named = append(reach.Named, m.ID)
		}
	}
	switch {
	case len(targets) == 0:
		reach.Unsure = true
	case len(reach.Named) == 0:
		return t.call(ctx, addr)
	}
	return reach
}

// endpoints combines each host of a member with each of its ports, since a node may serve clients on the network of
// its peer port too.
func (t tracer) endpoints(ctx context.Context, m cluster.MemberStatus) (all []string) {
	clientHost, clientPort, _ := net.SplitHostPort(m.RespAddr)
	peerHost, peerPort, _ := net.SplitHostPort(m.RaftAddr)
	for _, host := range slices.Compact([]string{clientHost, peerHost}) {
		for _, ip := range t.lookUp(ctx, host) {
			for _, port := range []string{clientPort, strconv.Itoa(m.TLSPort), peerPort} {
				all = append(all, net.JoinHostPort(ip, port))
			}
		}
	}
	return all
}

// resolve returns ip:port for each address of a name, and nothing if the name cannot be resolved from here.
func (t tracer) resolve(ctx context.Context, addr string) (all []string) {
	host, port, _ := net.SplitHostPort(addr)
	for _, ip := range t.lookUp(ctx, host) {
		all = append(all, net.JoinHostPort(ip, port))
	}
	return all
}

func (t tracer) lookUp(ctx context.Context, host string) []string {
	if t.admin.Options.Network != nil { // A simulated network has no name server.
		return []string{host}
	}
	ips, _ := net.DefaultResolver.LookupHost(ctx, host) // The callers take no address for an open question.
	return ips
}

// call tells a retired address from one that leads to a member in a way that the status does not show. The address may
// belong to anybody by now, so it gets the password only after it has shown the cluster's id.
func (t tracer) call(ctx context.Context, addr string) link.Reach {
	if ctx.Err() != nil { // The name server has used up the time.
		return link.Reach{Unsure: true}
	}
	nc, err := network.Dial(ctx, t.admin.Options.Network, new(net.Dialer), addr)
	if err != nil {
		return link.Reach{Silent: true}
	}
	_ = nc.Close()
	switch shown := t.askCluster(ctx, addr); {
	case shown == "":
		return link.Reach{Unsure: true}
	case shown != t.status.ClusterID:
		return link.Reach{}
	}
	st, err := t.admin.Status(ctx, addr)
	if err != nil {
		return link.Reach{Unsure: true}
	}
	_, isMember := t.status.Member(st.NodeID) // A node that was removed may still run.
	return link.Reach{Unsure: isMember}
}

// askCluster returns the id of the cluster that a node names without a login, or "".
func (t tracer) askCluster(ctx context.Context, addr string) string {
	anonymous := clusterclient.Admin{Options: t.admin.Options}
	anonymous.Options.Password = ""
	reply, _ := anonymous.Do(ctx, addr, "REDOUBT", "LINK", "HELLO") // A client port answers with an error.
	if r, ok := referral.Parse(reply.Str); ok {
		return r.Cluster
	}
	var hello link.Hello
	_ = json.Unmarshal([]byte(reply.Str), &hello) // Any other reply names no cluster.
	return hello.Cluster
}
