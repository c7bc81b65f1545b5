package shardadmin

import (
	"context"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/clientuse"
)

// proxyLeaveMax is how long a proxy may need a removed shard, to learn what became of its last writes there.
const proxyLeaveMax = time.Minute

// warnOfStrandedProxies names the proxies that know the other shards only for as long as they run.
func (o *Operation) warnOfStrandedProxies(ctx context.Context, st *slots.Status, leaving string) {
	var staying []string
	var answering []slots.ShardStatus
	for _, s := range st.Shards {
		if s.Shard != leaving {
			staying = append(staying, s.Shard)
		}
		if s.Error == "" {
			answering = append(answering, s)
		}
	}
	if hosts := askClients(ctx, o.Admin, answering...).stranded(staying); len(hosts) > 0 {
		o.printf("Warning: after a restart, the proxies at %s could find no other shard than %s.\n"+
			"Add nodes of another shard to their --nodes.", hostList(hosts), Name(leaving))
	}
}

// stranded returns the hosts of the proxies whose --nodes are not known to reach a shard that stays.
func (c *clients) stranded(staying []string) []string {
	telling := c.proxyHosts(func(p clientuse.Proxy) bool { return len(p.Seeds) > 0 })
	return c.proxyHosts(func(p clientuse.Proxy) bool {
		if len(p.Seeds) == 0 {
			return !slices.Contains(telling, p.Host)
		}
		return !slices.ContainsFunc(p.Seeds, func(id string) bool { return slices.Contains(staying, id) })
	})
}

// awaitProxies waits until the proxies have left a removed shard, because its nodes are stopped next.
func (o *Operation) awaitProxies(ctx context.Context, removed slots.ShardStatus) error {
	end := time.Now().Add(min(proxyLeaveMax, o.Patience))
	return o.await(ctx, func() error {
		hosts := askClients(ctx, o.Admin, removed).proxyHosts(routes)
		if len(hosts) == 0 || time.Now().After(end) {
			return nil
		}
		return notYetf("the proxies at %s still use shard %s", hostList(hosts), Name(removed.Shard))
	})
}
