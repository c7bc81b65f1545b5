package join

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// The leader in this test never removes the node, so one that needs a removal runs out of time.
func TestLeaveCluster(t *testing.T) {
	t.Parallel()
	m := openMember(t, Config{}, nil)
	testenv.Must(t, m.dir.SetClusterID("ours"))
	testenv.Must(t, m.dir.Close())
	type status = cluster.ClusterStatus
	listing := func(self cluster.MemberStatus, level fsm.Level) func(*status) {
		return func(st *status) {
			self.ID = "n1"
			st.Members = append(st.Members, self)
			st.Level = uint32(level)
		}
	}
	const gone, outOfTime = cluster.StateUnreachable, "no leader was found"
	for name, c := range map[string]struct {
		edit func(*status)
		want string
	}{
		"it is not listed":     {func(*status) {}, ""},
		"a recovered cluster":  {func(st *status) { st.ClusterID = recoveredID }, ""},
		"another cluster":      {func(st *status) { st.ClusterID = "theirs" }, "belongs to cluster ours"},
		"no leader":            {func(st *status) { st.LeaderID = "" }, "the cluster has no leader"},
		"it runs":              {listing(cluster.MemberStatus{State: "follower"}, fsm.LevelZones), "runs elsewhere"},
		"a voter":              {listing(cluster.MemberStatus{State: gone, Voter: true}, fsm.LevelZones), outOfTime},
		"a non-voter":          {listing(cluster.MemberStatus{State: gone}, fsm.LevelZones), outOfTime},
		"a standby":            {listing(cluster.MemberStatus{State: gone, Standby: true}, fsm.LevelZones), ""},
		"a standby that votes": {listing(cluster.MemberStatus{State: gone, Standby: true, Voter: true}, fsm.LevelZones), outOfTime},
		"a standby, too early": {listing(cluster.MemberStatus{State: gone, Standby: true}, fsm.LevelZones-1), outOfTime},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				st := ledBy("n2", "ours")
				c.edit(st)
				cfg := m.cfg
				cfg.Ask = otherNodes{otherAddr: st}.ask
				ctx, cancel := context.WithTimeout(t.Context(), rejoinTimeout)
				defer cancel()
				wantError(t, New(cfg).leaveCluster(ctx, "n1", []string{otherAddr}), c.want)
			})
		})
	}
}

func TestCheckAlone(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		other  *cluster.ClusterStatus
		expect int
		want   string
	}{
		"the other is empty":        {&cluster.ClusterStatus{NodeID: "n2"}, 2, ""},
		"the other is a stranger":   {ledBy("n2", "theirs"), 2, ""},
		"the other is silent":       {nil, 2, "no answer"},
		"the cluster has grown":     {ledBy("n2", "ours"), 2, "knows a later state"},
		"the cluster was recovered": {ledBy("n2", recoveredID), 2, "knows a later state"},
		"join names too few":        {&cluster.ClusterStatus{NodeID: "n2"}, 3, "ask for 3 nodes"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := openMember(t, Config{Addrs: []string{otherAddr}, Expect: c.expect}, otherNodes{otherAddr: c.other})
			testenv.Must(t, m.dir.SetClusterID("ours"))
			wantError(t, m.checkAlone(t.Context()), c.want)
		})
	}
}
