package nodesim

import (
	"fmt"
	"os"
	"runtime"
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

// TestScenario runs the scenario that a failure has named, and prints its trace.
func TestScenario(t *testing.T) {
	text := os.Getenv("REDOUBT_SIM_SCENARIO")
	if text == "" {
		text = "chart/true/restart-all:first/false/0/false/1/1"
	}
	s, err := Parse(text)
	testenv.Must(t, err)
	if s.String() != text {
		t.Fatalf("%q was read as %q", text, s)
	}
	t.Log("\n" + strings.Join(newTally(t).run(s).Trace, "\n"))
}

// TestFaultsFound keeps a scenario for each fault that the simulation has found.
//
//test:check
func TestFaultsFound(t *testing.T) {
	for fault, text := range map[string]string{
		"an old copy of the first node evicts the majority": "upgraded/false/put-back-in-outage-flagged:first/false/0/false/1/1",
		"the majority believes a sole old copy":             "grown/false/put-back-in-outage:first/false/0/false/1/1",
		"a fork within one term goes unnoticed":             "upgrading/false/put-back-oldest:first/false/0/false/1/1",
		"replaced directories elect a leader":               "grown/false/miss-two:follower/false/0/false/1/1",
		"a replaced directory stays out for ever":           "chart/false/miss:follower/false/0/false/1/1",
		"the writes that a recovery lacks are deleted":      "grown/true/recover-lagging:follower/false/0/false/1/1",
		"empty nodes are never replaced":                    "chart/false/recover-own-zone:follower/false/0/false/1/1",
		"a rebuilt site begins a second cluster":            "sites/false/rebuild-then-takeover:standby/false/0/false/1/1",
		"a site that has run for a moment never comes back": "sites/false/takeover-early-boot:standby/false/0/false/1/1",
		"a removed site deletes its writes, and votes":      "sites/false/takeover-remove:standby/false/0/false/1/1",
		"recoveries at once leave one voter":                "sites/false/takeover-twice:standby/false/0/false/1/1",
		"a node that has applied nothing passes as healthy": "chart/false/grow-and-shrink:first/false/1/false/545347/1",
		"an old secret looks like a lost majority":          "compose/false/wrong-secret:follower/false/0/false/1/1",
		"an empty shard serves every slot":                  "shards/false/lose-shard:first/false/0/false/1/1",
		"a removed node forgets the recovered cluster":      "grown/true/recover:follower,put-back-in-outage:first,remove:first/true/7/true/401520/1",
		"a takeover loses the keys of a move":               "shard-sites/false/takeover-after-move:standby/false/0/false/1/1",

		"a volume that is mounted late is written to":         "grown/false/mount-late:follower/false/0/false/1/1",
		"overwritten directories acknowledge writes":          "chart/false/overwrite-running:first/false/0/false/1/1",
		"deleted directories acknowledge writes":              "chart/false/delete-all-running:first/false/0/false/1/1",
		"an empty node forgets that it was called":            "package/false/recover-beside-empty:follower/false/0/false/1/40",
		"a leftover rejoin stops a serving majority":          "grown/false/recover-cut-off-again:first/false/0/false/1/1",
		"a follower that gets no large packets is healthy":    "grown/false/store-nothing:follower/false/0/false/1/1",
		"a follower that applies nothing is healthy":          "chart/false/apply-nothing:follower/false/0/false/1/1",
		"recover counts an old copy as a vote":                "guide/false/recover-beside-old-copy:first/false/0/false/1/1",
		"recover counts replaced directories as votes":        "package/false/miss-two:follower/false/0/false/1/1",
		"a recovered old copy waits for the lost nodes":       "upgraded/false/miss:first,recover-beside-old-copy:first/true/0/false/241654/8",
		"recover refuses a witness":                           "witness/false/recover-running:follower/false/0/false/1/1",
		"a damaged snapshot keeps a new node from its data":   "grown/true/damage-needed-snapshot:first/false/0/false/1/1",
		"a damaged entry keeps a new node from its data":      "grown/false/damage-needed-entry:first/false/0/false/1/1",
		"a recovery clears the notice of lost slots":          "shards/true/put-back-majority:follower,recover:first/true/0/false/1/1",
		"recover at an old copy misses the newer members":     "sites/false/damage-needed-entry:first,put-back-in-outage-flagged:first/true/0/false/977066/45",
		"recover counts a replaced directory by its name":     "upgrading/false/miss:first,put-back-majority:follower/true/0/false/817732/1",
		"recover restarts a node with a damaged log":          "recovered/true/damage-needed-entry:first,recover-running:first/true/0/false/223167/8",
		"removed nodes take a clone for the original":         "package/false/miss-two:follower,clone:first/false/0/false/101727/8",
		"the proxy keeps the links of a lost history":         "chart/false/put-back-majority:follower,miss-two:follower/false/0/false/696757/45",
		"the archive prefers a recovery that was undone":      "archived/true/recover-cut-off:follower/false/0/false/290158/1",
		"a follower stays stuck behind its own snapshot":      "package/true/put-back-majority:follower/false/14/false/430746/45",
		"recover adds up the votes of two histories":          "package/true/clone-in-partition:follower/false/2/false/697496/8",
		"a start that fails leaves Raft's listener running":   "package/true/delete-all-running:first/false/6/false/928357/1",
		"a recovery restarts a node with unnoticed damage":    "chart/false/damage-needed-entry:first,recover-running:first/true/0/false/986197/1",
		"the clone of a joining node takes its address":       "package/true/delete-running:follower,clone:follower/true/0/false/781931/45",
		"the head of a lost message passes for progress":      "compose/true/store-nothing:follower/false/0/false/605977/1",
		"a master from before the join is never called":       "tutorial/false/put-back-oldest:first/false/0/false/50313/1",
		"an old copy announces its closed peer port":          "tutorial/true/put-back-in-outage:first/false/0/false/649235/45",
		"a master without its data is never called":           "tutorial/false/miss:first/false/0/false/1/1",
		"Raft panics at a damaged entry that it must apply":   "chart/false/damage-needed-entry:first/false/4/false/537335/1",
		"a founder's report of its settings is a write":       "trio/true/drop-join:first/false/0/false/80942/45/tuned",
		"a member that is catching up prevents a recovery":    "package/false/recover-cut-off-again:first/false/8/true/665586/8",
		"a restarted clone calls the members of its snapshot": "two-shards/true/clone-shards:first/false/0/false/76788/1",
		"a sole old copy leads beside its recovered cluster":  "recovered/false/put-back-in-outage:first/false/0/false/653245/8",
		"a log of two histories passes for the cluster's":     "upgrading/false/put-back-in-outage:first,put-back-oldest:first/true/0/false/858787/8",
	} {
		t.Run(fault, func(t *testing.T) {
			t.Parallel()
			s, err := Parse(text)
			testenv.Must(t, err)
			s.Brief = testing.Short()
			newTally(t).run(s)
		})
	}
}

// The others' connections to such a node stay open, so it sees them arrive only once.
func TestSoleOldCopyKeepsTellingOfTheOthers(t *testing.T) {
	testenv.FullOnly(t, "TestFaultsFound")
	s, err := Parse("guide/true/clone:first,apply-nothing:follower,grow-and-shrink:first,put-back-in-outage:first," +
		"miss-briefly:first/false/7/false/795748/8")
	testenv.Must(t, err)
	newTally(t).run(s)
}

// The lost nodes start while the survivor is down, and elect a leader just after it has returned.
func TestLateRivalIsAbandoned(t *testing.T) {
	testenv.FullOnly(t, "TestFaultsFound")
	s, err := Parse("upgrading/false/recover-lagging:follower/false/2/false/725261/1")
	testenv.Must(t, err)
	newTally(t).run(s)
}

// No node has a raft-addr, so each must find its peer address again.
func TestJoinedPeerPortsOutlastRestarts(t *testing.T) {
	newTally(t).run(Scenario{Beginning: "tutorial", Moves: []string{"restart-all:first", "lose:first"}, Brief: testing.Short()})
}

// The new n1 passes the entries in which its former self was the only voter, and the leader dies just then.
func TestReplacedNodeDoesNotElectItself(t *testing.T) {
	for _, beginning := range []string{"grown", "upgrading"} {
		s := Scenario{Beginning: beginning, Moves: []string{"lose:first"}, Kill: Kill{At: "n1 configuration 1", Leader: true}}
		s.Brief = testing.Short()
		r := newTally(t).run(s)
		testenv.Contains(t, strings.Join(r.Trace, "\n"), "is killed at")
	}
}

// Each check must notice a fault that the scenario does not admit to.
//
//test:check
func TestChecksNoticeSabotage(t *testing.T) {
	putBackAll := func(w *world, m *machine) {
		w.kill(m.shard.main...)
		for _, m := range m.shard.main {
			m.volume = w.copyOf(m.earlier[0])
		}
		w.start(m.shard.main...)
	}
	for name, c := range map[string]struct {
		sabotage  func(*world, *machine)
		violation string
	}{
		"all nodes go back in time": {putBackAll, "deleted: "},
		"they do so again after an excuse has ended": {func(w *world, m *machine) {
			w.putBackMajority(m.shard.main[2])
			w.settle()
			for _, m := range m.shard.main {
				m.earlier = nil
			}
			w.keepCopies(m.shard.main...)
			w.writeKeys(w.leader(m.shard), 1)
			for _, m := range m.shard.main {
				w.stopTheWorld(func() { w.shelf = append(w.shelf, w.copyOf(m.volume)) })
			}
			putBackAll(w, m)
		}, "lost: "},
		"a write is repeated": {func(w *world, m *machine) {
			_, _ = w.admin(m).Do(w.ctx, m.respAddr(), "INCR", w.newestWrite(m.shard).key)
		}, "applied twice: "},
		"the other nodes cannot start again": {func(w *world, m *machine) {
			w.set("no-such-setting", "yes", without(m.shard.main, m)...)
			w.challenge(m.shard, m.shard.main)
			w.set("no-such-setting", "", m.shard.main...)
		}, "not tolerated: "},
	} {
		t.Run(name, func(t *testing.T) {
			moves = append(moves, move{name: "sabotage", make: c.sabotage})
			defer func() { moves = moves[:len(moves)-1] }()
			r := Scenario{Beginning: "chart", Moves: []string{"sabotage:first"}, Brief: true}.Run(t)
			testenv.Contains(t, strings.Join(r.Violations, "\n"), c.violation)
		})
	}
}
