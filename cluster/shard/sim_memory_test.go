package shard_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/cachekeys"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// A move that would take the target beyond its capacity fails with the figures, before it has logged a batch.
func TestSimMoveBeyondCapacity(t *testing.T) {
	opts := simOptions(1)
	tune := opts.Tune
	opts.Tune = func(id string, c *cluster.Config) {
		tune(id, c)
		c.MemoryLimit = 40 << 20
	}
	runScene(t, 1, opts, func(s *scene) {
		cl := newSlotClient(s.Shards)
		for _, name := range []string{"a", "b", "c"} {
			cl.must(0, "SETRANGE", quarterTags[moving]+name, "4000000", "x")
			cl.must(0, "SETRANGE", quarterTags[1]+name, "4000000", "x") // The target owns this quarter.
		}
		batch := s.Watch(func(step *simtest.Step) bool { return step.On == s.target && step.Op == slots.OpBatch })
		s.Admin(s.request)
		s.WaitSettled()
		s.wantPhase(slots.Failed)
		if why := s.target.Migration(s.request.Migration).Error; !strings.Contains(why, "room for 20.0 MiB") {
			s.T.Errorf("the reason: %s", why)
		}
		select {
		case <-batch:
			s.T.Error("the target has logged a batch")
		case <-time.After(time.Second):
		}
	})
}

// runCacheScene gives each shard 4 MiB beyond its base, and fills the moving quarter with a cache under one hash tag.
func runCacheScene(t *testing.T, f func(s *scene, cl *slotClient)) {
	rule, err := cachekeys.Parse(quarterTags[moving] + "cache:*")
	testenv.Must(t, err)
	opts := simOptions(1)
	tune := opts.Tune
	opts.TuneShard = nil
	opts.Tune = func(id string, c *cluster.Config) {
		tune(id, c)
		c.Eviction = fsm.Eviction{Limit: fsm.MemoryBase + 4<<20, Samples: 5, Cache: rule}
	}
	runScene(t, 1, opts, func(s *scene) {
		cl := newSlotClient(s.Shards)
		for i := range 50 {
			cl.must(0, "SETRANGE", fmt.Sprint(quarterTags[moving], "cache:", i), "100000", "x")
		}
		f(s, cl)
	})
}

// The keys of a move cannot be evicted, so a cache that does not fit whole would leave the target's jobs no room.
func TestSimTaggedCacheDoesNotBeginToMoveWithoutRoom(t *testing.T) {
	runCacheScene(t, func(s *scene, cl *slotClient) {
		cl.must(0, "SETRANGE", quarterTags[1]+"jobs", "2000000", "x")
		batch := s.Watch(func(step *simtest.Step) bool { return step.On == s.target && step.Op == slots.OpBatch })
		s.Admin(s.request)
		s.WaitSettled()
		s.wantPhase(slots.Failed)
		testenv.Contains(s.T, s.target.Migration(s.request.Migration).Error, "do not fit within the target's maxmemory")
		select {
		case <-batch:
			s.T.Error("the target has logged a batch")
		case <-time.After(time.Second):
		}
	})
}
