package members

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// The simulation has these outages too, but cannot run the last release.
func TestEverydayOutagesEndInARollingUpgrade(t *testing.T) {
	testenv.FullOnly(t, "TestEverydayOutagesEndByThemselves of package nodesim")
	const longAbsence = 7 * time.Second
	last, installed := testenv.LastRelease(t), filepath.Join(t.TempDir(), "redoubt")
	testenv.Must(t, os.Symlink(last, installed))
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, Binary: installed})
	programs := map[*testcluster.Node]string{c.Nodes[0]: last, c.Nodes[1]: last, c.Nodes[2]: last}
	start := func(nodes ...*testcluster.Node) {
		for _, n := range nodes {
			testenv.Must(t, os.Remove(installed))
			testenv.Must(t, os.Symlink(programs[n], installed))
			n.Restart()
		}
	}
	kill := func(nodes ...*testcluster.Node) {
		for _, n := range nodes {
			n.Kill9()
		}
	}
	for _, upgraded := range c.Nodes[:2] {
		upgraded.Term()
		programs[upgraded] = testcluster.Binary(t)
		start(upgraded)
		for i, dead := range c.Nodes {
			c.AwaitVoters(3)
			a, b := c.Nodes[(i+1)%3], c.Nodes[(i+2)%3]
			time.Sleep(time.Second) // All three are then in each other's company.
			kill(c.Nodes...)
			start(a, b)
			c.Leader().Do("INCR", "n")
			time.Sleep(longAbsence)
			for _, rebooted := range [][]*testcluster.Node{{a}, {b}, {a, b}} {
				kill(rebooted...)
				start(rebooted...)
				c.Leader().Do("INCR", "n")
			}
			a.Term()
			b.Term()
			start(a, b)
			leader := c.Leader()
			leader.Do("INCR", "n")
			kill(leader)
			start(dead)
			c.Leader().Do("INCR", "n")
			start(leader)
		}
	}
	c.AwaitVoters(3)
	c.CheckDigests()
}
