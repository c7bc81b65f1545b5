package nodesim

import (
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// These scenarios ask for the status at the edges of a fault. They are never brief, because the moment matters.
func TestHealthAtTheEdgesOfFaults(t *testing.T) {
	for name, text := range map[string]string{
		"the asked node has just started": "chart/false/store-nothing:follower/false/1/true/561715/45",
		"a node is applying its backlog":  "upgraded/false/put-back-any-flagged:first,fill-disk:follower/true/0/false/832266/8",
		"the same fault comes again":      "upgrading/false/apply-nothing:follower,apply-nothing:follower/true/0/false/281042/8",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, err := Parse(text)
			testenv.Must(t, err)
			newTally(t).run(s)
		})
	}
}
