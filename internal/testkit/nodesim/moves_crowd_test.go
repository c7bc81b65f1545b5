package nodesim

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestKilledLeaderIsOnlyAPauseForACrowd(t *testing.T) {
	testenv.FullOnly(t, "TestKilledLeaderIsOnlyAPauseBehindTheProxy")
	for _, seed := range []uint64{0, 2} { // The second has dedicated connections.
		r := Scenario{Seed: seed, Beginning: "chart", Moves: []string{"crowd:first"}, Brief: true, proxied: true}.Run(t)
		trace := strings.Join(r.Trace, "\n")
		testenv.Contains(t, trace, "CHALLENGE")
		if len(r.Violations) > 0 {
			t.Errorf("%q:\n%s", r.Violations, trace)
		}
	}
}
