package resp

import (
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/resp/topology"
)

// tlsAddr returns the address at which the node with a client address serves TLS, if that is another one. In a shard it
// takes no lock, since the state machine calls it when it redirects a command.
func (s *Server) tlsAddr(addr string) string {
	port := 0
	match := func(respAddr string, tlsPort int) {
		if tlsPort != 0 && redisAddr(respAddr) == addr {
			port = tlsPort
		}
	}
	if !s.backend.Sharded() {
		for _, r := range s.backend.Replicas() {
			match(r.RespAddr, r.TLSPort)
		}
	} else if routes := s.backend.RoutingTable(); routes != nil {
		for _, shard := range routes.Shards {
			for i := range shard.Nodes {
				match(shard.Nodes[i].RespAddr, shard.Nodes[i].TLSPort)
			}
		}
	}
	if port == 0 {
		return addr
	}
	return addr[:strings.LastIndexByte(addr, ':')+1] + strconv.Itoa(port)
}

// withClientPorts adapts a handler whose reply has room for only one port of each node: the kind that the client uses.
func withClientPorts(run func(c *conn, args [][]byte, t topology.Cluster)) handler {
	return withTopology(func(c *conn, args [][]byte, t topology.Cluster) {
		if c.Secure {
			t.UseTLSPorts()
		}
		run(c, args, t)
	})
}
