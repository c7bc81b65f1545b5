package recovery

import (
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster"
)

func TestStoppedSurvivorCountsVotesOfOneHistory(t *testing.T) {
	running := func(forked ...string) probeResult {
		return probeResult{alive: true, status: cluster.MemberStatus{Forked: forked}}
	}
	for name, c := range map[string]struct {
		n2, n3  probeResult
		refusal string
	}{
		"one would vote for it":        {n2: running(), refusal: "n2 and this node are a majority"},
		"that one has another history": {n2: running("n1")},
		"two share another history":    {running("n1"), running("n1"), "n2 and n3 answer, a majority"},
		"one of two has its history":   {running("n1", "n3"), running("n2"), "n3 and this node are a majority"},
		"there are three histories":    {n2: running("n1", "n3"), n3: running("n1", "n2")},
	} {
		t.Run(name, func(t *testing.T) {
			s := Survivor{
				NodeID: "n1", self: &raft.Server{Suffrage: raft.Voter},
				Members: []lostMember{{ID: "n1", Voter: true}, {ID: "n2", Voter: true}, {ID: "n3", Voter: true}},
			}
			s.checkSafety([]probeResult{{}, c.n2, c.n3})
			got := strings.Join(s.Problems, "; ")
			if !strings.HasPrefix(got, c.refusal) || (got == "") != (c.refusal == "") {
				t.Errorf("the refusal is %q, want %q", got, c.refusal)
			}
		})
	}
}
