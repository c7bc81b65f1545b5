package members

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
)

// logLine matches the format of all log lines, including those of the Raft library.
var logLine = regexp.MustCompile(`^time=\S+ level=(DEBUG|INFO|WARN|ERROR) msg=`)

// TestHealthyStartsLogNoWarning checks the logs of a new cluster, a restarted node and a restarted cluster.
func TestHealthyStartsLogNoWarning(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			t.Parallel()
			// With the default timeouts a stall of the machine is worth a warning.
			c := testcluster.Start(t, testcluster.Options{Nodes: nodes, DefaultTimeouts: !testing.Short()})
			seen := make(map[*testcluster.Node]int) // offset into each node's log
			check := func(n *testcluster.Node) {
				for line := range strings.Lines(n.Log()[seen[n]:]) {
					if m := logLine.FindStringSubmatch(line); m == nil || m[1] == "WARN" || m[1] == "ERROR" {
						t.Errorf("%s: %s", n.ID, line)
					}
				}
			}
			for _, n := range c.Nodes {
				check(n)
			}
			first := c.Nodes[0]
			first.Term()
			seen[first] = len(first.Log())
			first.Restart()
			c.AwaitVoters(nodes)
			check(first)
			c.Stop()
			for _, n := range c.Nodes {
				seen[n] = len(n.Log())
			}
			c.LaunchAll()
			c.AwaitVoters(nodes)
			for _, n := range c.Nodes {
				check(n)
			}
		})
	}
}
