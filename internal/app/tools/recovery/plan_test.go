package recovery

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

func TestDecide(t *testing.T) {
	// Each node that answers is given as id@term.index. Those of zone a are the voters, and a1 is the last leader.
	for running, want := range map[string]string{
		"b1@2.90 b2@2.95":              "survivor b2",
		"b1@3.90 b2@2.95":              "survivor b1",
		"a2@2.95 b2@2.95":              "survivor b2",
		"a2@2.96 b2@2.95":              "survivor a2",
		"a2@2.96":                      "no node of zone b answers",
		"a2@2.9 a3@2.9 b1@2.9":         "a majority of the voters",
		"b1@2.90 b2@2.95contact":       "has just heard from a leader",
		"a1@2.99leads b1@2.90":         "node a1 leads",
		"b1@2.90 b2@2.95hidden":        "node b2 runs, but this command cannot reach it",
		"b1@2.90 b2@0.0hidden":         "survivor b1<nil>",
		"b1@2.90 b2@0.0contact,hidden": "has just heard from a leader",
	} {
		all := cluster.ClusterStatus{ClusterID: "c", LeaderID: "a1", Quorum: 2}
		var reached []string
		for _, id := range []string{"a1", "a2", "a3", "b1", "b2"} {
			m := cluster.MemberStatus{ID: id, Zone: id[:1], Voter: id[0] == 'a', State: "unreachable", LastContactMillis: -1}
			if _, text, runs := strings.Cut(running, id+"@"); runs {
				text, _, _ = strings.Cut(text, " ")
				m.State, m.Log = "follower", new(cluster.LogEnd)
				_, _ = fmt.Sscanf(text, "%d.%d", &m.Log.Term, &m.Log.Index)
				if strings.Contains(text, "contact") {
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

// TestDecideWithoutZone has three voters, of which n3 is lost.
func TestDecideWithoutZone(t *testing.T) {
	lose := func(m *cluster.MemberStatus) { m.State, m.Log = cluster.StateUnreachable, nil }
	for name, c := range map[string]struct {
		change func(n1, n2 *cluster.MemberStatus)
		want   string
	}{
		"both vote":         {func(_, _ *cluster.MemberStatus) {}, "n1 and n2 answer, a majority"},
		"one has failed":    {func(n1, _ *cluster.MemberStatus) { n1.State = "failed" }, "survivor n2<nil>"},
		"it is misplaced":   {func(n1, _ *cluster.MemberStatus) { n1.State = "failed"; n1.Misplaced = "why" }, "n1 cannot restart"},
		"it is damaged":     {func(n1, n2 *cluster.MemberStatus) { lose(n1); n2.Damaged = []string{"why"} }, "n2 cannot restart"},
		"an old copy":       {func(n1, _ *cluster.MemberStatus) { n1.OldCopy = "why" }, "survivor n2<nil>"},
		"it has the most":   {func(n1, _ *cluster.MemberStatus) { n1.OldCopy = "why"; n1.Log.Index++ }, "survivor n1<nil>"},
		"a witness is left": {func(n1, n2 *cluster.MemberStatus) { lose(n1); n2.Witness = true }, "survivor n2<nil>"},
		"two histories":     {func(n1, n2 *cluster.MemberStatus) { n1.Forked, n2.Forked = []string{"n2"}, []string{"n1"} }, "survivor n1<nil>"},
		"one suspects that": {func(n1, _ *cluster.MemberStatus) { n1.Forked = []string{"n2"} }, "a majority"},
		"a witness votes":   {func(_, n2 *cluster.MemberStatus) { n2.Witness = true }, "a majority"},
	} {
		all := cluster.ClusterStatus{ClusterID: "c", Quorum: 2}
		for _, id := range []string{"n1", "n2", "n3"} {
			all.Members = append(all.Members, cluster.MemberStatus{
				ID: id, Voter: true, State: "follower", LastContactMillis: -1, Level: uint32(release.LevelServerIDs),
				Log: &cluster.LogEnd{Term: 2, Index: 9},
			})
		}
		lose(&all.Members[2])
		c.change(&all.Members[0], &all.Members[1])
		v := make(views)
		for _, m := range all.Members {
			if st := all; m.Log != nil {
				st.NodeID = m.ID
				v[m.ID] = &st
			}
		}
		p := new(Plan)
		err := p.decide(v, "")
		if got := fmt.Sprintf("survivor %s%v", p.Survivor, err); !strings.Contains(got, c.want) {
			t.Errorf("%s: %s", name, got)
		}
	}
}

// n2 was replaced while its volume was missing, and now runs on that volume again.
func TestReplacedDirectoryHasNoVote(t *testing.T) {
	view := func(asked, n2Instance string, index uint64) *cluster.ClusterStatus {
		st := &cluster.ClusterStatus{NodeID: asked, ClusterID: "c", Quorum: 2}
		for id, instance := range map[string]string{"n1": "a", "n2": n2Instance} {
			m := cluster.MemberStatus{ID: id, Instance: instance, Voter: true, State: cluster.StateUnreachable, LastContactMillis: -1}
			if id == asked {
				m.State = "follower"
				m.Level = uint32(release.LevelServerIDs)
				m.Log = &cluster.LogEnd{Term: 2, Index: index}
			}
			st.Members = append(st.Members, m)
		}
		return st
	}
	for instance, want := range map[string]string{"new": "a majority", "old": "survivor n1<nil>", "": "a majority"} {
		p := new(Plan)
		err := p.decide(views{"n1": view("n1", "new", 20), "n2": view("n2", instance, 10)}, "")
		if got := fmt.Sprintf("survivor %s%v", p.Survivor, err); !strings.Contains(got, want) {
			t.Errorf("n2 answers as %q: %s", instance, got)
		}
	}
}

// n2 is lost. n1 lists n3 as a member, but the log of n3 does not.
func TestMemberThatDoesNotListItself(t *testing.T) {
	const refused = "n3 runs, but is no member according to its own log"
	for name, c := range map[string]struct {
		change func(n3 *cluster.MemberStatus)
		want   string
	}{
		"it is catching up":   {func(*cluster.MemberStatus) {}, "survivor n1<nil>"},
		"it hears a leader":   {func(n3 *cluster.MemberStatus) { n3.LastContactMillis = 100 }, "has just heard from a leader"},
		"it has more entries": {func(n3 *cluster.MemberStatus) { n3.Log.Index = 21 }, refused},
		"it has a later term": {func(n3 *cluster.MemberStatus) { n3.Log.Term = 3 }, refused},
		"its log is unknown":  {func(n3 *cluster.MemberStatus) { n3.Log = nil }, refused},
		"it may vote":         {func(n3 *cluster.MemberStatus) { n3.Voter = true }, refused},
	} {
		members := []cluster.MemberStatus{
			{
				ID: "n1", Voter: true, State: "follower", LastContactMillis: -1, Level: uint32(release.LevelServerIDs),
				Log: &cluster.LogEnd{Term: 2, Index: 20},
			},
			{ID: "n2", Voter: true, State: cluster.StateUnreachable},
			{ID: "n3", State: "follower", LastContactMillis: -1, Log: &cluster.LogEnd{Term: 2, Index: 10}},
		}
		c.change(&members[2])
		p := new(Plan)
		err := p.decide(views{
			"n1": {NodeID: "n1", ClusterID: "c", Quorum: 2, Members: members},
			"n3": {NodeID: "n3", ClusterID: "c", Quorum: 2, Members: members[:2]},
		}, "")
		if got := fmt.Sprintf("survivor %s%v", p.Survivor, err); !strings.Contains(got, c.want) {
			t.Errorf("%s: %s", name, got)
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
