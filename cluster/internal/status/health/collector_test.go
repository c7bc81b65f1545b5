package health

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/transport"
)

// cluster is the status that each node would report, by its ID. n1 collects it.
type cluster map[string]api.NodeStatus

func (c cluster) LocalStatus(bool) api.NodeStatus { return c["n1"] }
func (cluster) Sharded() bool                     { return false }
func (cluster) LogTimeAhead() time.Duration       { return 0 }
func (cluster) TimeAhead(time.Time) time.Duration { return 0 }
func (cluster) ClockSpread() time.Duration        { return 0 }
func (cluster) MemoryBottleneck() string          { return "" }
func (c cluster) Applied() uint64                 { return c["n1"].AppliedIndex }
func (cluster) ArrivingBytes() int64              { return 0 }
func (cluster) Removed() bool                     { return false }
func (cluster) ReplacingData() bool               { return false }
func (cluster) Obstacle() string                  { return "" }
func (cluster) RecordApplied(string, uint64)      {}

func (cluster) LastKnown(string) (uint64, time.Time, bool) { return 0, time.Time{}, false }

func (c cluster) answer(to transport.Target, _ byte, _ []byte) ([]byte, error) {
	if st, up := c[to.NodeID]; up {
		return json.Marshal(st)
	}
	return nil, errors.New("connection refused")
}

func TestProblems(t *testing.T) {
	for name, c := range map[string]struct {
		n3               func(st *api.NodeStatus) // nil if n3 is down
		canLose          int
		ofN3, ofTheWhole string
	}{
		"healthy": {func(*api.NodeStatus) {}, 1, "", ""},
		"down": {nil, 0, "it does not answer: check its machine, its network and its log, and start it; " +
			"if it is lost for good, add another node, and then run redoubt cluster remove n3", "one more failure would stop writes"},
		"behind": {func(st *api.NodeStatus) { st.AppliedIndex = 0 }, 1, "it is 5000 entries behind", ""},
		"an old copy": {func(st *api.NodeStatus) { st.OldCopy = "why" }, 0, "it runs on an old copy",
			"one more failure"},
		"stuck": {func(st *api.NodeStatus) { st.Stuck = &api.Stuck{Millis: 6000, Cause: "why"} }, 0,
			"it is stuck, and has applied nothing for 6s while others have: why", "one more failure"},
		"stood still before n1 watched": {func(st *api.NodeStatus) { st.AppliedIndex, st.StillMillis = 4999, 6000 }, 0,
			"it is stuck", "one more failure"},
		"is idle":          {func(st *api.NodeStatus) { st.StillMillis = 6000 }, 1, "", ""},
		"low on disk":      {func(st *api.NodeStatus) { st.DiskLow, st.TakesEntries = true, true }, 1, "its disk", ""},
		"takes no entries": {func(st *api.NodeStatus) { st.DiskLow = true }, 0, "its disk", "one more failure"},
		"needs a snapshot": {func(st *api.NodeStatus) { st.AppliedIndex, st.LastIndex = 4980, 4980 }, 0,
			"it is 20 entries behind, and catches up through a snapshot", "one more failure"},
	} {
		nodes := cluster{}
		for id, state := range map[string]string{"n1": "leader", "n2": "follower", "n3": "follower"} {
			nodes[id] = api.NodeStatus{ID: id, State: state, LeaderID: "n1", AppliedIndex: 5000, FirstIndex: 4990, LastIndex: 5000}
		}
		if n3 := nodes["n3"]; c.n3 != nil {
			c.n3(&n3)
			nodes["n3"] = n3
		} else {
			delete(nodes, "n3")
		}
		r := &parttest.Raft{Servers: parttest.Voters("n3", "n2", "n1")}
		st := New(Config{
			SavedRespAddr: func(id string) string { return id + ":6379" },
			ID:            "n1", Profile: parttest.Profile, Raft: r.View(), State: parttest.State{}, Probes: nodes,
			RPC: r.Client("n1", parttest.Network(nodes.answer)), Life: parttest.Life(t), Clock: parttest.Clock{},
		}, nodes).Collect(t.Context(), false)
		if st.CanLose != c.canLose || !only(st.Members[2].Problems, c.ofN3) || !only(st.Problems, c.ofTheWhole) {
			t.Errorf("%s: can lose %d; %q; %q", name, st.CanLose, st.Members[2].Problems, st.Problems)
		}
	}
}

// only reports whether there is one problem that begins with prefix, or none if that is empty.
func only(problems []string, prefix string) bool {
	if prefix == "" {
		return len(problems) == 0
	}
	return len(problems) == 1 && strings.HasPrefix(problems[0], prefix)
}
