package shard_test

import (
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// cutPoint is a step of the protocol, at the moment when it is appended to the log or when it is applied.
type cutPoint struct {
	step    string
	applied bool
}

var protocolSteps = []string{
	"migrate", "begin", "mid-copy", "synced", "release", "last-batch", "source-observes", "target-observes", "sweep",
}

// nameOfStep returns one of protocolSteps, or another name.
func nameOfStep(s *simtest.Step) string {
	switch {
	case s.Batch.Final():
		return "last-batch"
	case s.Batch.Synced:
		return "synced"
	case s.Batch.Seq == 3:
		return "mid-copy"
	case s.Op == slots.OpObserve && len(s.After.Releases) < len(s.Before.Releases):
		return "source-observes"
	case s.Op == slots.OpObserve && s.Before.Import != nil && s.After.Import == nil:
		return "target-observes"
	}
	return string(s.Op)
}

func (p cutPoint) String() string {
	if p.applied {
		return p.step + "-applied"
	}
	return p.step + "-appended"
}

// eachPoint runs f at every cutPoint. Under -short it does so only at the given ones.
func eachPoint(t *testing.T, name string, f func(s *scene, p cutPoint), short ...cutPoint) {
	var all []cutPoint
	for _, step := range protocolSteps {
		all = append(all, cutPoint{step, false}, cutPoint{step, true})
	}
	for _, p := range testenv.Size(short, all) {
		eachSeed(t, name+"/"+p.String(), 1, func(t *testing.T, seed uint64) {
			runScene(t, seed, simOptions(seed), func(s *scene) { f(s, p) })
		})
	}
}

// migrateUntil starts the scene's migration and returns at the given point. The request may not have been answered by
// then, so it also returns a function that waits for that.
func (s *scene) migrateUntil(p cutPoint) (accepted func()) {
	total.Faults.Add("at a step of a move")
	s.T.Helper()
	// A stalled checker may first see an entry when it is applied.
	reached := s.Watch(func(step *simtest.Step) bool { return (step.Applied || !p.applied) && nameOfStep(step) == p.step })
	accepted = s.background(func() {
		if err := s.TryAdmin(s.request, time.Minute); err != nil {
			s.Violation("the migration was not accepted: %v", err)
		}
	})
	select {
	case <-reached:
	case <-time.After(time.Minute):
		s.T.Fatalf("the migration did not reach %s", p)
	}
	if !p.applied { // The entry may have reached any number of disks.
		time.Sleep(s.Between(0, 2*time.Millisecond))
	}
	return accepted
}

// outage waits for a time that is sometimes longer than all timeouts of a move.
func (s *scene) outage() {
	time.Sleep(s.Between(0, []time.Duration{time.Second / 4, time.Second, 4 * time.Second, 20 * time.Second}[s.Rand(4)]))
}

func killLeaders(shards ...*simtest.Shard) {
	for _, s := range shards {
		s.WaitLeader().Crash()
	}
}

// isolateLeader cuts a leader off from its followers, but not from its clients or from other shards.
func isolateLeader(s *simtest.Shard) {
	leader := s.WaitLeader()
	for _, m := range s.Members() {
		s.Net.Cut(leader.ID, m.ID)
	}
}

func setFreeSpace(s *simtest.Shard, bytes uint64) {
	for _, m := range s.Members() {
		m.Disk().SetFree(bytes)
	}
}

var cutFaults = map[string]func(s *scene){
	"kill-source":    func(s *scene) { killLeaders(s.source) },
	"kill-target":    func(s *scene) { killLeaders(s.target) },
	"kill-both":      func(s *scene) { killLeaders(s.source, s.target) },
	"isolate-source": func(s *scene) { isolateLeader(s.source) },
	"isolate-target": func(s *scene) { isolateLeader(s.target) },
	"partition":      func(s *scene) { s.Cut(s.source, s.target) },
	"full-disk": func(s *scene) {
		setFreeSpace(s.target, 1)
		// Nodes look at their disks only now and then. A slow network keeps the move from ending before that.
		s.Net.SetDelay(100*time.Millisecond, 200*time.Millisecond)
		time.Sleep(time.Second)
	},
	"power-cut": func(s *scene) {
		for _, each := range s.All() {
			each.CrashAll()
		}
	},
}

// underLoad runs f while clients work on a moving slot and on another one, heals the cluster and checks all data.
func (s *scene) underLoad(f func()) {
	s.T.Helper()
	checkFeed := s.startFeed()
	onMoving, onStaying := s.startWorkload(moving, 4, s.history), s.startWorkload(staying, 1, s.history)
	f()
	s.heal()
	onMoving.check()
	onStaying.check()
	s.fixture.check()
	checkFeed()
	for _, each := range s.All() {
		each.WaitConverged()
	}
}

// A migration succeeds and loses nothing, whichever fault hits it at whichever point.
func TestSimCut(t *testing.T) {
	short := map[string][]cutPoint{"kill-both": {{"release", true}}, "power-cut": {{"last-batch", false}}}
	for name, inject := range cutFaults {
		eachPoint(t, name, func(s *scene, p cutPoint) {
			s.underLoad(func() {
				s.Net.SetDuplicates(float64(s.Rand(2)) / 4)
				accepted := s.migrateUntil(p)
				inject(s)
				s.outage()
				setFreeSpace(s.target, 0)
				s.HealAll()
				accepted()
			})
			s.wantPhase(slots.Done)
		}, short[name]...)
	}
}

// The slots stay if a cancellation is acknowledged, and move if it is refused.
func TestSimCancel(t *testing.T) {
	eachPoint(t, "cancel", func(s *scene, p cutPoint) {
		want := slots.Canceled
		s.underLoad(func() {
			defer s.migrateUntil(p)()
			if s.target.WaitLeader().Manager().Admin(s.T.Context(), cancelRequest(s.request)) != nil {
				want = slots.Done
			}
		})
		s.wantPhase(want)
	}, cutPoint{"release", false})
}

// Keys that have expired at the source stay gone at a target whose clocks are behind.
func TestSimClocksDiffer(t *testing.T) {
	testenv.FullOnly(t, "TestSimCut")
	eachSeed(t, "ahead", 2, func(t *testing.T, seed uint64) {
		runScene(t, seed, simOptions(seed), func(s *scene) {
			setAhead := func(d time.Duration) {
				for _, m := range s.source.Members() {
					m.Clock.Set(d)
				}
				time.Sleep(5 * time.Second)
			}
			setAhead(700 * time.Millisecond) // Slots cannot move back beyond the clock tolerance.
			s.underLoad(func() {
				for range 2 {
					s.Migrate(s.source, s.target, quarter(moving))
					s.Migrate(s.target, s.source, quarter(moving))
				}
			})
			setAhead(3 * time.Second)
			s.underLoad(func() { s.Migrate(s.source, s.target, quarter(moving)) })
		})
	})
}
