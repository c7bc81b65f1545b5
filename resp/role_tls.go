package resp

import "github.com/redoubtdb/redoubt/resp/topology"

// withClientPorts adapts a handler whose reply has room for only one port of each node: the kind that the client uses.
func withClientPorts(run func(c *conn, args [][]byte, t topology.Cluster)) handler {
	return withTopology(func(c *conn, args [][]byte, t topology.Cluster) {
		if c.Secure {
			t.UseTLSPorts()
		}
		run(c, args, t)
	})
}
