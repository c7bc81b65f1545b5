//go:build unix

package shard

import (
	"encoding/json"
	"fmt"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/internal/parttest/memstore"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/transport"
)

// BenchmarkRoutingTable measures a leader with simulated peers on loopback sockets. The figures cover the whole
// process, so the peers' answers stand in for the calls that real ones would make. Run it with -benchtime 20x.
func BenchmarkRoutingTable(b *testing.B) {
	for _, peers := range []int{0, 300} {
		b.Run(fmt.Sprint("peers=", peers), func(b *testing.B) {
			m := startLeader(b)
			var exchanges atomic.Int64
			settle := func() {
				for last := int64(-1); last != exchanges.Load(); time.Sleep(2 * checkPeriod) {
					last = exchanges.Load()
				}
			}
			if peers > 0 {
				simulatePeers(b, m, peers, &exchanges)
			}
			settle()
			start := cpuTime(b)
			for b.Loop() {
				time.Sleep(checkPeriod)
			}
			b.ReportMetric(100*float64(cpuTime(b)-start)/float64(b.Elapsed()), "%core-idle")
			if peers > 0 {
				s, start := m.machine.Slots(), cpuTime(b)
				move := slots.Move{Source: s.Shard, Target: s.Others()[0], StartRevision: slots.Revision{Version: 9}, Slots: slots.Range(0, 0)}
				testenv.Must(b, m.apply(slots.Step{Op: slots.OpRelease, Move: &move}))
				settle()
				b.ReportMetric(float64((cpuTime(b) - start).Milliseconds()), "cpu-ms/change")
			}
		})
	}
}

func simulatePeers(b *testing.B, m *Manager, count int, exchanges *atomic.Int64) {
	testenv.Must(b, m.apply(slots.Step{Op: slots.OpFound}))
	self, first := m.node.ShardID(), slots.Revision{Version: 1}
	all := map[string]slots.Peer{self: {Revision: first, KnowsUs: true}}
	for i := range count {
		all[fmt.Sprintf("%032x", i)] = all[self]
	}
	for id := range all {
		if id == self {
			continue
		}
		t := listen(b, id)
		r := &slots.Report{Cluster: self, Shard: id, Revision: first, Peers: all}
		info := newInfo(r, []slots.Node{{Name: "n1", RaftAddr: t.Addr(), Leader: true}, {Name: "n2"}, {Name: "n3"}})
		info.Serial = 1
		t.Handle(methodGossip, func(_ transport.Identity, req []byte) ([]byte, error) {
			if err := json.Unmarshal(req, new(request[gossip])); err != nil {
				return nil, err
			}
			digest, _ := m.dir.summary()
			return json.Marshal(response{Body: gossipReply{Digest: digest}})
		})
		reply, err := json.Marshal(response{Body: exchangeMessage{Report: r}})
		testenv.Must(b, err)
		t.Handle(methodExchange, func(transport.Identity, []byte) ([]byte, error) {
			exchanges.Add(1)
			return reply, nil
		})
		testenv.Must(b, m.observe(exchangeMessage{Report: r, Info: info}))
	}
}

func startLeader(b *testing.B) *Manager {
	t, storage := listen(b, "first"), memstore.New()
	testenv.Must(b, storage.SetClusterID("first"))
	n, err := cluster.Open(cluster.Config{
		NodeID: "n1", RaftAddr: t.Addr(), RespAddr: t.Addr(), Bootstrap: true, Peers: t,
		Transport: transport.NewRaftTransport(t, transport.RaftOptions{}),
		Storage:   storage,
	})
	testenv.Must(b, err)
	<-n.Elected()
	m := Start(Config{Node: n, Peers: t})
	b.Cleanup(func() {
		testenv.Must(b, n.Close())
		m.Close()
	})
	return m
}

func listen(b *testing.B, shard string) *transport.Transport {
	t, err := transport.Listen(transport.Config{
		Listen: "127.0.0.1:0", Self: func() transport.Identity { return transport.Identity{ClusterID: shard, NodeID: "n1"} },
	})
	testenv.Must(b, err)
	b.Cleanup(func() { testenv.Must(b, t.Close()) })
	return t
}

func cpuTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	testenv.Must(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
