package join

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// The cluster accepts each join, but sends no configuration.
func TestRemovalDuringTheFirstCopy(t *testing.T) {
	ours := ledBy("n2", "ours")
	lists, omits := answers(otherAddr, with(ours, runningSelf)), answers(otherAddr, ours)
	for name, c := range map[string]struct {
		given   []setup
		reports int
	}{
		"it is still listed":       {given(lists), 0},
		"it was removed":           {given(omits), 1},
		"another address is down":  {given(omits, silent(thirdAddr)), 1},
		"one of two nodes lags":    {given(omits, answers(thirdAddr, with(ours, runningSelf))), 0},
		"the node asked is alone":  {given(answers(otherAddr, leaderless("n2", "ours"))), 0},
		"its copy is complete":     {given(omits, admits), 0},
		"it has not asked to join": {nil, 0},
		"discovery asks again":     {given(omits, expects(3)), 0},
	} {
		play(t, name, c.given, func(s *scene) {
			s.run(2 * watchPause)
			s.wantLogged("has removed this node", c.reports)
			if why := s.why(); strings.Contains(why, "has removed this node") != (c.reports > 0) {
				s.t.Errorf("the reason is %q", why)
			}
		})
	}
}

// A node without join was told its cluster by a command. The node that it asks may have lagged.
func TestReportOfAnEarlyRemovalIsWithdrawn(t *testing.T) {
	play(t, "", nil, func(s *scene) {
		ours := ledBy("n2", "ours")
		s.others[otherAddr] = ours
		s.leader = "n2"
		s.start()
		testenv.Must(s.t, s.Join(s.t.Context(), otherAddr))
		for _, listed := range []bool{false, true, false} {
			s.edit(func() {
				s.others[otherAddr] = ours
				if listed {
					s.others[otherAddr] = with(ours, runningSelf)
				}
			})
			time.Sleep(watchPause)
			synctest.Wait()
			if why := s.why(); strings.Contains(why, "has removed") == listed {
				s.t.Errorf("listed is %t, and the reason is %q", listed, why)
			}
		}
	})
}
