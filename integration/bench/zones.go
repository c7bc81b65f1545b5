//go:build linux

package main

import (
	"fmt"
	"net"
	"time"
)

// zoneRoundTrips are a distance that hides all other costs, and the usual one between the zones of a region.
var zoneRoundTrips = []time.Duration{60 * time.Millisecond, time.Millisecond}

const valkeyWithWait = "Valkey with replicas, WAIT 1"

// acrossZones measures lone commands of an application whose zone has a follower, or a replica of Valkey.
func (b *bench) acrossZones() {
	b.table = table{ratios: 1, columns: []string{"round trips", "p50 ms", "p99 ms"}}
	for _, b.topology.roundTrip = range zoneRoundTrips {
		b.scoped(b.measureZones)
	}
}

func (b *bench) measureZones() {
	const write, script, read = "SET key:{id} {value}", "EVAL return(redis.call('INCR',KEYS[1])) 1 count", "GET key:{id}"
	type call struct {
		what, system, addr, command string
	}
	var calls []call
	add := func(s *system, addr string) {
		s.fill(fillKeys, b.first())
		calls = append(calls, call{"a write", s.name, addr, write}, call{"a script", s.name, addr, script}, call{"a read", s.name, addr, read})
	}
	var clusters []entrance
	for _, which := range b.builds() {
		e := b.startInZones(which)
		clusters = append(clusters, e)
		add(e.system, e.addr)
		calls = append(calls, call{"a linearizable read at the near follower", e.name, e.cluster.Nodes[nearNode].RespAddr, read})
	}
	if !b.pausing.alone {
		valkey, addr := b.startValkeyInZones()
		add(valkey, addr)
		calls = append(calls, call{"a write", valkeyWithWait, addr, write})
	}
	b.pause(b.rest) // The proxies measure the distances, and choose their ways.
	for range b.rounds {
		for _, c := range calls {
			l := load{addr: c.addr, commands: parse(c.command, b.first()), shape: b.first(), limit: b.cell, wait: c.system == valkeyWithWait}
			got, err := l.run(b.ctx)
			b.must(err)
			rtt, p50 := b.topology.roundTrip, got.quantile(0.5)
			b.table.add(fmt.Sprintf("%v apart: %s", rtt, c.what), c.system, p50/(rtt.Seconds()*1e3), p50, got.quantile(0.99))
		}
	}
	for _, e := range clusters {
		if e.cluster.Leader() != e.cluster.Nodes[0] {
			b.Fatalf("%s: leadership has moved", e.name)
		}
	}
}

// nearNode is the index of the follower in the application's zone.
const nearNode = 1

// startInZones is startFarCluster with one follower beside the proxy.
func (b *bench) startInZones(which build) entrance {
	if b.nodes <= nearNode {
		b.Fatalf("-nodes must be more than %d", nearNode)
	}
	return b.startAtDistances(which, nearNode, "--follower-read-consistency", "linearizable")
}

// startValkeyInZones also returns the address of the primary, which is far from the application and the replicas.
func (b *bench) startValkeyInZones() (_ *system, addr string) {
	s := b.startValkey(valkeyTrio, 1)
	addr = b.fromAfar(s.servers[0].addr)
	host, port, _ := net.SplitHostPort(addr)
	for range b.nodes - 1 {
		s.launchRedis(b.valkeyProgram("valkey-server"), "--replicaof", host, port)
	}
	s.settle()
	return s, addr
}
