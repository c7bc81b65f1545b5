package shard_test

import (
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/slots"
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
