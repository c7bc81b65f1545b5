package health

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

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

func TestNoRecoveryIsAdvisedUnderALeader(t *testing.T) {
	profile := parttest.Profile
	profile.LeaderLease = 2 * time.Second
	for name, c := range map[string]struct {
		own      api.NodeStatus
		disaster bool
	}{
		"leads":              {api.NodeStatus{State: "leader", LeaderID: "n1"}, false},
		"hears its leader":   {api.NodeStatus{State: "follower", LeaderID: "n2", LastContactMillis: 150}, false},
		"remembers a leader": {api.NodeStatus{State: "follower", LeaderID: "n2", LastContactMillis: 2500}, true},
		"has never heard it": {api.NodeStatus{State: "follower", LeaderID: "n2", LastContactMillis: -1}, true},
		"has just resigned":  {api.NodeStatus{State: "follower"}, true},
	} {
		c.own.ID = "n1"
		nodes := cluster{"n1": c.own}
		r := &parttest.Raft{Servers: parttest.Voters("n1", "n2", "n3")}
		st := New(Config{
			SavedRespAddr: func(id string) string { return id + ":6379" },
			ID:            "n1", Profile: profile, Raft: r.View(), State: parttest.State{}, Probes: nodes,
			RPC: r.Client("n1", parttest.Network(nodes.answer)), Life: parttest.Life(t), Clock: parttest.Clock{},
		}, nodes).Collect(t.Context(), false)
		if !only(st.Problems, "1 of 3 voters answer") || strings.Contains(st.Problems[0], "DISASTER.md") != c.disaster {
			t.Errorf("a node that %s: %q", name, st.Problems)
		}
	}
}

// n1 has no leader, and lists the members of another day. n2 leads, whether or not n1 reaches it.
func TestNodeWithoutALeaderSpeaksOnlyForItself(t *testing.T) {
	listed, unlisted := []string{"n1", "n2", "n3"}, []string{"n2", "n3"}
	for name, c := range map[string]struct {
		state   string
		voters  []string
		cutOff  bool
		problem string
	}{
		"removed":                {"removed", unlisted, false, "node n1 was removed"},
		"removed while down":     {"removed", listed, false, "node n1 was removed"},
		"removed and cut off":    {"removed", listed, true, "node n1 was removed"},
		"joining":                {"joining", unlisted, false, "node n1 is still joining"},
		"joining as a successor": {"joining", listed, false, "node n1 is still joining"},
		"joining and cut off":    {"joining", listed, true, "node n1 is still joining"},
		"a member":               {"follower", listed, false, "node n1 knows no leader, but n2 says that it leads"},
	} {
		nodes := cluster{"n1": {ID: "n1", State: c.state, AppliedIndex: 5, StillMillis: 60_000}}
		if !c.cutOff {
			nodes["n2"] = api.NodeStatus{ID: "n2", State: "leader", LeaderID: "n2", AppliedIndex: 9}
			nodes["n3"] = api.NodeStatus{ID: "n3", State: "follower", LeaderID: "n2", AppliedIndex: 9}
		}
		r := &parttest.Raft{Servers: parttest.Voters(c.voters...)}
		st := New(Config{
			SavedRespAddr: func(id string) string { return id + ":6379" },
			ID:            "n1", Profile: parttest.Profile, Raft: r.View(), State: parttest.State{}, Probes: nodes,
			RPC: r.Client("n1", parttest.Network(nodes.answer)), Life: parttest.Life(t), Clock: parttest.Clock{},
		}, nodes).Collect(t.Context(), false)
		if !only(st.Problems, c.problem) {
			t.Errorf("%s: %q", name, st.Problems)
			continue
		}
		removed := c.state == "removed"
		if advised := strings.Contains(st.Problems[0], "no bootstrap"); advised != removed {
			t.Errorf("%s: the advice is %q", name, st.Problems[0])
		}
		if own, _ := st.Member("n1"); removed && own.Stuck != nil {
			t.Errorf("%s: %s", name, own.Stuck)
		}
	}
}
