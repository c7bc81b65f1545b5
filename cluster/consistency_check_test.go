package cluster_test

import (
	"errors"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// Equal replicas report nothing, and all nodes detect one that was changed outside the log.
//
//test:race
func TestConsistencyCheck(t *testing.T) {
	tune := func(id string, c *cluster.Config) {
		smallLogs(id, c)
		c.CompareInterval = func() time.Duration { return 5 * time.Second }
	}
	runCluster(t, 3, simtest.Options{Tune: tune, Expected: []string{"the state machines of"}}, func(t testing.TB, s *simtest.Sim) {
		fill(s, "a", 100)
		compared := func(ok func(m *simtest.Member, c cluster.CheckResult) bool) func() bool {
			after := s.WaitLeader().Node().Machine().Index()
			return func() bool {
				return !slices.ContainsFunc(s.Members(), func(m *simtest.Member) bool {
					c := m.Node().CheckResult()
					return c.Index <= after || !ok(m, c)
				})
			}
		}
		agree := func(_ *simtest.Member, c cluster.CheckResult) bool { return len(c.Diverged) == 0 }
		s.WaitFor("a comparison that finds nothing", 20*time.Second, compared(agree))

		odd := follower(s)
		damage(t, odd, "X")
		s.WaitFor("all to find the odd one", 20*time.Second, compared(func(m *simtest.Member, c cluster.CheckResult) bool {
			if m == odd {
				return len(c.Diverged) == 2
			}
			return slices.Equal(c.Diverged, []string{odd.ID})
		}))
	})
}

// damage changes the key a7 of one node outside the log, as faulty memory would.
func damage(t testing.TB, member *simtest.Member, value string) {
	p := command.NewProposal(command.Discard)
	p.AddCall(0, simtest.Call("SETRANGE", "a7", "0", value).Args)
	m := member.Node().Machine()
	entry := fsm.AppendEntryHeader(nil, fsm.EntryHeader{Kind: fsm.EntryCalls})
	if err := m.Apply(m.Index(), append(entry, p.Body...), nil); err != nil {
		t.Error(err)
	}
}

const comparePeriod = time.Minute

func runCompared(t *testing.T, voters int, f func(t testing.TB, s *simtest.Sim)) {
	tune := func(_ string, c *cluster.Config) { c.CompareInterval = func() time.Duration { return comparePeriod } }
	runCluster(t, voters, simtest.Options{Tune: tune, Expected: []string{"the state machines of"}}, func(t testing.TB, s *simtest.Sim) {
		fill(s, "a", 10)
		s.WaitConverged()
		f(t, s)
	})
}

func isOutvoted(m *simtest.Member) bool { return errors.Is(m.Node().Outvoted(), cluster.ErrOutvoted) }

func TestOutvotedLeaderGivesWayUntilARestartCuresIt(t *testing.T) {
	runCompared(t, 3, func(t testing.TB, s *simtest.Sim) {
		odd := s.WaitLeader()
		damage(t, odd, "X")
		s.WaitFor("the verdict", 2*comparePeriod, func() bool { return isOutvoted(odd) })
		s.WaitOtherLeader(odd)
		waitWrite(s)
		if n := odd.Node(); n.Snapshot() == nil || n.WriteBackup(io.Discard) == nil {
			t.Error("the damaged state has been written out")
		}
		if s.WaitLeader().Node().TransferLeadership(within(s, 5*time.Second), odd.ID) == nil {
			t.Error("the outvoted node has been given the leadership")
		}
		odd.Restart(time.Second)
		s.WaitFor("the cure", comparePeriod/2, func() bool { return !isOutvoted(odd) })
		odd.Restart(time.Second)
		if isOutvoted(odd) {
			t.Error("the verdict is back after its end")
		}
	})
}

// The damage is in the node's snapshot, and the node alone has the newest entry when the leader dies.
func TestVerdictOutlastsRestartsAndElections(t *testing.T) {
	runCompared(t, 3, func(t testing.TB, s *simtest.Sim) {
		leader, odd := s.WaitLeader(), follower(s)
		good := restOf(s, leader, odd)[0]
		damage(t, odd, "X")
		if err := odd.Node().Snapshot(); err != nil {
			t.Fatal(err)
		}
		s.WaitFor("the verdict", 2*comparePeriod, func() bool { return isOutvoted(odd) })
		good.Crash()
		odd.Restart(time.Second)
		if !isOutvoted(odd) {
			t.Fatal("a restart has ended the verdict")
		}
		waitWrite(s)
		s.MustWrite("SET", "last", "v")
		leader.Crash()
		good.Start()
		s.WaitFor("the intact node to lead", time.Minute, func() bool { return s.Leader() == good })
		if got, err := good.Read(simtest.Strong, "GET", "last"); err != nil || got[0] != "$v" {
			t.Errorf("the last write: %v, %v", got, err)
		}
		if !isOutvoted(odd) || odd.Node().Stats().Leaderships > 0 {
			t.Error("the outvoted node has served")
		}
	})
}

func TestNodesThatAllDifferGoOn(t *testing.T) {
	for _, voters := range []int{2, 3} {
		runCompared(t, voters, func(t testing.TB, s *simtest.Sim) {
			for _, m := range s.Members() {
				damage(t, m, m.ID)
			}
			s.WaitFor("all to report it", 2*comparePeriod, func() bool {
				return !slices.ContainsFunc(s.Members(), func(m *simtest.Member) bool {
					return len(m.Node().CheckResult().Diverged) < voters-1
				})
			})
			waitWrite(s)
			if slices.ContainsFunc(s.Members(), isOutvoted) {
				t.Error("a node is outvoted without a majority")
			}
		})
	}
}
