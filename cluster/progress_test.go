package cluster_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
)

// One missing entry on an idle cluster makes a follower stuck, on every node's status, until it has that entry.
func TestFollowerLacksOneEntry(t *testing.T) {
	runCluster(t, 3, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		s.WaitConverged()
		full := follower(s)
		full.Disk().SetFree(spaceCritical)
		time.Sleep(observeTime)
		if d := full.Node().StuckFor(); d != 0 {
			t.Errorf("it lacks nothing, but has been stuck for %s", d)
		}
		s.MustWrite("SET", "k", "v")
		s.WaitFor("the follower to be stuck", observeTime, func() bool { return full.Node().StuckFor() >= cluster.StuckAfter })
		for _, m := range s.Up() {
			st := m.Node().ClusterStatus(context.Background())
			row, _ := st.Member(full.ID)
			if st.CanLose != 0 || row.Stuck == nil || !strings.Contains(row.Stuck.Cause, "disk") {
				t.Errorf("%s can lose %d, and says %q", m.ID, st.CanLose, row.Problems)
			}
			if unready := m.Node().StuckAlone() != nil; unready != (m == full) {
				t.Errorf("%s sends its clients away: %t", m.ID, unready)
			}
		}
		full.Disk().SetFree(spaceEnough)
		s.WaitConverged()
		if d := full.Node().StuckFor(); d != 0 {
			t.Errorf("it has caught up, but has been stuck for %s", d)
		}
	})
}
