package main

import (
	"os"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/chaos/fault"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// A firewall forgets all connections of the proxy to a healthy node. New ones work.
func TestSilentConnectionsAreOnlyAPause(t *testing.T) {
	testenv.FullOnly(t, "the simulation of the same name")
	if !fault.Inside() {
		runIsolated(t)
		return
	}
	testenv.Must(t, fault.Enter())
	// With so few ports, connections of the application share their numbers with those that are silenced.
	testenv.Must(t, os.WriteFile("/proc/sys/net/ipv4/ip_local_port_range", []byte("40000 40999"), 0))
	shards, err := fault.Start(t.Context(), fault.Options{
		Binary: testcluster.Binary(t), Dir: t.TempDir(), Nodes: 1, Standalone: true, Isolated: true,
	})
	testenv.Must(t, err)
	defer shards.Close()
	node := shards.First().Nodes()[0]
	addr := shards.StandaloneAddr(node.RespAddr)
	var silenced []string
	for _, way := range []string{sharing, "--dedicated-connections"} {
		p := testcluster.StartProxy(t, testcluster.ProxyOptions{Nodes: []string{addr}, Flags: []string{way, "--timeout", "20s"}})
		p.AwaitNodes(1)
		dial(t, p.Addr).expect("FLUSHALL", "OK")
		a := startApplication(t, nil, p.Addr)
		// On a dedicated connection, only TCP's probes reveal silence under a waiting command. If packets are dropped
		// only on their way to the node, the node's retransmissions arrive, and put the probes off for up to 13 seconds.
		a.patient.Store(way != sharing)
		for _, d := range []fault.Direction{fault.ToNode, fault.ToClient, fault.ToNode | fault.ToClient} {
			waiter := dial(t, p.Addr)
			waiter.expect("PING", "PONG")
			waiter.send("BLPOP rare 0")
			a.awaitProgress()
			ports, err := fault.ClientPorts(t.Context(), addr)
			testenv.Must(t, err)
			// Silence drops all packets of a port, whereas a firewall would let a new connection from that port pass.
			// So the kernel must not give these ports to new connections.
			silenced = append(silenced, ports...)
			testenv.Must(t, os.WriteFile("/proc/sys/net/ipv4/ip_local_reserved_ports", []byte(strings.Join(silenced, ",")), 0))
			for _, port := range ports {
				testenv.Must(t, node.Silence(port, d))
			}
			_, err = testcluster.Ask(addr, "RPUSH", "rare", "job")
			testenv.Must(t, err)
			waiter.next("rare job")
			a.awaitProgress()
		}
		a.expectExact()
		if p.Metric("node_connections_silent_total") == 0 {
			t.Error("no silence was counted")
		}
		p.Term()
		testenv.Must(t, node.Reconnect())
	}
}
