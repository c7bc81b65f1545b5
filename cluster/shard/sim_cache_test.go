package shard_test

import (
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/simload"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/testkit/feedcheck"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/internal/testkit/writebehind"
)

// The keys of a write-behind cache move to a shard that is younger than its group, and on again.
func TestSimGroupFollowsItsKeys(t *testing.T) {
	testenv.FullOnly(t, "TestFeedRefusesAtANewShard of package fsm")
	eachSeed(t, "new shard", 2, func(t *testing.T, seed uint64) {
		runScene(t, seed, simOptions(seed), func(s *scene) {
			stop, finish := simload.StartCache(writebehind.Options{
				Prefix: quarterTags[moving] + "cache:", Pause: simload.CachePause, Rand: s.Rand, Violation: s.Violation,
				Connect: func() feedcheck.Conn { return feedConn{simload.CacheConn(s.cacheStreams), s} },
			})
			s.OnClose(stop)
			time.Sleep(s.Between(3*time.Second, 5*time.Second))
			joining := s.NewShard(3)
			s.Admin(addFirstNode(joining))
			s.Migrate(s.source, joining, quarter(moving))
			s.InjectFaults(15*time.Second, simtest.LinkFaults)
			s.heal()
			s.Migrate(joining, s.target, quarter(moving))
			time.Sleep(5 * time.Second)
			counts := finish()
			t.Logf("%+v", counts)
			s.operations += counts.Writes + counts.Records
		})
	})
}

func (s *scene) cacheStreams() map[string]*simtest.Sim {
	streams := map[string]*simtest.Sim{}
	for _, each := range s.Active() {
		streams[changefeed.StreamName(writebehind.Name, each.ID)] = each.Sim
	}
	return streams
}
