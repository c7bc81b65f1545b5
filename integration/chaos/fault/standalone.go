package fault

import (
	"io"
	"net"

	"github.com/redoubtdb/redoubt/integration/testcluster"
)

const (
	isolatedStandalonePort = "6390"
	isolatedHTTPAPIPort    = "8079"
)

// StandaloneAddr returns the address of the standalone port of the node at a RESP address. It follows that address,
// which faults pass from one node to another.
func (s *Shards) StandaloneAddr(respAddr string) string {
	return s.sideAddr(respAddr, isolatedStandalonePort)
}

// HTTPAPIAddr is StandaloneAddr for the HTTP API.
func (s *Shards) HTTPAPIAddr(respAddr string) string {
	return s.sideAddr(respAddr, isolatedHTTPAPIPort)
}

func (s *Shards) sideAddr(respAddr, isolatedPort string) string {
	if s.o.Isolated {
		host, _, _ := net.SplitHostPort(respAddr)
		return net.JoinHostPort(host, isolatedPort)
	}
	key := [2]string{respAddr, isolatedPort}
	addr, ok := s.standalone.Load(key)
	if !ok {
		free, p := "", testcluster.NewProgram("", io.Discard)
		_ = p.Do(func() { free = testcluster.FreeAddr(p) }) // Without a port the node does not start, which fails the run.
		addr, _ = s.standalone.LoadOrStore(key, free)
	}
	return addr.(string)
}
