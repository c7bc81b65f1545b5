package shardadmin

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/contract/clientuse"
	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
)

const (
	hostsShownMax = 10
	rehearsal     = `To rehearse, run "redoubt cluster config set cluster-enforce-slots yes"; that can be undone.
CONFIG RESETSTAT on every node starts this list anew.`
)

// clients is what some nodes know of their clients.
type clients struct {
	slots.ClientUse
	clientuse.Ports
	// unknown has a reason for each node that has not told everything.
	unknown []string
}

func askClients(ctx context.Context, a *clusterclient.Admin, shards ...slots.ShardStatus) *clients {
	all := &clients{ClientUse: slots.ClientUse{CrossSlot: map[string]int64{}}}
	all.Unshardable = map[string][]string{}
	for _, s := range shards {
		for _, addr := range a.ForShard(&s).Addrs() {
			reply, err := a.QuickInspect(ctx, addr, "REDOUBT", "SHARDS", "CLIENTS")
			if err == nil {
				err = all.add(reply.Str)
			}
			if err != nil {
				all.unknown = append(all.unknown, fmt.Sprintf("the node at %s does not tell what its clients do: %v", addr, err))
			}
		}
	}
	return all
}

func (c *clients) add(reply string) error {
	var use struct {
		slots.ClientUse
		clientuse.Ports
	}
	if err := json.Unmarshal([]byte(reply), &use); err != nil {
		return err
	}
	for name, calls := range use.CrossSlot {
		c.CrossSlot[name] += calls
	}
	c.Using = append(c.Using, use.Using...)
	c.Asking = append(c.Asking, use.Asking...)
	c.Standalone = append(c.Standalone, use.Standalone...)
	c.HTTP = append(c.HTTP, use.HTTP...)
	c.Refused = append(c.Refused, use.Refused...)
	c.Proxies = append(c.Proxies, use.Proxies...)
	for habit, hosts := range use.Unshardable {
		c.Unshardable[habit] = append(c.Unshardable[habit], hosts...)
	}
	return nil
}

func (c *clients) proxyHosts(wanted func(clientuse.Proxy) bool) (hosts []string) {
	for _, p := range c.Proxies {
		if wanted(p) {
			hosts = append(hosts, p.Host)
		}
	}
	return hosts
}

func routes(p clientuse.Proxy) bool { return p.Routes }

// checkClients prints what new shards will break for the running applications, and refuses that if it is asked to.
func (o *Operation) checkClients(ctx context.Context, st *slots.Status, chosen []*candidate) error {
	own := clusterclient.FindShard(st, st.Self)
	c := askClients(ctx, o.Admin, *own)
	var breaks, unknown []string
	if st.Cluster == "" {
		keyspace, _ := o.Info(ctx, o.ForShard(own).Addr, "keyspace") // A user who may not ask is not warned of databases.
		breaks, unknown = c.brokenByShards(keyspace), c.unknown
		if hosts := c.proxyHosts(routes); len(hosts) > 0 {
			o.printf("\nThe proxies at %s can serve shards, but their applications get CROSSSLOT for keys of several slots.\n"+
				"With --split-without-atomicity-or-order, a proxy splits MGET, MSET, DEL and the like.", hostList(hosts))
		}
	}
	if hosts := c.proxyHosts(func(p clientuse.Proxy) bool { return p.SlowPipelines }); len(hosts) > 0 {
		o.printf("Warning: the proxies at %s get long pipelines, which will wait for a commit at each change of shard.\n"+
			"One that outlasts its library's timeout fails. Give its keys one hash tag, or send it in parts.", hostList(hosts))
	}
	for _, line := range c.reorderingProxies() {
		o.printf("Warning: %s.\nWith shards, a job can then arrive before the data that were written in front of it. Remove that flag.", line)
	}
	for _, added := range chosen {
		breaks = append(breaks, c.shutOutBy(added)...)
	}
	for _, why := range unknown {
		o.printf("Warning: %s.", why)
	}
	if len(breaks) > 0 {
		o.printf("\nWHAT WILL BREAK, going by the clients since the nodes started:")
		for _, text := range breaks {
			o.printf("  - %s", text)
		}
		if st.Cluster == "" {
			o.printf(rehearsal)
		}
	}
	if reasons := append(breaks, unknown...); o.ProtectClients && len(reasons) > 0 {
		return fmt.Errorf("nothing was changed, because of --protect-clients: %s", strings.Join(reasons, "; "))
	}
	return nil
}

// reorderingProxies names the proxies that keep only the order of each slot, or that do not say.
func (c *clients) reorderingProxies() []string {
	withOrder := func(order string) string {
		return hostList(c.proxyHosts(func(p clientuse.Proxy) bool { return p.About != nil && p.About.Order == order }))
	}
	return slices.Concat(
		lineIfAny("the proxies at %s have --pipeline-order slot or --split-without-atomicity-or-order", withOrder("slot")),
		lineIfAny("the proxies at %s are older than 1.3.0, and may have --pipeline-order slot, as init and the package set it", withOrder("")),
	)
}

// brokenByShards takes the fields of INFO keyspace.
func (c *clients) brokenByShards(keyspace map[string]string) []string {
	names := slices.SortedFunc(maps.Keys(c.CrossSlot), func(a, b string) int {
		return cmp.Or(cmp.Compare(c.CrossSlot[b], c.CrossSlot[a]), cmp.Compare(a, b))
	})
	for i, name := range names {
		names[i] = fmt.Sprintf("%s (%d)", strings.ToUpper(name), c.CrossSlot[name])
	}
	plain := slices.DeleteFunc(slices.Clone(c.Using), func(host string) bool { return slices.Contains(c.Asking, host) })
	dbs := slices.DeleteFunc(slices.Sorted(maps.Keys(keyspace)), func(db string) bool { return db == "db0" })
	if len(c.proxyHosts(routes)) > 0 { // A proxy selects them.
		dbs = nil
	}
	return slices.Concat(
		lineIfAny("Proxies that cannot route, and will fail every command unless they have a login, at %s",
			hostList(c.proxyHosts(func(p clientuse.Proxy) bool { return !p.Routes }))),
		c.refusedByProxies(),
		lineIfAny("Clients of the standalone port, which will serve only proxies, at %s", hostList(c.Standalone)),
		lineIfAny("Clients of the nodes' HTTP API, which will need that of a proxy, at %s", hostList(c.HTTP)),
		lineIfAny("Calls with keys in several slots, which will get CROSSSLOT: %s", strings.Join(names, ", ")),
		lineIfAny("Clients that never asked for the slots, and so will not follow them, at %s", hostList(plain)),
		lineIfAny("Keys in %s, which most cluster clients cannot select", strings.Join(dbs, ", ")),
	)
}

// refusedByProxies has a line for each thing that applications do and that their proxies refuse with shards.
func (c *clients) refusedByProxies() (lines []string) {
	for _, habit := range slices.Sorted(maps.Keys(c.Unshardable)) {
		lines = append(lines, fmt.Sprintf("Applications that use %s, which is refused with shards, behind the proxies at %s",
			habit, hostList(c.Unshardable[habit])))
	}
	return lines
}

// BrokenByRehearsal names the applications behind proxies that cluster-enforce-slots will end, because a proxy
// rehearses all its rules for shards. The list is empty if there are shards already.
func BrokenByRehearsal(ctx context.Context, a *clusterclient.Admin) ([]string, error) {
	st, err := clusterclient.Shards(ctx, a)
	if err != nil || st.Cluster != "" {
		return nil, err
	}
	c := askClients(ctx, a, st.Shards...)
	return append(c.refusedByProxies(), c.unknown...), nil
}

// shutOutBy names the proxies for which a new shard has no port.
func (c *clients) shutOutBy(added *candidate) (lines []string) {
	for _, port := range []string{"standalone-port", "tls-standalone-port"} {
		needsPort := func(p clientuse.Proxy) bool { return p.Routes && p.TLS == strings.HasPrefix(port, "tls-") }
		if hosts := c.proxyHosts(needsPort); len(hosts) > 0 && added.profile != nil && added.profile.settings[port] == "0" {
			lines = append(lines, fmt.Sprintf("The proxies at %s, because %s has no %s", hostList(hosts), added.admin.Addr, port))
		}
	}
	return lines
}

// ShutOut returns a finding if the shards have just refused clients that take them for a single server.
func ShutOut(ctx context.Context, a *clusterclient.Admin, st *slots.Status) []finding.Finding {
	hosts := askClients(ctx, a, st.Shards...).Refused
	if len(hosts) == 0 {
		return nil
	}
	text := fmt.Sprintf("within the last minute, the shards have refused a standalone client, an HTTP client or a proxy "+
		"that cannot route, at %s: give it a proxy that has a login", hostList(hosts))
	return []finding.Finding{{Topic: finding.Connections, Text: text}}
}

func lineIfAny(format, list string) []string {
	if list == "" {
		return nil
	}
	return []string{fmt.Sprintf(format, list)}
}

func hostList(hosts []string) string {
	hosts = slices.Compact(slices.Sorted(slices.Values(hosts)))
	if more := len(hosts) - hostsShownMax; more > 0 {
		hosts = append(hosts[:hostsShownMax], fmt.Sprintf("and %d more", more))
	}
	return strings.Join(hosts, ", ")
}
