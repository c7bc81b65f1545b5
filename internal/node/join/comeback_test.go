package join

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/cluster"
)

func TestCheckObsolete(t *testing.T) {
	own := cluster.NodeStatus{ID: "n4", ClusterID: "ours", CommitIndex: 100}
	for want, edit := range map[string]func(*cluster.ClusterStatus){
		"":                       func(*cluster.ClusterStatus) {},
		"belong to cluster ours": func(st *cluster.ClusterStatus) { st.ClusterID = "theirs" },
		"put back from a copy":   func(st *cluster.ClusterStatus) { st.Members[0].AppliedIndex = 99 },
		"runs elsewhere": func(st *cluster.ClusterStatus) {
			st.Members = append(st.Members, cluster.MemberStatus{ID: "n4", State: "follower"})
		},
	} {
		leader := cluster.MemberStatus{ID: "n1", State: "leader", AppliedIndex: 100}
		st := &cluster.ClusterStatus{ClusterID: "ours", LeaderID: "n1", Members: []cluster.MemberStatus{leader}}
		edit(st)
		err := checkObsolete(own, st)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", want, err)
		}
	}
}
