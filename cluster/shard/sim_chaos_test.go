package shard_test

import (
	"cmp"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/internal/simload"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestSimChaos moves slots at random, adds a shard and removes one, while all faults hit every shard and the network
// between them.
//
//test:sim-race
func TestSimChaos(t *testing.T) {
	testenv.FullOnly(t, "TestSimCut")
	eachSeed(t, "seed", 4, func(t *testing.T, seed uint64) {
		setting, opts := simload.Draw(seed/4, chaosEntryBytes), simOptions(seed)
		tune := opts.Tune
		opts.Tune = func(id string, c *cluster.Config) { tune(id, c); setting.Tune(id, c) }
		t.Log(setting)
		runScene(t, seed, opts, func(s *scene) { s.runChaos(setting) })
	})
}

// chaosEntryBytes leaves room for a batch of a move, and for the steps that carry a shard's state.
const chaosEntryBytes = 8 << 10

func (s *scene) runChaos(setting simload.Setting) {
	const duration = 40 * time.Second
	op := &operator{scene: s, joining: s.NewShard(3)}
	for _, each := range s.All() {
		setting.AddStandbys(each.Sim)
		defineIndexes(each)
	}
	var loads []*workload
	for q := range quarters {
		loads = append(loads, s.startWorkload(q, 2, s.history))
	}
	checkTypes := s.startTypes(cmp.Or(setting.EntryBytes, chaosEntryBytes))
	checkFeed := s.startFeed()
	wait := s.background(func() { op.run(duration) })
	s.InjectFaults(duration, s.drawFaults(setting)...)
	wait()
	op.finish()
	checkTypes()
	for _, w := range loads {
		w.check()
	}
	s.fixture.check()
	checkFeed()
	for _, each := range s.All() {
		each.WaitConverged()
	}
}

// Shards whose addresses have all changed at once cannot find each other. Adding one again reconnects them.
func TestSimAllAddressesChange(t *testing.T) {
	testenv.FullOnly(t, "TestSimCut")
	runScene(t, 1, simOptions(1), func(s *scene) {
		for _, each := range s.All() {
			for _, m := range each.Members() {
				m.Crash()
				m.Move("moved")
			}
		}
		s.HealAll()
		for _, each := range s.All() {
			each.AdmitAll()
		}
		if s.Reconnect() == 0 {
			s.T.Error("no shards had lost each other")
		}
		s.Migrate(s.ownerOf(moving), s.target, quarter(moving))
		s.fixture.check()
	})
}

// A shard whose leader dies just after it has logged its join knows no address. Adding it again completes the join.
func TestSimInterruptedJoin(t *testing.T) {
	runScene(t, 1, simOptions(1), func(s *scene) {
		joining := s.NewShard(1)
		testenv.Must(s.T, joining.WaitLeader().Node().ApplySlots(slots.Step{Op: slots.OpJoin, Report: &s.target.State().Report}, nil))
		s.heal()
		s.Migrate(s.ownerOf(moving), joining, quarter(moving))
		s.fixture.check()
	})
}

// drawFaults leaves some lists out, because few moves get far while all shards suffer from everything.
func (s *scene) drawFaults(setting simload.Setting) (lists [][]simtest.Fault) {
	for _, list := range [][]simtest.Fault{setting.LinkFaults(), simtest.NodeFaults, simtest.MemberFaults, simtest.AllClocks} {
		if s.Rand(3) != 0 {
			lists = append(lists, slices.DeleteFunc(slices.Clone(list), func(f simtest.Fault) bool {
				// hashicorp/raft has a harmless data race when a peer's address changes.
				return raceEnabled && (f.Name == "move" || f.Name == "swap addresses")
			}))
		}
	}
	return lists
}

// operator sends requests without waiting for earlier ones, and does not care whether they succeed.
type operator struct {
	*scene
	joining, leaving *simtest.Shard
}

func (op *operator) run(d time.Duration) {
	var requests sync.WaitGroup
	defer requests.Wait()
	send := func(req slots.Request) { requests.Go(func() { _ = op.TryAdmin(req, time.Second) }) }
	for start := time.Now(); time.Since(start) < d; time.Sleep(op.Between(0, 500*time.Millisecond)) {
		active, q := op.Active(), op.Rand(quarters)
		from, to := op.ownerOf(q), active[op.Rand(len(active))]
		switch {
		case op.joining.State() == nil && op.Rand(10) == 0:
			send(addFirstNode(op.joining))
		case op.leaving == nil && time.Since(start) > d/2:
			op.leaving = to
		case to == op.leaving:
			send(slots.Request{Action: slots.ActionRemove, Shard: to.ID})
		case op.Rand(8) == 0:
			send(cancelRequest(op.request))
		case from != nil && from != to:
			op.request = op.NewMigration(from, to, quarter(q))
			send(op.request)
		}
	}
}

// finish completes the addition and the removal on the healed cluster.
func (op *operator) finish() {
	op.T.Helper()
	time.Sleep(5 * time.Second) // Duplicates of requests may still arrive.
	op.heal()
	for _, s := range op.All() {
		s.WaitLogTime() // Slots do not move to a shard whose time is ahead.
	}
	if op.joining.State() == nil {
		op.joining.MustWrite("FLUSHALL") // One of the faults writes a key.
		defineIndexes(op.joining)
		op.Admin(addFirstNode(op.joining))
		op.WaitSettled()
	}
	if state := op.leaving.State(); !state.Removed {
		if !state.Owned.Empty() {
			rest := slices.DeleteFunc(op.Active(), func(s *simtest.Shard) bool { return s == op.leaving })
			op.Migrate(op.leaving, rest[0], state.Owned)
		}
		op.Admin(slots.Request{Action: slots.ActionRemove, Shard: op.leaving.ID})
		op.WaitSettled()
	}
	op.leaving.WaitFor("the removed shard to be empty", time.Minute, func() bool {
		return len(op.leaving.WaitLeader().Node().Machine().SlotUsage(slots.All())) == 0
	})
	phases := map[slots.Phase]int{}
	for _, s := range op.All() {
		state := s.State()
		if state.Incarnation != 0 && !state.Removed {
			op.Violation("shard %s has fenced itself, though it lost no entry", s.Name)
		}
		for i := range state.Migrations {
			phases[state.Migrations[i].Phase]++
		}
	}
	op.T.Logf("migrations: %v", phases)
}
