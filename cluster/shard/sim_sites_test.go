package shard_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const farNode = "far"

// runSites runs f on a scene of two shards, each with one voter in zone a and a standby in zone b.
func runSites(t *testing.T, seed uint64, f func(s *scene)) {
	opts := simOptions(seed)
	tune := opts.Tune
	opts.Tune = func(id string, c *cluster.Config) {
		tune(id, c)
		c.Placement = cluster.Placement{Zone: "a"}
		if id == farNode {
			c.Placement = cluster.Placement{Zone: "b", Standby: true}
		}
	}
	simtest.RunShards(t, seed, opts, func(c *simtest.Shards) {
		s := &scene{Shards: c, source: c.NewShard(1)}
		s.fixture, s.target = writeFixture(c), c.NewShard(1)
		c.Admin(addFirstNode(s.target))
		for _, each := range c.All() {
			each.Join(farNode)
			each.WaitConverged()
		}
		c.WaitSettled()
		s.request = c.NewMigration(s.source, s.target, quarter(moving))
		f(s)
	})
}

// recoverFarSite loses zone a, and recovers both shards from their standbys.
func (s *scene) recoverFarSite() {
	for _, each := range s.All() {
		each.CrashAll()
	}
	for _, each := range s.All() {
		each.Recover(each.CopyDisks(), each.Member(farNode))
	}
	s.heal()
}

// At whichever point of a move one shard's far site falls behind, the far site has every key that it had before.
func TestSimFarSiteKeepsMovedKeys(t *testing.T) {
	points := testenv.Size([]string{"begin"}, []string{"begin", "mid-copy", "synced", "release", "last-batch", "sweep"})
	for _, step := range points {
		for _, behind := range testenv.Size([]string{"target"}, []string{"target", "source"}) {
			eachSeed(t, behind+"/"+step, 1, func(t *testing.T, seed uint64) {
				runSites(t, seed, func(s *scene) {
					checkFeed := s.startFeed()
					accepted := s.migrateUntil(cutPoint{step, true})
					map[string]*simtest.Shard{"target": s.target, "source": s.source}[behind].Member(farNode).Crash()
					accepted()
					time.Sleep(s.Between(time.Second, 3*time.Second))
					if s.Rand(2) == 0 { // A new leader must not forget the wait.
						s.target.Member("n1").Restart(0)
						time.Sleep(3 * time.Second)
					}
					s.recoverFarSite()
					s.fixture.check()
					checkFeed()
				})
			})
		}
	}
}

func (s *scene) targetStatus() slots.ShardStatus {
	all := s.target.WaitLeader().Manager().Status(context.Background()).Shards
	return all[slices.IndexFunc(all, func(st slots.ShardStatus) bool { return st.Shard == s.target.ID })]
}

// longOutage is longer than any timeout of a move.
const longOutage = 3 * time.Minute

func TestSimSourceKeepsKeysWhileFarSiteIsDown(t *testing.T) {
	eachSeed(t, "down", 1, func(t *testing.T, seed uint64) {
		runSites(t, seed, func(s *scene) {
			accepted := s.migrateUntil(cutPoint{"begin", true})
			s.target.Member(farNode).Crash()
			accepted()
			time.Sleep(longOutage)
			if st := s.targetStatus(); !st.AwaitsFarSite || len(s.source.State().Releases) != 1 {
				t.Errorf("the source has not kept its copy: %+v", st)
			}
			s.recoverFarSite()
			s.fixture.check()
		})
	})
}

func TestSimNoMoveBeginsWhileFarSiteIsDown(t *testing.T) {
	eachSeed(t, "down", 1, func(t *testing.T, seed uint64) {
		runSites(t, seed, func(s *scene) {
			far := s.target.Member(farNode)
			far.Crash()
			s.Admin(s.request)
			time.Sleep(10 * time.Second)
			st := s.targetStatus()
			if !st.Owned.Empty() || !strings.Contains(st.Migrations[0].Error, "far site is behind") {
				t.Errorf("the move has not waited: %+v", st)
			}
			far.Start()
			s.target.WaitFor("the move to end", time.Minute, func() bool { return s.targetStatus().Owned == quarter(moving) })
			s.WaitSettled()
			s.recoverFarSite()
			s.fixture.check()
		})
	})
}
