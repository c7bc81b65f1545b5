package simload

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/writebehind"
)

// CachePause is the writebehind.Options.Pause of the simulations.
const CachePause = 30 * time.Millisecond

// CacheConn returns the connection of a write-behind cache. It offers a write to each shard until one owns the key.
func CacheConn(shards func() map[string]*simtest.Sim) FeedConn {
	write := func(words ...string) command.Outcome {
		all := shards()
		for _, stream := range slices.Sorted(maps.Keys(all)) {
			got := anyMember(all[stream]).Write(words...)
			if got.Outcome == command.Unknown {
				return got.Outcome
			}
			if got.Outcome == command.Applied && !strings.HasPrefix(got.Replies[0], "-") {
				return got.Outcome
			}
		}
		return command.Refused
	}
	return FeedConn{Shards: shards, Writes: write}
}

// StartCache runs a write-behind cache. stop ends it, and may be called again. finish does that too, and checks it.
func StartCache(o writebehind.Options) (stop func(), finish func() writebehind.Counts) {
	cache := writebehind.New(o)
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { cache.Run(ctx) })
	stop = func() {
		cancel()
		wg.Wait()
	}
	return stop, func() writebehind.Counts {
		stop()
		ctx, cancel := context.WithTimeout(context.Background(), finishLimit)
		defer cancel()
		if err := cache.Finish(ctx); err != nil {
			o.Violation("%v", err)
		}
		return cache.Counts()
	}
}
