package importer

import (
	"context"
	"fmt"
	"strconv"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// evictions has the number of keys that the leader of each shard has evicted, by the leader's address.
type evictions map[string]int64

// readEvictions asks each shard, unless --lose-evicted-keys makes the counts needless.
func (im *importer) readEvictions(ctx context.Context) (evictions, error) {
	if im.opts.LoseEvictedKeys {
		return nil, nil
	}
	return im.countEvictions(ctx)
}

// acceptsAsEvicted reports whether --lose-evicted-keys was given, and the leaders have evicted at least that many keys.
func (im *importer) acceptsAsEvicted(ctx context.Context, keys int64) bool {
	if !im.opts.LoseEvictedKeys {
		return false
	}
	counts, _ := im.countEvictions(ctx) // Without the counts no key is excused.
	for _, n := range counts {
		keys -= n
	}
	return keys <= 0
}

func (im *importer) countEvictions(ctx context.Context) (evictions, error) {
	shards, err := clusterclient.FetchSlotMap(ctx, im.Admin)
	if err != nil {
		return nil, err
	}
	counts := evictions{}
	for _, s := range shards {
		leader, err := s.Admin.LeaderAddr(ctx)
		if err != nil {
			return nil, err
		}
		info, err := s.Admin.Info(ctx, leader, "stats")
		if err != nil {
			return nil, err
		}
		counts[leader], _ = strconv.ParseInt(info["evicted_keys"], 10, 64)
	}
	return counts, nil
}

// watchEvictions returns a function that fails if the cluster has evicted keys since. The checks of memory are only
// estimates, and a cluster that evicts makes room in silence, at the cost of imported keys or of its own.
func (im *importer) watchEvictions(ctx context.Context) (check func() error, _ error) {
	before, err := im.readEvictions(ctx)
	return func() error {
		after, err := im.readEvictions(ctx)
		for leader, n := range after {
			if n > before[leader] { // A new leader counts from 0, which errs on the safe side.
				return fmt.Errorf("%s has evicted %d keys, so the cluster may lack some of the source's or of its own; %s",
					leader, n-before[leader], evictionHint)
			}
		}
		return err
	}, err
}

const evictionHint = "raise maxmemory, or accept that with --lose-evicted-keys"

// checkNoEvictionAhead fails if the cluster would evict keys as soon as a live import ends. Until then it evicts none.
func (im *importer) checkNoEvictionAhead(ctx context.Context, leader string) error {
	info, err := im.Info(ctx, leader, "memory")
	limit, _ := strconv.ParseInt(info["maxmemory"], 10, 64)
	used, _ := strconv.ParseInt(info["used_memory_dataset"], 10, 64)
	if err != nil || im.opts.LoseEvictedKeys || limit == 0 || used <= limit || info["maxmemory_policy"] == "noeviction" {
		return err
	}
	return fmt.Errorf("the keys take %s, so the cluster would evict some to get below %s; %s",
		terminal.FormatBytes(used), terminal.FormatBytes(limit), evictionHint)
}
