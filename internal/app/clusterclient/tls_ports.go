package clusterclient

import (
	"net"
	"strconv"
	"sync"
)

// tlsPorts remembers the nodes that have a TLS port beside the plain one which they advertise. A tool names a node by
// its advertised address, and must connect to the other port if it uses TLS. A nil value remembers nothing.
type tlsPorts struct {
	byAddr sync.Map // from an advertised address to a port, which is 0 if the node has no second one
}

func (p *tlsPorts) note(advertised string, port int) {
	if p != nil {
		p.byAddr.Store(advertised, port)
	}
}

// route returns the address to dial for a node.
func (o Options) route(addr string) string {
	if !o.TLS || o.tlsPorts == nil {
		return addr
	}
	noted, _ := o.tlsPorts.byAddr.Load(addr)
	port, _ := noted.(int)
	host, _, err := net.SplitHostPort(addr)
	if port == 0 || err != nil {
		return addr
	}
	return net.JoinHostPort(host, strconv.Itoa(port))
}
