package cluster_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/internal/simload"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/internal/testkit/archivetest"
	"github.com/redoubtdb/redoubt/internal/testkit/feedcheck"
	"github.com/redoubtdb/redoubt/internal/testkit/workloads"
)

// TestChaos runs concurrent clients against three or five nodes under up to four simultaneous kinds of fault, and
// checks the clients' history, the nodes' invariants and the archive. `make sim` runs it for longer.
//
//test:race
//test:sim-race
func TestChaos(t *testing.T) {
	total := &simload.Totals{Name: "chaos"}
	t.Cleanup(func() { fmt.Println(total) })
	for _, seed := range chaosSeeds() {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			drawChaos(seed).run(t, total)
		})
	}
}

// chaos is the scenario derived from one seed.
type chaos struct {
	simload.Setting
	seed   uint64
	nodes  int
	disks  time.Duration // see simtest.Options.DiskDelay
	lists  [][]simtest.Fault
	steady bool // only faults that must not cause an election
	clocks bool // a majority of the clocks is always correct
	small  bool // only lack of disk space triggers compaction
	zoned  bool // The nodes are apart and all forward, so followers apply entries ahead of their leader.
	feed   feedcheck.Options
}

func drawChaos(seed uint64) chaos {
	rng := rand.New(rand.NewPCG(seed, 4))
	c := chaos{Setting: simload.Draw(seed, chaosEntryBytes), seed: seed, nodes: 3 + 2*rng.IntN(2), clocks: rng.IntN(2) == 0}
	if c.Layout == simload.FarSite {
		c.nodes = 3 // and two standbys
	}
	if rng.IntN(2) == 0 { // otherwise only faults slow the disks
		c.disks = chaosDiskDelay
	}
	if c.steady = rng.IntN(4) == 0; c.steady {
		c.lists = [][]simtest.Fault{simtest.SteadyFaults}
	} else {
		c.lists = [][]simtest.Fault{c.LinkFaults(), simtest.NodeFaults}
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
	feedBytes := "256kb"
	if c.small {
		feedBytes = "64kb"
	}
	c.feed.Definition = feedcheck.Draw(rng.IntN, "64kb", feedBytes)
	c.feed.Delay = time.Duration(rng.IntN(2)) * chaosTime() / 4
	c.zoned = rng.IntN(2) == 0 && c.nodes == 3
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

func (c chaos) run(t *testing.T, total *simload.Totals) {
	var operations, violations int
	var counts simtest.Counts
	var faults simload.Faults
	defer func() { total.Add(operations, violations, t.Failed()) }()
	opts := simtest.Options{
		Tune: smallLogs, Supervised: true, PersistAddressBooks: true, DiskDelay: c.disks, ForwardSome: true,
		ServerIDs: c.seed%4 != 0, Forward: c.zoned,
		OnFault: func(name string) { faults.Add(name); total.Faults.Add(name) },
	}
	if c.seed%3 == 0 {
		opts.Tune = shortReplays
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
	publisher := &simload.Publisher{}
	opts.Tune = b.tune(opts.Tune, c.Tune, publisher.Tune)
	var archived archivetest.Findings
	var w *workload
	var q *queues
	var typed *workloads.Client
	var feed *feedcheck.Feed
	simtest.RunSeed(t, c.seed, opts, func(s *simtest.Sim) {
		defer func() { violations, counts = len(s.Violations()), s.Counts() }()
		s.Start(c.nodes)
		c.AddStandbys(s)
		if c.zoned {
			s.Net.SetDelay(500*time.Microsecond, 8*time.Millisecond)
		}
		if c.steady {
			s.RequireStableLeader()
		}
		w = startWorkload(s, 5, simtest.Strong, simtest.Strong, simtest.Lease, simtest.Follower)
		w.smallDisks = c.small
		w.wg.Go(w.restoreOnce)
		q = startQueues(w, 3)
		typed = startTypes(w, cmp.Or(c.EntryBytes, chaosEntryBytes), publisher)
		var finishFeed func()
		feed, finishFeed = startFeed(w, c.feed)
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
		checkTypes(w, typed)
		finishFeed()
		archived = b.audit(s)
		s.WaitLogTime()
		s.WaitConverged()
	})
	operations = w.history.Len() + w.journaled + len(q.made) + typed.Counts.Operations + publisher.Logged + publisher.Unlogged
	operations += feed.Counts().Writes + feed.Counts().Records
	if why := w.history.Verdict(); why != "" {
		violations++
		t.Error(why)
	}
	t.Logf("%d voters, %s, steady %v, small disks %v: %s\n%s\ntypes: %+v; messages: %d logged, %d not\nfeed with %s: %+v\n%s\n%s\n%s",
		c.nodes, c.Setting, c.steady, c.small, w, q, typed.Counts, publisher.Logged, publisher.Unlogged,
		c.feed.Definition, feed.Counts(), counts, archived, &faults)
}

// chaosDiskBytes is more than twice the data of a run with its feed, and much less than its log.
const chaosDiskBytes = 384 << 10

// chaosEntryBytes leaves room for the entries that cannot be split, such as the record of a member.
const chaosEntryBytes = 2 << 10

// chaosDiskDelay is about one round trip, so that either the leader's disk or a follower's may finish first.
const chaosDiskDelay = 4 * time.Millisecond
