package main

import (
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// The node may have popped an element for the worker, and only the proxy could have it put back.
func TestStopFailsIfAPopMayBeLost(t *testing.T) {
	c := startCluster(t, testcluster.Options{Nodes: 1})
	p := c.StartProxy("--timeout", "1s")
	dial(t, p.Addr).send("BLPOP jobs 0")
	awaitBlocked(t, c.Nodes[0], 1)
	c.Nodes[0].Kill9()
	if exit := p.Term(); exit.Code != 1 {
		t.Errorf("exit status %d", exit.Code)
	}
	testenv.Contains(t, p.Log(), "may be lost")
}
