//go:build linux

package main

import (
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/integration/testcluster"
)

// regionRoundTrip is the distance between two regions, such as the coasts of a continent.
const regionRoundTrip = 80 * time.Millisecond

// betweenRegions measures the pause in writes while leadership moves between nodes in different regions.
func (b *bench) betweenRegions() {
	b.table = table{columns: []string{"median ms", "worst ms", "median round trips"}}
	for _, which := range b.builds() {
		b.scoped(func() { b.startInRegions(which).measureFarTransfers() })
	}
}

// startInRegions starts nodes that reach each other with TLS, which makes a new connection dearer, over long links.
func (b *bench) startInRegions(which build) *system {
	flags := slices.Concat(b.newDeployment().serverFlags, []string{"--node-tls", "yes", "--raft-profile", "wan"})
	o := b.redoubtOptions(b.nodes, flags...)
	o.Binary = which.program
	o.Prepare = func(n *testcluster.Node) {
		n.TLSAddr = testcluster.FreeAddr(b) // Such nodes join through that port.
		_, port, _ := net.SplitHostPort(n.TLSAddr)
		n.Flags = []string{"--tls-port", port, "--raft-advertise", startProxy(b, n.RaftAddr, relayBetweenRegions)}
	}
	return b.startCluster(which.name, o)
}

func relayBetweenRegions(caller, node net.Conn) {
	time.Sleep(regionRoundTrip) // This stands for TCP's own handshake.
	delayedRelay(regionRoundTrip)(caller, node)
}

// measureFarTransfers moves leadership back and forth between two nodes. The rest before each move shows what it costs
// if connections have been closed for being idle.
func (s *system) measureFarTransfers() {
	c := s.cluster
	load := c.StartLoad(testcluster.LoadOptions{Writers: s.conns[0]})
	from, to := c.Leader(), c.Followers()[0]
	move := func() time.Duration {
		load.AwaitAcks(1)
		begin := time.Now()
		s.execute(testcluster.Binary(s), "cluster", "transfer-leader", to.ID, "--addr", from.RespAddr)
		load.AwaitAckAfter(time.Now(), from.RespAddr)
		from, to = to, from
		return load.LongestPause(begin, time.Now())
	}
	move() // Each node dials in its first move.
	move()
	var pauses []float64
	for range s.rounds {
		s.pause(s.rest)
		pauses = append(pauses, move().Seconds()*1e3)
	}
	what := fmt.Sprintf("%v apart, transfer: longest time without an acknowledged write", regionRoundTrip)
	s.table.add(what, s.name, median(pauses), slices.Max(pauses), median(pauses)/(regionRoundTrip.Seconds()*1e3))
}
