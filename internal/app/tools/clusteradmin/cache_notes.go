package clusteradmin

import (
	"context"
	"fmt"
	"slices"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/contract/cachekeys"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// CacheNotes names the leaders whose rule for the cache has evicted keys without a TTL. Some caches have no TTLs, so
// that fails no check. There is no note if the user may not run INFO.
func (o *Overview) CacheNotes(ctx context.Context, a *clusterclient.Admin) (notes []string) {
	for shard, st := range o.statuses() {
		leader, led := st.Leader()
		if !led {
			continue
		}
		info, _ := a.Info(ctx, leader.RespAddr, "memory")
		if evicted := cachekeys.SizeIn(info).EvictedPersistent; evicted > 0 {
			notes = append(notes, fmt.Sprintf("%s has evicted %s without a TTL by `%s %s`. If those can be locks, tags or "+
				"sessions, wrap the words of the rule in volatile()", NodeName(shard, leader.ID),
				terminal.Count(evicted, "key"), cachekeys.Setting, info[cachekeys.RuleField]))
		}
	}
	slices.Sort(notes)
	return notes
}
