package cluster_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/internal/testkit/archivetest"
)

// TestChaos runs concurrent clients against three or five nodes under up to four simultaneous kinds of fault, and
// checks the clients' history, the nodes' invariants and the archive. `make sim` runs it for longer.
func TestChaos(t *testing.T) {
	t.Cleanup(func() { fmt.Println(&chaosTotal) })
	for _, seed := range chaosSeeds() {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			drawChaos(seed).run(t)
		})
	}
}

// chaos is the scenario derived from one seed.
type chaos struct {
	seed   uint64
	nodes  int
	disks  time.Duration // see simtest.Options.DiskDelay
	lists  [][]simtest.Fault
	steady bool // only faults that must not cause an election
	clocks bool // a majority of the clocks is always correct
	small  bool // only lack of disk space triggers compaction
}

func drawChaos(seed uint64) chaos {
	rng := rand.New(rand.NewPCG(seed, 4))
	c := chaos{seed: seed, nodes: 3 + 2*rng.IntN(2), clocks: rng.IntN(2) == 0}
	if rng.IntN(2) == 0 { // otherwise only faults slow the disks
		c.disks = chaosDiskDelay
	}
	if c.steady = rng.IntN(4) == 0; c.steady {
		c.lists = [][]simtest.Fault{simtest.SteadyFaults}
	} else {
		c.lists = [][]simtest.Fault{simtest.LinkFaults, simtest.NodeFaults}
		if rng.IntN(2) == 0 {
			c.lists = append(c.lists, simtest.MemberFaults)
		}
	}
	if c.clocks {
		c.lists = append(c.lists, simtest.OneClock)
	} else {
		c.lists = append(c.lists, simtest.AllClocks)
	}
	c.small = !c.steady && rng.IntN(4) == 0
	for i := range c.lists {
		c.lists[i] = slices.DeleteFunc(slices.Clone(c.lists[i]), func(f simtest.Fault) bool {
			return skippedFaults[f.Name] || c.small && f.Name == "large entries" // their values would not fit
		})
	}
	return c
}

// skippedFaults would trigger a data race inside Raft; see skipUnderRace.
var skippedFaults = map[string]bool{
	"swap addresses": raceEnabled,
	"move":           raceEnabled,
}

func (c chaos) run(t *testing.T) {
	r := &chaosResult{}
	defer func() { chaosTotal.add(r, t.Failed()) }()
	opts := simtest.Options{
		Tune: smallLogs, Supervised: true, PersistAddressBooks: true, OnFault: r.faults.add, DiskDelay: c.disks, ForwardSome: true,
	}
	if c.small {
		opts.DiskBytes = chaosDiskBytes
		opts.Tune = func(id string, cfg *cluster.Config) {
			threshold, trailing := cfg.SnapshotThreshold, cfg.TrailingLogs
			smallLogs(id, cfg)
			cfg.SnapshotThreshold, cfg.TrailingLogs = threshold, trailing
		}
	}
	b := &bucket{retention: chaosTime() / 2}
	opts.Tune = b.tune(opts.Tune)
	var archived archivetest.Findings
	var w *workload
	var q *queues
	simtest.RunSeed(t, c.seed, opts, func(s *simtest.Sim) {
		defer func() { r.violations, r.counts = len(s.Violations()), s.Counts() }()
		s.Start(c.nodes)
		if c.steady {
			s.RequireStableLeader()
		}
		w = startWorkload(s, 5, simtest.Strong, simtest.Strong, simtest.Lease, simtest.Follower)
		q = startQueues(w, 3)
		if c.clocks {
			w.wg.Go(w.checkExpiry)
		}
		b.misbehave(s)
		s.InjectFaults(chaosTime(), c.lists...)
		s.AdmitAll()
		time.Sleep(2 * time.Second) // some work on the healed cluster
		// A large message that was lost just before the healing blocks its follower until it times out.
		s.WaitFor("a write to be applied", time.Minute, func() bool {
			l := s.Leader()
			return l != nil && l.Write("SET", "last", "1").Err == nil
		})
		w.end()
		w.check()
		q.check()
		archived = b.audit(s)
		s.WaitLogTime()
		s.WaitConverged()
	})
	r.operations = w.history.Len() + w.journaled + len(q.made)
	if why := w.history.Verdict(); why != "" {
		r.violations++
		t.Error(why)
	}
	t.Logf("%d nodes, steady %v, small disks %v: %s\n%s\n%s\n%s\n%s", c.nodes, c.steady, c.small, w, q, r.counts,
		archived, &r.faults)
}

// chaosDiskBytes is more than twice the data of a run, and much less than its log.
const chaosDiskBytes = 256 << 10

// chaosDiskDelay is about one round trip, so that either the leader's disk or a follower's may finish first.
const chaosDiskDelay = 4 * time.Millisecond

// chaosResult summarizes one seed.
type chaosResult struct {
	operations, violations int
	counts                 simtest.Counts
	faults                 faultCount
}

// chaosTotals sums up all seeds for the closing line.
type chaosTotals struct {
	mu                                    sync.Mutex
	seeds, failed, operations, violations int
	faults                                faultCount
}

var chaosTotal chaosTotals

func (c *chaosTotals) add(r *chaosResult, failed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.seeds++
	if failed {
		c.failed++
	}
	c.operations += r.operations
	c.violations += r.violations
	for _, name := range r.faults.names {
		c.faults.add(name)
	}
}

func (c *chaosTotals) String() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return fmt.Sprintf("chaos: %d seeds, %d failed, %d violations; %d operations; %d faults: %s",
		c.seeds, c.failed, c.violations, c.operations, len(c.faults.names), &c.faults)
}

// faultCount counts faults by name.
type faultCount struct {
	mu    sync.Mutex
	names []string
}

func (f *faultCount) add(name string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.names = append(f.names, name)
}

func (f *faultCount) String() string {
	counts := map[string]int{}
	for _, n := range f.names {
		counts[n]++
	}
	var out []string
	for _, n := range slices.Sorted(maps.Keys(counts)) {
		out = append(out, fmt.Sprintf("%s %d", n, counts[n]))
	}
	return strings.Join(out, ", ")
}
