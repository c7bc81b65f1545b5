package main

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/bothways"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// startEitherWay starts a proxy that listens with TLS if the test's clients use it.
func startEitherWay(t *testing.T, c *testcluster.Cluster, flags ...string) *testcluster.Proxy {
	return c.StartProxy(append(flags, bothways.ServerFlags(t, "--listen-cert", "--listen-key")...)...)
}

func TestWorkerThatHasLeftTakesNoJob(t *testing.T) {
	bothways.RunParallel(t, func(t *testing.T) {
		c := startCluster(t, testcluster.Options{Nodes: 1})
		p := startEitherWay(t, c)
		// The longest input is just enough for the proxy to stop reading.
		for _, pending := range []int{0, 1, 1 << 10} {
			nc := bothways.Dial(t, p.Addr)
			worker := wrap(t, nc, nil)
			worker.send("BLPOP jobs 0")
			awaitBlocked(t, c.Nodes[0], 1)
			for range pending {
				worker.send("ECHO " + strings.Repeat("x", 1<<10))
			}
			c.Await("the input is read", func() bool { return p.Metric("buffer_bytes")>>20 >= int64(pending>>10) })
			testenv.Must(t, nc.CloseWrite())
			awaitBlocked(t, c.Nodes[0], 0)
			dial(t, p.Addr).expect("RPUSH jobs job; LPOP jobs", "1; job")
		}
	})
}
