package health

import (
	"encoding/json"
	"errors"
	"testing"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/transport"
)

// n1 copies the log of a recovered cluster that n2 leads, and has come to the members of the lost one.
func TestNodeThatCatchesUpClaimsNoLostMajority(t *testing.T) {
	nodes := cluster{
		"n1": {ID: "n1", State: "follower", LeaderID: "n2", AppliedIndex: 5, Loading: true},
		"n2": {ID: "n2", State: "leader", LeaderID: "n2", AppliedIndex: 9},
	}
	today := api.ClusterStatus{NodeID: "n2", LeaderID: "n2", Quorum: 1, Members: []api.MemberStatus{
		{ID: "n1", State: "follower", Standby: true}, {ID: "n2", State: "leader", Voter: true},
	}}
	collect := func(leaderTells bool) api.ClusterStatus {
		network := parttest.Network(func(to transport.Target, method byte, req []byte) ([]byte, error) {
			switch {
			case method != peerrpc.MethodClusterStatus:
				return nodes.answer(to, method, req)
			case leaderTells:
				return json.Marshal(today)
			}
			return nil, errors.New("unknown method")
		})
		r := &parttest.Raft{Servers: parttest.Voters("n1", "n2", "n3", "n4", "n5"), Leader: "n2"}
		return New(Config{
			SavedRespAddr: func(id string) string { return id + ":6379" },
			ID:            "n1", Profile: parttest.Profile, Raft: r.View(), State: parttest.State{}, Probes: nodes,
			RPC: r.Client("n1", network), Life: parttest.Life(t), Clock: parttest.Clock{},
		}, nodes).Collect(t.Context(), false)
	}
	if st := collect(true); st.NodeID != "n1" || len(st.Members) != 2 || len(st.Problems) != 0 {
		t.Errorf("%+v", st)
	}
	if st := collect(false); !only(st.Problems, "node n1 is behind") {
		t.Errorf("under a leader of an older build: %q", st.Problems)
	}
}
