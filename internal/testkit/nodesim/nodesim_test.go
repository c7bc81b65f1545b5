package nodesim

import (
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// tally runs scenarios on all cores, and sums them up.
type tally struct {
	t       *testing.T
	slots   chan struct{}
	running sync.WaitGroup

	mu                                                       sync.Mutex
	runs, failed, violations, operations, faults, beyondHelp int
}

func newTally(t *testing.T) *tally {
	return &tally{t: t, slots: make(chan struct{}, runtime.GOMAXPROCS(0))}
}

// tracesMax limits the failures whose whole trace is printed.
const tracesMax = 3

func (y *tally) run(s Scenario) Result {
	r := s.Run(y.t)
	y.mu.Lock()
	defer y.mu.Unlock()
	y.runs++
	y.operations += r.Operations
	y.faults += len(s.Moves) + min(s.Kill.Step, 1)
	y.violations += len(r.Violations)
	if r.BeyondHelp {
		y.beyondHelp++
	}
	if len(r.Violations) == 0 {
		return r
	}
	y.failed++
	trace := strings.Join(r.Trace, "\n")
	if dir := os.Getenv("REDOUBT_SIM_TRACES"); dir != "" {
		testenv.WriteFile(y.t, dir+"/"+strings.ReplaceAll(s.String(), "/", "_"), trace+"\n")
	} else if y.failed <= tracesMax {
		y.t.Log(trace)
	}
	y.t.Errorf("REDOUBT_SIM_SCENARIO=%s: %.400s", s, strings.Join(r.Violations, "; "))
	return r
}

// start runs f once a core is free.
func (y *tally) start(f func()) {
	y.slots <- struct{}{}
	y.running.Go(func() {
		defer func() { <-y.slots }()
		f()
	})
}

func (y *tally) report() {
	y.running.Wait()
	fmt.Printf("%s: %d seeds, %d failed, %d violations; %d operations; %d faults; %d beyond help\n",
		y.t.Name(), y.runs, y.failed, y.violations, y.operations, y.faults, y.beyondHelp)
}

func numberFromEnv(t *testing.T, name string, otherwise int) int {
	text := os.Getenv(name)
	if text == "" {
		return otherwise
	}
	n, err := strconv.Atoi(text)
	testenv.Must(t, err)
	return n
}

// share returns a function that says yes to the share of cases that REDOUBT_SIM_PERCENT asks for. Without that variable
// a few are left.
func share(t *testing.T, perMilleOtherwise int) func() bool {
	perMille := 10 * numberFromEnv(t, "REDOUBT_SIM_PERCENT", 0)
	if perMille == 0 {
		testenv.FullOnly(t, "TestFaultsFound")
		perMille = perMilleOtherwise
	}
	return func() bool { return rand.IntN(1000) < perMille }
}

// TestScenario runs the scenario that a failure has named, and prints its trace.
func TestScenario(t *testing.T) {
	text := os.Getenv("REDOUBT_SIM_SCENARIO")
	if text == "" {
		text = "expected/true/restart-all:first/false/0/false/1"
	}
	s, err := Parse(text)
	testenv.Must(t, err)
	if s.String() != text {
		t.Fatalf("%q was read as %q", text, s)
	}
	t.Log("\n" + strings.Join(newTally(t).run(s).Trace, "\n"))
}

// TestFaultsFound keeps a scenario for each fault that the simulation has found.
func TestFaultsFound(t *testing.T) {
	for fault, text := range map[string]string{
		"an old copy of the first node evicts the majority": "upgraded/false/put-back-in-outage-flagged:first/false/0/false/1",
		"the majority believes a sole old copy":             "grown/false/put-back-in-outage:first/false/0/false/1",
		"a fork within one term goes unnoticed":             "upgrading/false/put-back-oldest:first/false/0/false/1",
		"replaced directories elect a leader":               "grown/false/miss-two:follower/false/0/false/1",
		"a replaced directory stays out for ever":           "expected/false/miss:follower/false/0/false/1",
		"the writes that a recovery lacks are deleted":      "grown/true/recover-lagging:follower/false/0/false/1",
		"empty nodes are never replaced":                    "expected/false/recover-own-zone:follower/false/0/false/1",
		"a rebuilt site begins a second cluster":            "sites/false/rebuild-then-takeover:standby/false/0/false/1",
		"a site that has run for a moment never comes back": "sites/false/takeover-early-boot:standby/false/0/false/1",
		"a removed site deletes its writes, and votes":      "sites/false/takeover-remove:standby/false/0/false/1",
		"recoveries at once leave one voter":                "sites/false/takeover-twice:standby/false/0/false/1",
		"a node that has applied nothing passes as healthy": "expected/false/grow-and-shrink:first/false/1/false/545347",
		"an empty shard serves every slot":                  "shards/false/lose-shard:first/false/0/false/1",
		"a removed node forgets the recovered cluster":      "grown/true/recover:follower,put-back-in-outage:first,remove:first/true/7/true/401520",
		"a takeover loses the keys of a move":               "shard-sites/false/takeover-after-move:standby/false/0/false/1",
	} {
		t.Run(fault, func(t *testing.T) {
			t.Parallel()
			s, err := Parse(text)
			testenv.Must(t, err)
			newTally(t).run(s)
		})
	}
}

// The new n1 passes the entries in which its former self was the only voter, and the leader dies just then.
func TestReplacedNodeDoesNotElectItself(t *testing.T) {
	for _, beginning := range []string{"grown", "upgrading"} {
		s := Scenario{Beginning: beginning, Moves: []string{"lose:first"}, Kill: Kill{At: "n1 configuration 1", Leader: true}}
		r := newTally(t).run(s)
		testenv.Contains(t, strings.Join(r.Trace, "\n"), "is killed at")
	}
}

// The checks must notice an operator who destroys data behind their back.
func TestChecksNoticeALoss(t *testing.T) {
	moves = append(moves, move{name: "sabotage", make: func(w *world, m *machine) {
		w.kill(m.shard.main...)
		for _, m := range m.shard.main {
			m.volume = m.earlier[0]
		}
		w.start(m.shard.main...)
	}})
	defer func() { moves = moves[:len(moves)-1] }()
	r := Scenario{Beginning: "expected", Moves: []string{"sabotage:first"}}.Run(t)
	testenv.Contains(t, strings.Join(r.Violations, "\n"), "deleted: ")
}

// TestSingleMoves makes every move after every beginning, and then again with a kill at each of its steps.
func TestSingleMoves(t *testing.T) {
	chosen, y := share(t, 5), newTally(t)
	defer y.report()
	for _, b := range beginnings {
		for _, m := range movesAfter(b) {
			for _, snapshot := range []bool{false, true} {
				y.start(func() {
					s := Scenario{Beginning: b.name, Snapshot: snapshot, Moves: []string{m}, Seed: rand.Uint64N(1e6)}
					for _, kill := range y.run(s).Kills {
						s.Kill = kill
						if chosen() && (!b.sampled || rand.IntN(8) == 0) {
							y.run(s)
						}
					}
				})
			}
		}
	}
}

// TestPairsOfMoves makes every pair of moves after every beginning. Chance decides on a snapshot and on haste.
func TestPairsOfMoves(t *testing.T) {
	chosen, y := share(t, 5), newTally(t)
	defer y.report()
	for _, b := range beginnings {
		for _, one := range movesAfter(b) {
			for _, two := range movesAfter(b) {
				if chosen() && !b.special && (!b.sampled || rand.IntN(8) == 0) {
					s := randomScenario(b.name)
					s.Moves = []string{one, two}
					y.start(func() { y.run(s) })
				}
			}
		}
	}
}

// TestSequences makes up to ten random moves, with a kill in the last.
func TestSequences(t *testing.T) {
	testenv.FullOnly(t, "TestFaultsFound")
	y := newTally(t)
	defer y.report()
	usual := slices.DeleteFunc(slices.Clone(beginnings), func(b beginning) bool { return b.special })
	for range numberFromEnv(t, "REDOUBT_SIM_RUNS", 10) {
		b := usual[rand.IntN(len(usual))]
		s, all := randomScenario(b.name), movesAfter(b)
		for range 3 + rand.IntN(8) {
			s.Moves = append(s.Moves, all[rand.IntN(len(all))])
		}
		s.Kill = Kill{Step: 1 + rand.IntN(8), Leader: rand.IntN(2) == 0}
		y.start(func() { y.run(s) })
	}
}

func randomScenario(beginning string) Scenario {
	return Scenario{Beginning: beginning, Snapshot: rand.IntN(2) == 0, Hasty: rand.IntN(2) == 0, Seed: rand.Uint64N(1e6)}
}
