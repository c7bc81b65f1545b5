package shardadmin

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestFarSiteGaps(t *testing.T) {
	// Each letter is a member and its zone. Capitals vote, and "-" is a voter without a zone.
	status := func(members string) *cluster.ClusterStatus {
		st, voters := new(cluster.ClusterStatus), 0
		for _, c := range members {
			m := cluster.MemberStatus{Zone: strings.Trim(strings.ToLower(string(c)), "-"), Voter: c < 'a'}
			if m.Voter {
				voters++
			}
			st.Members = append(st.Members, m)
		}
		st.Quorum = voters/2 + 1
		return st
	}
	for _, c := range []struct {
		first, second string
		gap           bool
	}{
		{"AAAb", "AAA", true}, {"AAAb", "---", true}, {"AAAb", "Ab", false}, {"AAA", "AAA", false},
		{"AAA", "BBB", false}, {"AAAb", "ACD", false}, {"AAAb", "CCC", false}, {"ABC", "AAA", false},
	} {
		gaps := FarSiteGaps(map[string]*cluster.ClusterStatus{"1": status(c.first), "2": status(c.second)})
		if len(gaps["1"]) > 0 || (len(gaps["2"]) > 0) != c.gap {
			t.Errorf("%s and %s: %v", c.first, c.second, gaps)
		}
	}
}

func TestMoveFailsIfTheFarSiteLacksItsSlots(t *testing.T) {
	target := new(slots.ShardStatus)
	testenv.Must(t, checkFarSite(target, slots.All()))
	target.FarSiteLacks = slots.All()
	for _, target.AwaitsFarSite = range []bool{true, false} {
		if err := checkFarSite(target, slots.All()); err == nil || retry.MayPass(err) != target.AwaitsFarSite {
			t.Errorf("the source waits: %t, and the move ends with %v", target.AwaitsFarSite, err)
		}
	}
}
