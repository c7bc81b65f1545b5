package recovery

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/cluster"
)

func TestDecide(t *testing.T) {
	// Each node that answers is given as id@term.index. Those of zone a are the voters, and a1 is the last leader.
	for running, want := range map[string]string{
		"b1@2.90 b2@2.95":        "survivor b2",
		"b1@3.90 b2@2.95":        "survivor b1",
		"a2@2.95 b2@2.95":        "survivor b2",
		"a2@2.96 b2@2.95":        "survivor a2",
		"a2@2.96":                "no node of zone b answers",
		"a2@2.9 a3@2.9 b1@2.9":   "a majority of the voters",
		"b1@2.90 b2@2.95contact": "has just heard from a leader",
		"a1@2.99leads b1@2.90":   "node a1 leads",
		"b1@2.90 b2@2.95hidden":  "node b2 runs, but this command cannot reach it",
	} {
		all := cluster.ClusterStatus{ClusterID: "c", LeaderID: "a1", Quorum: 2}
		var reached []string
		for _, id := range []string{"a1", "a2", "a3", "b1", "b2"} {
			m := cluster.MemberStatus{ID: id, Zone: id[:1], Voter: id[0] == 'a', State: "unreachable", LastContactMillis: -1}
			if _, text, runs := strings.Cut(running, id+"@"); runs {
				text, _, _ = strings.Cut(text, " ")
				m.State, m.Log = "follower", new(cluster.LogEnd)
				_, _ = fmt.Sscanf(text, "%d.%d", &m.Log.Term, &m.Log.Index)
				if strings.HasSuffix(text, "contact") {
					m.LastContactMillis = 100
				} else if strings.HasSuffix(text, "leads") {
					m.State = "leader"
				}
				if !strings.HasSuffix(text, "hidden") {
					reached = append(reached, id)
				}
			}
			all.Members = append(all.Members, m)
		}
		v, p := make(views), new(Plan)
		for _, id := range reached {
			st := all
			st.NodeID, v[id] = id, &st
		}
		err := p.decide(v, "b")
		if got := fmt.Sprint("survivor ", p.Survivor, err); !strings.Contains(got, want) {
			t.Errorf("%s: %s", running, got)
		}
	}
}

func TestOverlap(t *testing.T) {
	end := &cluster.LogEnd{Committed: 10, Index: 15}
	for _, c := range []struct {
		stretches [][2]uint64
		want      uint64
	}{
		{[][2]uint64{{1, 30}}, 10}, {[][2]uint64{{1, 10}}, 0}, {[][2]uint64{{1, 11}, {14, 30}}, 14},
		{[][2]uint64{{1, 12}, {17, 30}}, 10}, {[][2]uint64{{16, 30}}, 0},
	} {
		if got := overlap(c.stretches, end); got != c.want {
			t.Errorf("%v: %d, want %d", c.stretches, got, c.want)
		}
	}
}
