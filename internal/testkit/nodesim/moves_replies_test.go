package nodesim

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// Twelve seeds have all settings of the proxy, and every fifth has shards.
func TestFullStoresLoseNoJobWithinTheirBounds(t *testing.T) {
	first := numberFromEnv(t, "REDOUBT_SIM_SEED", 0)
	y := newTally(t)
	defer y.report()
	for i := range numberFromEnv(t, "REDOUBT_SIM_RUNS", testenv.Size(1, 12)) {
		s := Scenario{Beginning: "chart", Moves: []string{"overfill-replies:first"}, Seed: uint64(first + i), Brief: true}
		s.proxied = true
		if s.Seed%5 == 4 {
			s.Beginning = "shards"
		}
		y.start(func() {
			if trace := strings.Join(y.run(s).Trace, "\n"); !strings.Contains(trace, storesOverflowed) {
				t.Errorf("%s has not filled the stores", s)
			}
		})
	}
}
