//go:build linux

package main

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/redoubtdb/redoubt/integration/internal/finetimer"
	"github.com/redoubtdb/redoubt/integration/testcluster"
)

// roundTrips are the distances between nodes: one machine, one data centre, and neighbouring ones.
var roundTrips = []time.Duration{0, time.Millisecond, 5 * time.Millisecond}

// distance measures latency with delayed links between the nodes. On one machine a write that waits for the entry
// before it loses next to nothing. Over a network it loses a round trip, which shows beside a single connection.
func (b *bench) distance() {
	b.table = table{columns: []string{"ratio of p50 to the first row's", "p50 ms", "p99 ms", "/s"}}
	for _, rtt := range roundTrips {
		b.scoped(func() {
			s := b.startDistant(rtt)
			for range b.rounds {
				for _, w := range workloads[b.mode] {
					s.fill(w.fill, b.first())
					var fewest float64
					for i, at := range b.shapes(w, b.sizes[0], b.keys[0]) {
						got, err := s.sample(w, at)
						b.must(err)
						if i == 0 {
							fewest = got.quantile(0.5)
						}
						b.table.add(fmt.Sprintf("%v apart: %s, %v", rtt, w.name, at), redoubt,
							got.quantile(0.5)/fewest, got.quantile(0.5), got.quantile(0.99), got.rate())
					}
				}
			}
		})
	}
}

// startDistant starts a cluster whose nodes reach each other through links with the given round-trip time.
func (b *bench) startDistant(rtt time.Duration) *system {
	o := b.redoubtOptions(b.nodes)
	if rtt > 0 {
		o.Prepare = func(n *testcluster.Node) {
			n.Flags = []string{"--raft-advertise", startProxy(b, n.RaftAddr, delayedRelay(rtt))}
		}
	}
	return b.startCluster(redoubt, o)
}

// delayedRelay returns a relay for startProxy with the given round-trip time.
func delayedRelay(rtt time.Duration) func(caller, node net.Conn) {
	return func(caller, node net.Conn) {
		go delayedCopy(caller, node, rtt/2)
		delayedCopy(node, caller, rtt/2)
	}
}

// startProxy returns an address that leads to nodeAddr until t ends. Both connections are closed when relay returns.
func startProxy(t testcluster.T, nodeAddr string, relay func(caller, node net.Conn)) string {
	return startProxyAt(t, testcluster.FreeAddr(t), nodeAddr, relay)
}

func startProxyAt(t testcluster.T, addr, nodeAddr string, relay func(caller, node net.Conn)) string {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for caller, err := l.Accept(); err == nil; caller, err = l.Accept() {
			go func() { // It ends with the node's process.
				defer caller.Close()
				if node, err := net.Dial("tcp", nodeAddr); err == nil {
					defer node.Close()
					relay(caller, node)
				}
			}()
		}
	}()
	return l.Addr().String()
}

// delayedCopy passes on each piece of data a fixed time after it arrived. It closes to when from ends.
func delayedCopy(to io.WriteCloser, from io.Reader, delay time.Duration) {
	type piece struct {
		data []byte
		due  time.Time
	}
	defer to.Close()
	timer, err := finetimer.New()
	if err != nil {
		return
	}
	defer timer.Close()
	const piecesMax, pieceBytesMax = 256, 64 << 10
	inflight := make(chan piece, piecesMax)
	go func() {
		defer close(inflight)
		buf := make([]byte, pieceBytesMax)
		for n, err := from.Read(buf); err == nil; n, err = from.Read(buf) {
			inflight <- piece{bytes.Clone(buf[:n]), time.Now().Add(delay)}
		}
	}()
	for p := range inflight {
		timer.SleepUntil(p.due)
		_, _ = to.Write(p.data) // The reader of a broken connection notices it too.
	}
}
