package clusterclient

import (
	"context"
	"net"
	"slices"
	"strconv"
	"sync"

	"github.com/redoubtdb/redoubt/cluster"
)

// The nodes of a cluster may differ in their ports, as while each in turn gets a plain port for a migration. A node
// announces its plain port if it has one, and otherwise its TLS port. So a client with TLS may have to take another
// port than the announced one, and a client without TLS may have to turn TLS on. No client ever turns TLS off.

// TLSPorts remembers the nodes that have a TLS port beside the plain one which they advertise. A tool names a node by
// its advertised address, and must connect to the other port if it uses TLS. A nil value remembers nothing.
type TLSPorts struct {
	byAddr sync.Map // from an advertised address to a port, which is 0 if the node has no second one
}

// Learn notes the ports of the members in a status.
func (p *TLSPorts) Learn(st *cluster.ClusterStatus) {
	for _, m := range st.Members {
		p.note(m.RespAddr, m.TLSPort)
	}
}

func (p *TLSPorts) note(advertised string, port int) {
	if p != nil {
		p.byAddr.Store(advertised, port)
	}
}

// beside returns the TLS port of the node that advertises an address, or 0 if no second port is known.
func (p *TLSPorts) beside(advertised string) int {
	if p == nil {
		return 0
	}
	noted, _ := p.byAddr.Load(advertised)
	port, _ := noted.(int)
	return port
}

// Route returns the address to dial for a node.
func (o Options) Route(addr string) string {
	if !o.TLS {
		return addr
	}
	port := o.TLSPorts.beside(addr)
	host, _, err := net.SplitHostPort(addr)
	if port == 0 || err != nil {
		return addr
	}
	return net.JoinHostPort(host, strconv.Itoa(port))
}

// withTLSIfNeeded returns the options for one connection. It finds out without a password whether a member that has
// only one port takes TLS there.
func (o Options) withTLSIfNeeded(ctx context.Context, addr string) Options {
	if o.TLS || o.SpareTLS == nil || slices.Contains(o.Given, addr) || o.TLSPorts.beside(addr) != 0 {
		return o
	}
	if o.probe(ctx, addr, nil) == errNoAnswer && o.probeTLS(ctx, addr) != errNoConnection {
		o.TLS, o.Files = true, *o.SpareTLS
	}
	return o
}
