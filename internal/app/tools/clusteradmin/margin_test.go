package clusteradmin

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/cluster"
)

func TestWarningsOfTooFewVoters(t *testing.T) {
	// Each letter is a member, named by its position: a Voter, a Dead voter, a voter that is Behind, or a Standby. The
	// first is the one that is drained or removed.
	for _, c := range []struct{ members, drain, shrink string }{
		{"VVV", "", "tolerates no failure: 2 of 2"},
		{"VVD", "stop all writes: 1 working voter would be left, and a majority is 2; bring back 2", "tolerates no failure"},
		{"VVB", "stop all writes", "tolerates no failure"},
		{"DVV", "", "tolerates no failure"},
		{"VV", "stop all writes", "only one voter is left, 1"},
		{"VVVV", "", ""},
		{"DVVV", "", ""},
		{"VVVD", "stop all writes", "tolerates no failure: 2 of 3 voters work, and writes need a majority of 2; bring back 3"},
		{"VVVVD", "without 0, 3 working voters would be left, and a majority is 3; bring back 4", "tolerates no failure"},
		{"SVVV", "", ""},
	} {
		st := &cluster.ClusterStatus{Quorum: len(strings.ReplaceAll(c.members, "S", ""))/2 + 1}
		for i, kind := range c.members {
			m := cluster.MemberStatus{ID: fmt.Sprint(i), State: "follower", Voter: kind != 'S', NeedsSnapshot: kind == 'B'}
			if kind == 'D' {
				m.State = cluster.StateUnreachable
			}
			st.Members = append(st.Members, m)
		}
		for _, w := range [][2]string{{drainWarning(st, "0"), c.drain}, {shrinkWarning(st, "0"), c.shrink}} {
			if got, want := w[0], w[1]; !strings.Contains(got, want) || want == "" && got != "" {
				t.Errorf("%s: got %q, want %q", c.members, got, want)
			}
		}
	}
}
