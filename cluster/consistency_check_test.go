package cluster_test

import (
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
		change := func(words ...string) {
			p := command.NewProposal(command.Discard)
			p.AddCall(0, simtest.Call(words...).Args)
			m := odd.Node().Machine()
			entry := fsm.AppendEntryHeader(nil, fsm.EntryHeader{Kind: fsm.EntryCalls})
			if err := m.Apply(m.Index(), append(entry, p.Body...), nil); err != nil {
				t.Error(err)
			}
		}
		change("SETRANGE", "a7", "0", "X")
		s.WaitFor("all to find the odd one", 20*time.Second, compared(func(m *simtest.Member, c cluster.CheckResult) bool {
			if m == odd {
				return len(c.Diverged) == 2
			}
			return slices.Equal(c.Diverged, []string{odd.ID})
		}))
	})
}
