package clusteradmin

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/cluster"
)

func TestPlanRemoval(t *testing.T) {
	// Each letter is a member, named by its position: a Voter, a Dead voter, a Witness or a Standby.
	for _, c := range []struct{ members, id, want string }{
		{"VVV", "0", "Leads:true Voters:2 Reachable:2 Quorum:2 CanLose:0"},
		{"VVVVD", "4", "Leads:false Voters:4 Reachable:4 Quorum:3 CanLose:1"},
		{"VVVS", "3", "Voters:3 Reachable:3 Quorum:2 CanLose:1"},
		{"VVD", "1", "only 1 of 2 voters would be reachable"},
		{"VWS", "0", "only witnesses"},
		{"VS", "0", "last voter"},
		{"VVV", "7", "no such node"},
	} {
		st := &cluster.ClusterStatus{LeaderID: "0"}
		for i, kind := range c.members {
			m := cluster.MemberStatus{ID: fmt.Sprint(i), State: "follower", Voter: kind != 'S', Witness: kind == 'W'}
			if kind == 'D' {
				m.State = "unreachable"
			}
			st.Members = append(st.Members, m)
		}
		plan, err := planRemoval(st, c.id)
		if got := fmt.Sprintf("%+v %v", plan, err); !strings.Contains(got, c.want) {
			t.Errorf("%s without %s: %s, want %s", c.members, c.id, got, c.want)
		}
	}
}
