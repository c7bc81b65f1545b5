package cluster_test

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// The level rises only after the last node is upgraded, and older builds are refused from then on.
func TestRollingUpgrade(t *testing.T) {
	const next = fsm.LevelNewest + 1
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		levels := func() (least, most fsm.Level) {
			least = next + 1
			for _, m := range s.Up() {
				l := m.Node().Machine().Level()
				least, most = min(least, l), max(most, l)
			}
			return least, most
		}
		for _, m := range s.Members() {
			if _, most := levels(); most != fsm.LevelNewest {
				t.Errorf("level %d before %s is upgraded", most, m.ID)
			}
			m.Crash()
			m.Level = next
			time.Sleep(time.Second)
			m.Start()
			s.MustWrite("APPEND", "k", m.ID)
			s.WaitConverged()
			for _, st := range m.Node().ClusterStatus(t.Context()).Members {
				behind := s.Member(st.ID).Level != next
				if said := strings.Contains(strings.Join(st.Problems, " "), "older build"); said != behind {
					t.Errorf("%s is behind: %v, and the status says %v", st.ID, behind, said)
				}
			}
			time.Sleep(2 * time.Second) // give the leader a chance to raise the level too early
		}
		s.WaitFor("the level to rise", 10*time.Second, func() bool { least, _ := levels(); return least == next })
		s.MustWrite("APPEND", "k", "x")
		time.Sleep(time.Second) // all nodes have saved the level

		old := s.NewMember("n4")
		old.Level = fsm.LevelNewest
		old.Start()
		err := s.TryAdmin(cluster.AdminRequest{Op: cluster.OpJoin, Member: old.Self()}, time.Second)
		if err == nil || !strings.Contains(err.Error(), "upgrade the node") {
			t.Errorf("a node of an older build joins: %v", err)
		}
		old.Crash()
		back := follower(s)
		back.Crash()
		back.Level = fsm.LevelNewest
		if err := back.TryStart(); !errors.Is(err, fsm.ErrLevel) {
			t.Errorf("an older build starts on newer data: %v", err)
		}
		back.Level = next
		back.Start()
		s.WaitConverged()
	})
}

// A node that was downgraded while it was down stops at the entry that raises the level.
func TestDowngradedNodeStops(t *testing.T) {
	const next = fsm.LevelNewest + 1
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		late, back := s.Member("n2"), s.Member("n3")
		for _, m := range []*simtest.Member{s.Member("n1"), back} {
			m.Crash()
			m.Level = next
			m.Start()
			s.WaitConverged()
			time.Sleep(2 * time.Second)
		}
		back.Crash()
		back.Level = fsm.LevelNewest
		late.Crash()
		late.Level = next
		late.Start()
		s.WaitFor("the level to rise", 20*time.Second, func() bool { return late.Node().Machine().Level() == next })
		back.Start()
		s.WaitFor("the old build to stop", 20*time.Second, func() bool { return errors.Is(back.Fatal(), fsm.ErrLevel) })
		s.MustWrite("SET", "k", "v")
	})
}

// Without auto-finalize-upgrade, an upgraded node can go back to the old build.
func TestUpgradeWaitsForApproval(t *testing.T) {
	const next = fsm.LevelNewest + 1
	var approved atomic.Bool
	simtest.Run(t, simtest.Options{Tune: func(_ string, c *cluster.Config) { c.AutoFinalize = approved.Load }}, func(s *simtest.Sim) {
		m := s.NewMember("n1")
		m.Bootstrap = true
		for _, m.Level = range []fsm.Level{release.LevelMin, next, release.LevelMin, next} {
			m.Restart(time.Second)
			s.MustWrite("INCR", "k")
			time.Sleep(2 * time.Second) // give the leader a chance to raise the level
		}
		approved.Store(true)
		s.WaitFor("the level to rise", time.Second, func() bool { return m.Node().Machine().Level() == next })
	})
}

// A majority that starts on the log of an old release serves at the lowest level of this one. Neither the setting nor
// the record of the third member holds that back.
func TestOldLogIsRaisedBeforeItIsServed(t *testing.T) {
	for _, old := range []fsm.Level{release.LevelServerIDs, release.Level110} {
		build := old
		tune := func(_ string, c *cluster.Config) { c.Level, c.AutoFinalize = build, func() bool { return false } }
		simtest.Run(t, simtest.Options{Tune: tune}, func(s *simtest.Sim) {
			s.Start(3)
			s.MustWrite("INCR", "k")
			members := s.Members()
			for _, m := range members {
				m.Crash()
			}
			build = fsm.LevelNewest
			members[0].Start()
			members[1].Start()
			if got := s.WaitLeader().Node().Machine().Level(); got != release.LevelMin {
				t.Errorf("a log of level %d is served at level %d", old, got)
			}
			s.MustWrite("INCR", "k")
			members[2].Start()
		})
	}
}
