package recovery

import (
	"testing"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestWhyNotRecovered(t *testing.T) {
	st := &cluster.ClusterStatus{NodeID: "n1", Members: []cluster.MemberStatus{{ID: "n1", Problems: []string{"its disk is full"}}}}
	testenv.Contains(t, whyNotRecovered(st), "its disk is full")
	st.LeaderID = "n2"
	st.Members = append(st.Members, cluster.MemberStatus{ID: "n2", State: "leader"})
	testenv.Contains(t, whyNotRecovered(st), "a leader again, node n2")
}
