//go:build linux

package budget

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const (
	// An operation is repeated in rounds of this size, until it is within its budget or roundsMax have passed.
	operationsInRound = 40
	roundsMax         = 20
	// Timers only add work, so the low readings are the true ones. But the very lowest may lack work that was finished
	// after the reply. So the reading of this rank in a round counts.
	countedRank = operationsInRound / 3

	shards = 3
	// restartKeys is large enough to make the fixed cost of a start a small part of each key's share.
	restartKeys = 100_000
)

// system is a cluster whose processes have meters.
type system struct {
	nodes  []*testcluster.Node
	meters []*meter // in the order of nodes
	// logs has one node of each shard, whose copy of the log counts.
	logs       []*testcluster.Node
	proxy      *testcluster.Proxy // may be nil
	proxyMeter *meter
}

// systems are shared by the operations, because a start takes longer than a measurement.
type systems struct {
	pair, shards system
	cluster      *testcluster.Cluster // that of pair
}

func startSystems(t *testing.T) *systems {
	all := new(systems)
	all.cluster = testcluster.Start(t, all.pair.options(t, 2))
	all.pair.logs = all.cluster.Nodes[:1]
	all.pair.startProxy(t)
	for _, shard := range testcluster.StartShards(t, shards, all.shards.options(t, 1)).All {
		all.shards.logs = append(all.shards.logs, shard.Nodes[0])
	}
	all.shards.startProxy(t, "--pipeline-order", "slot")
	return all
}

// options returns those of a cluster whose nodes belong to s.
func (s *system) options(t *testing.T, nodes int) testcluster.Options {
	return testcluster.Options{
		Nodes: nodes, StandalonePorts: true, Unchecked: true,
		Prepare: func(n *testcluster.Node) { s.add(t, n) },
	}
}

// add gives a node a meter for its next run.
func (s *system) add(t *testing.T, n *testcluster.Node) {
	m := newMeter(t)
	n.Wrapper = m.wrapper()
	s.nodes, s.meters = append(s.nodes, n), append(s.meters, m)
}

func (s *system) startProxy(t *testing.T, flags ...string) {
	s.proxyMeter = newMeter(t)
	s.proxy = testcluster.StartProxy(t, testcluster.ProxyOptions{
		Nodes: []string{s.logs[0].StandaloneAddr}, Flags: append(flags, "--timeout", "20s"), Wrapper: s.proxyMeter.wrapper(),
	})
	s.proxy.AwaitNodes(len(s.meters))
}

// readMeters returns what each process has done since its last call.
func (s *system) readMeters(t *testing.T) []counts {
	var proxy counts
	if s.proxy != nil {
		proxy[proxyAllocations] = s.proxyMeter.newAllocations(t)
	}
	nodes := make([]counts, len(s.meters))
	for i, m := range s.meters {
		nodes[i][nodeAllocations] = m.newAllocations(t)
	}
	// The traces come last, by when they also have what follows a reply, such as the notice of a commit.
	for i, m := range s.meters {
		calls, logged := m.newCalls(t)
		nodes[i][nodeCalls] = calls
		if slices.Contains(s.logs, s.nodes[i]) {
			nodes[i][logBytes] = logged
		}
	}
	if s.proxy != nil {
		proxy[proxyCalls], _ = s.proxyMeter.newCalls(t)
	}
	return append(nodes, proxy)
}

// entries returns how many entries have ever been logged.
func (s *system) entries(t *testing.T) (sum float64) {
	for _, n := range s.logs {
		index, err := strconv.ParseFloat(respclient.ParseInfo(n.Do("INFO", "raft").Str)["raft_last_index"], 64)
		testenv.Must(t, err)
		sum += index
	}
	return sum
}

// part is the share of one process in one step of an operation.
type part struct{ step, process int }

// results has the result of each round. It keeps the parts apart, because on a busy machine it is rare that all of them
// have a quiet round at once.
type results map[part][]counts

// cost adds up the best round of each part.
func (r results) cost() (sum counts) {
	for _, all := range r {
		sum = sum.plus(nthLowest(all, 1))
	}
	return sum
}

// runRound adds a round to r, and returns the log entries of one operation.
func (s *system) runRound(t *testing.T, op steps, r results) float64 {
	before := s.entries(t) // INFO allocates a lot, so it is not asked at every step.
	s.readMeters(t)
	readings := map[part][]counts{}
	for range operationsInRound {
		for step, run := range op {
			run()
			for process, c := range s.readMeters(t) {
				at := part{step, process}
				readings[at] = append(readings[at], c)
			}
		}
	}
	for at, all := range readings {
		r[at] = append(r[at], nthLowest(all, countedRank))
	}
	return math.Floor((s.entries(t) - before) / operationsInRound) // The rest are entries that timers have added.
}

// measure returns the cost of an operation whose client connects to addr.
func (s *system) measure(t *testing.T, addr string, prepare operation, budget counts) (cost counts) {
	c := dial(t, addr)
	defer c.conn.Close()
	op, r := prepare(c), results{}
	for range roundsMax {
		entries := s.runRound(t, op, r)
		cost = r.cost()
		cost[logEntries] = entries
		// A new budget comes from one round. The best of many would be hard to meet again.
		if *rewrite || len(cost.excesses(budget)) == 0 {
			break
		}
	}
	// A meter that has gone blind would pass every budget.
	if cost[nodeCalls] == 0 || cost[logEntries] >= 1 && cost[logBytes] == 0 {
		t.Fatalf("the trace lacks the system calls or the writes to the log: %v", cost)
	}
	return cost
}

// A measurement returns the cost of an operation. It gets the budget only to know when it has measured enough.
type measurement func(t *testing.T, all *systems, budget counts) counts

// direct measures an operation at the leader.
func direct(op operation) measurement {
	return func(t *testing.T, all *systems, budget counts) counts {
		nodes := system{nodes: all.pair.nodes, meters: all.pair.meters, logs: all.pair.logs}
		return nodes.measure(t, all.cluster.Leader().RespAddr, op, budget)
	}
}

// proxied measures an operation through the proxy.
func proxied(op operation) measurement {
	return func(t *testing.T, all *systems, budget counts) counts {
		return all.pair.measure(t, all.pair.proxy.Addr, op, budget)
	}
}

// sharded measures an operation through a proxy whose shards have one node each.
func sharded(op operation) measurement {
	return func(t *testing.T, all *systems, budget counts) counts {
		return all.shards.measure(t, all.shards.proxy.Addr, op, budget)
	}
}

func restartFromLog(t *testing.T, _ *systems, _ counts) counts {
	return restart(t, func(*testcluster.Node) {})
}

func restartFromSnapshot(t *testing.T, _ *systems, _ counts) counts {
	return restart(t, func(n *testcluster.Node) { n.Do("SAVE") })
}

// restart kills a lone node, half of whose keys are strings with a TTL and half small hashes. It counts from the next
// start until the node serves them.
func restart(t *testing.T, beforeKill func(*testcluster.Node)) counts {
	cluster := testcluster.Start(t, testcluster.Options{Nodes: 1, Unchecked: true})
	defer cluster.KillAll() // This spares the time of an orderly end.
	n := cluster.Leader()
	c := dial(t, n.RespAddr)
	defer c.conn.Close()
	var fill [][]string
	for i := range restartKeys / 2 {
		fill = append(fill, []string{"SET", fmt.Sprint("session:", i), value, "EX", "86400"},
			[]string{"HSET", fmt.Sprint("user:", i), "name", "Ada", "city", "London", "visits", "7"})
	}
	for batch := range slices.Chunk(fill, 2000) {
		c.pipeline(batch)
	}
	beforeKill(n)
	n.Kill9()

	var s system
	s.add(t, n)
	n.Restart("--raft-profile", "lan") // It elects itself sooner.
	if keys := cluster.Do("DBSIZE").Int; keys != restartKeys {
		t.Fatalf("%d keys after the restart, want %d", keys, restartKeys)
	}
	return s.readMeters(t)[0].each(restartKeys)
}
