package shard_test

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/internal/simload"
	"github.com/redoubtdb/redoubt/cluster/shard"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/slots"
)

// quarters is the number of equal ranges in which the simulations move slots. The keys of each share one hash tag.
const quarters = 4

func quarter(q int) slots.Set {
	return slots.Range(q*slots.Count/quarters, (q+1)*slots.Count/quarters-1)
}

var quarterTags = func() (tags [quarters]string) {
	for i := 0; slices.Contains(tags[:], ""); i++ {
		tag := fmt.Sprintf("{%d}", i)
		tags[slots.Of([]byte(tag))*quarters/slots.Count] = tag
	}
	return tags
}()

// eachSeed runs a subtest for each of n seeds. REDOUBT_SIM_RUNS multiplies their number.
func eachSeed(t *testing.T, name string, n int, f func(t *testing.T, seed uint64)) {
	if runs, err := strconv.Atoi(os.Getenv("REDOUBT_SIM_RUNS")); err == nil {
		n *= runs
	}
	for _, seed := range simtest.Seeds(n) {
		t.Run(fmt.Sprint(name, "/", seed), func(t *testing.T) {
			t.Parallel()
			f(t, seed)
		})
	}
}

// simOptions makes moves take many batches, and nodes take snapshots in between.
func simOptions(seed uint64) simtest.Options {
	return simtest.Options{
		Supervised: true, PersistAddressBooks: true, ForwardSome: true, DiskDelay: time.Duration(seed%2) * 4 * time.Millisecond,
		ServerIDs: seed%4 != 0, TuneShard: func(c *shard.Config) { c.BatchBytes = 2 << 10 },
		Tune: func(_ string, c *cluster.Config) {
			c.SnapshotThreshold, c.TrailingLogs, c.SnapshotInterval = 100, 50, 500*time.Millisecond
			c.WriteTimeout = func() time.Duration { return 4 * time.Second }
			c.StallLimit, c.PromoteAfter = 4*time.Second, 100*time.Millisecond
			c.Profile = cluster.ProfileLAN
			c.Profile.Commit = 40 * time.Millisecond // Fewer idle messages make the simulation faster.
		},
	}
}

// scene is a cluster with data, in which the quarter moving is about to pass from source to target. The source also
// owns the quarter staying, and every other shard owns one of the rest.
type scene struct {
	*simtest.Shards
	source, target *simtest.Shard
	request        slots.Request
	fixture        *fixture
	// history is shared by the scene's workloads, and checked once virtual time has ended.
	history    *simtest.History
	workloads  int
	operations int // of the clients that have been checked
	// feedDefinition is drawn once, since the feed outlives its consumers.
	feedDefinition string
	// feedLags keeps the feed's consumers from reading.
	feedLags atomic.Bool
}

const staying, moving = 0, 3

// total sums up all scenes but the controls.
var total = simload.Totals{Name: "shards"}

func TestMain(m *testing.M) {
	m.Run()
	fmt.Println(&total)
}

// runScene runs f on two or three shards.
func runScene(t *testing.T, seed uint64, opts simtest.Options, f func(s *scene)) {
	t.Helper()
	s, violations := &scene{}, 0
	opts.OnFault = total.Faults.Add
	if opts.Expected == nil {
		defer func() { total.Add(s.operations, violations, t.Failed()) }()
	}
	simtest.RunShards(t, seed, opts, func(c *simtest.Shards) {
		defer func() { violations = len(c.Violations()) }()
		s.Shards, s.history = c, c.NewHistory()
		s.source = c.NewShard(3)
		s.fixture = writeFixture(c) // These keys are older than the index by slot.
		for q := range 1 + int(seed/2%2) {
			s.target = c.NewShard(3)
			c.Admin(addFirstNode(s.target))
			c.Migrate(s.source, s.target, quarter(1+q))
		}
		s.request = c.NewMigration(s.source, s.target, quarter(moving))
		f(s)
	})
	if opts.Expected != nil || t.Failed() {
		return
	}
	if why := s.history.Verdict(); why != "" {
		violations++
		t.Error(why)
	}
}

// addFirstNode is like addRequest, but does not wait for the shard to have a leader.
func addFirstNode(s *simtest.Shard) slots.Request {
	return slots.Request{Action: slots.ActionAdd, RaftAddr: s.Members()[0].Self().RaftAddr}
}

func cancelRequest(migrate slots.Request) slots.Request {
	return slots.Request{Action: slots.ActionCancel, Shard: migrate.Shard, Migration: migrate.Migration}
}

// background runs f on another goroutine, and returns a function that waits for it.
func (s *scene) background(f func()) (wait func()) {
	var wg sync.WaitGroup
	wg.Go(f)
	s.OnClose(wg.Wait)
	return wg.Wait
}

// heal undoes all faults and waits until the shards have settled.
func (s *scene) heal() {
	s.T.Helper()
	s.HealAll()
	for _, each := range s.All() {
		each.AdmitAll()
	}
	if pairs := s.Reconnect(); pairs > 0 {
		s.T.Logf("%d pairs of shards had lost each other", pairs)
	}
	s.WaitSettled()
}

func (s *scene) ownerOf(q int) *simtest.Shard {
	for _, each := range s.Active() {
		if each.State().Owned.Contains(quarter(q)) {
			return each
		}
	}
	return nil
}

func (s *scene) wantPhase(want slots.Phase) {
	s.T.Helper()
	m := s.target.Migration(s.request.Migration)
	if moved := s.ownerOf(moving) == s.target; m.Phase != want || moved != (want == slots.Done) {
		s.T.Errorf("want the phase %s; moved: %v, migration: %+v", want, moved, m)
	}
}
