//go:build linux

package main

import (
	"net"

	"github.com/redoubtdb/redoubt/integration/testcluster"
)

// farHost is a second address of the loopback interface. Its ports lead to those of the servers, with a delay.
const farHost = "127.0.0.2"

// readsOverNetwork measures a lone GET, as a web request makes it, through a proxy beside the application and at a
// Valkey that is as far away as the leader. The ratio is thus the number of round trips that a read takes.
func (b *bench) readsOverNetwork() {
	b.table = table{ratios: 1, columns: []string{"p50 ms", "p99 ms"}}
	var entrances []entrance
	for _, which := range b.builds() {
		entrances = append(entrances, b.startFarCluster(which))
	}
	if !b.pausing.alone {
		valkey := b.startValkey(oneValkey, 1)
		entrances = append(entrances, entrance{system: valkey, addr: b.fromAfar(valkey.servers[0].addr)})
	}
	for range b.rounds {
		for _, e := range entrances {
			e.fill(fillKeys, b.first())
			l := load{addr: e.addr, commands: parse("GET key:{id}", b.first()), shape: b.first(), limit: b.cell}
			got, err := l.run(b.ctx)
			b.must(err)
			b.table.add(b.topology.roundTrip.String()+" apart: GET, "+l.shape.String(), e.name, got.quantile(0.5), got.quantile(0.99))
		}
	}
}

// startFarCluster starts nodes that are far from each other and from their proxy.
func (b *bench) startFarCluster(which build) entrance { return b.startAtDistances(which, -1) }

// startAtDistances starts nodes that are far from each other. Only the node with the index near is beside the proxy. A
// node tells the proxy its real standalone port at the host that it advertises. So the others advertise farHost, and
// the proxy learns of no shorter way.
func (b *bench) startAtDistances(which build, near int, flags ...string) entrance {
	var standalone []string
	o := b.redoubtOptions(b.nodes, append(flags, "--raft-profile", "wan")...)
	o.Binary, o.StandalonePorts = which.program, true
	o.Prepare = func(n *testcluster.Node) {
		n.Flags = []string{"--raft-advertise", b.fromAfar(n.RaftAddr)}
		if len(standalone) == near {
			standalone = append(standalone, n.StandaloneAddr)
			return
		}
		n.Flags = append(n.Flags, "--resp-advertise", b.fromAfar(n.RespAddr))
		standalone = append(standalone, b.fromAfar(n.StandaloneAddr))
	}
	s := b.startCluster(which.name, o)
	return s.behindProxy(which.program, standalone)
}

// fromAfar opens and returns farAddr(addr), which is -round-trip away from addr.
func (b *bench) fromAfar(addr string) string {
	return startProxyAt(b, farAddr(addr), addr, delayedRelay(b.topology.roundTrip))
}

// farAddr returns the address with the same port at farHost.
func farAddr(addr string) string {
	_, port, _ := net.SplitHostPort(addr)
	return net.JoinHostPort(farHost, port)
}
