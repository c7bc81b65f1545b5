package backup

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/cutoff"
	"github.com/redoubtdb/redoubt/integration/internal/revertmodel"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

var (
	revertSeed  = flag.Uint64("revert-seed", 1, "the first seed of TestRevertAgainstItsModel")
	revertSeeds = flag.Uint64("revert-seeds", 0, "how many seeds it runs, in place of a few")
)

// seedsPerNode bounds the log that each revert has to replay.
const seedsPerNode = 5

// tellingSeeds each show a fault of release 0.7.0, if REDOUBT_BIN names that. A change in how scenarios are drawn needs
// new ones.
var tellingSeeds = []uint64{
	81,  // It overlooks a key whose TTL was prolonged after the window.
	481, // It takes the application's UNLINK for its own.
	58,  // It splits a write that has keys outside the request.
	734, // A transfer during the run leaves it half done.
	53,  // Its last line does not count the conflicts that are left.
	74,  // The audit trail calls such a run complete.
	84,  // A series loses the open bucket of its rule.
}

// rareSeeds have histories that only one seed in several hundred draws.
var rareSeeds = []uint64{
	501501, // A key outside the request would have expired by now.
	500484, // A swap takes away a key that expires afterwards.
	501838, // So does a flush.
	500676, // A swap brings back the earlier values.
	500118, // A series loses the source of its rule, and is then created again.
	1261,   // A series loses that source after the window, which is a conflict.
	7144,   // The only chosen key of a group was deleted, and would have expired by now.
	15259,  // Such a key was created and has expired, while other groups go back.
	15002,  // The same happens beside a conflict.
	38348,  // The window pays out a hold that would have expired within it, and its name is used again afterwards.
	48951,  // A flush deletes balances whose sum is zero, and only some of them go back.
}

// Each seed is a history and a revert of its window, which must end as the model says.
//
//test:core
func TestRevertAgainstItsModel(t *testing.T) {
	t.Parallel()
	var seeds []uint64
	for i := range cmp.Or(*revertSeeds, uint64(testenv.Size(8, 200))) {
		seeds = append(seeds, *revertSeed+i)
	}
	if *revertSeeds == 0 {
		seeds = slices.Concat(seeds, tellingSeeds, rareSeeds)
	}
	tally := &revertTally{events: map[string]int{}}
	t.Cleanup(func() { t.Log(tally) })
	for batch := range slices.Chunk(seeds, seedsPerNode) {
		t.Run(fmt.Sprint("from ", batch[0]), func(t *testing.T) {
			t.Parallel()
			n := testcluster.Start(t, testnode.ArchivingTo(objstore.FolderURL(t.TempDir()))).Leader()
			testnode.AwaitArchive(t, n)
			for _, seed := range batch {
				t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { tryRevert(t, n, seed, tally) })
			}
		})
	}
}

// revertTally counts what the seeds have met. It is safe for concurrent use.
type revertTally struct {
	mu     sync.Mutex
	events map[string]int
}

func (r *revertTally) add(event string, n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.events[event] += n
}

// String ends with the summary line of scripts/soak.sh.
func (r *revertTally) String() (text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	e := r.events
	for _, event := range slices.Sorted(maps.Keys(e)) {
		text += fmt.Sprintf("%s %d, ", event, e[event])
	}
	return text + fmt.Sprintf("\nrevert: %d seeds, %d failed, 0 violations; %d operations; %d faults",
		e["seeds"], e["failed"], e["steps"], e["disturbed"])
}

// revertTrial is the run of one seed.
type revertTrial struct {
	*modelClient
	revertmodel.Scenario
	tally *revertTally
	// target has the flags that name the node and the window.
	target []string
	// worlds are those of the model that agree with all that was seen so far.
	worlds []*revertmodel.World
	money  int
}

func tryRevert(t *testing.T, n *testcluster.Node, seed uint64, tally *revertTally) {
	r := &revertTrial{modelClient: newModelClient(t, n), Scenario: revertmodel.NewScenario(seed), tally: tally}
	tally.add("seeds", 1)
	tally.add("steps", len(r.Before)+len(r.Window)+len(r.After))
	t.Cleanup(func() {
		if t.Failed() {
			tally.add("failed", 1)
			t.Logf("make revert-model SEED=%d REVERT_SEEDS=1\n%s", seed, r.Scenario)
		}
	})
	since, until := r.play(r.Scenario)
	r.target = []string{"--addr", n.RespAddr, "--since", since, "--until", until}
	r.worlds = revertmodel.Play(r.Scenario)
	r.money = r.worlds[0].Data.Money()
	r.expect("the history", "", r.worlds)
	switch r.Disturbance {
	case revertmodel.None:
		r.runWhole()
	case revertmodel.Beside:
		r.runBeside()
	case revertmodel.Kill:
		r.runCutOff(syscall.SIGKILL)
	case revertmodel.Interrupt:
		r.runCutOff(syscall.SIGINT)
	}
	if r.Again {
		r.write(r.Late)
		r.runWhole()
	}
	for _, step := range r.worlds[0].Probe() {
		r.write(step)
		r.expect("a sample that closes the open bucket", "", r.worlds)
	}
}

func (r *revertTrial) args() []string { return append(flagsOf(r.Request), r.target...) }

func flagsOf(r revertmodel.Request) []string {
	args := []string{"revert", "--yes"}
	for _, pattern := range r.Patterns {
		args = append(args, "--keys", pattern)
	}
	for _, pattern := range r.Ignore {
		args = append(args, "--ignore", pattern)
	}
	for _, db := range r.Databases {
		args = append(args, "--db", strconv.Itoa(db))
	}
	if r.Partial {
		args = append(args, "--partial")
	}
	if r.AllowOutside {
		args = append(args, "--allow-outside")
	}
	if r.SkipConflicts {
		args = append(args, "--skip-conflicts")
	}
	return args
}

func (r *revertTrial) write(step revertmodel.Step) {
	r.send(step)
	for _, w := range r.worlds {
		w.Apply(step)
	}
}

// expect keeps those of the worlds that have the node's data, and checks the ledger.
func (r *revertTrial) expect(after, output string, worlds []*revertmodel.World) {
	seen := r.read()
	var nearest []string
	r.worlds = nil
	for _, w := range worlds {
		if diff := w.Data.Diff(seen); len(diff) == 0 {
			r.worlds = append(r.worlds, w)
		} else if nearest == nil || len(diff) < len(nearest) {
			nearest = diff
		}
	}
	leaky := slices.ContainsFunc(worlds, func(w *revertmodel.World) bool { return w.Leaky })
	if !leaky && r.Request.KeepsMoney() && seen.Money() != r.money {
		r.t.Errorf("after %s the ledger has %d of %d", after, seen.Money(), r.money)
	}
	if len(r.worlds) == 0 {
		r.t.Fatalf("after %s, %d keys differ from the model:\n%.1000s\n%s", after, len(nearest), strings.Join(nearest, "\n"), output)
	}
}

// judge keeps the outcomes that agree with the data and with all that a run has said.
func (r *revertTrial) judge(what string, result cutoff.Result, outcomes []revertmodel.Outcome) {
	var worlds []*revertmodel.World
	for _, o := range outcomes {
		worlds = append(worlds, o.World)
	}
	r.expect(what, result.Output, worlds)
	outcomes = slices.DeleteFunc(outcomes, func(o revertmodel.Outcome) bool { return !slices.Contains(r.worlds, o.World) })
	r.worlds = nil
	var complaints []string
	for _, o := range outcomes {
		if complaint := r.complaint(result, o); complaint != "" {
			complaints = append(complaints, complaint)
		} else {
			r.worlds = append(r.worlds, o.World)
		}
	}
	if len(r.worlds) == 0 {
		r.t.Fatalf("%s ends with status %d, but %s:\n%s", what, result.Status, strings.Join(slices.Compact(complaints), ", or "), result.Output)
	}
	r.tally.add(fmt.Sprint("exits with ", result.Status), 1)
}

var (
	auditOfRevert = regexp.MustCompile(`msg=audit .*revert.*`)
	saysComplete  = regexp.MustCompile(`\bcomplete\b`)
)

// complaint says how the words or the status of a run contradict an outcome, if they do.
func (r *revertTrial) complaint(result cutoff.Result, o revertmodel.Outcome) string {
	named := func(k revertmodel.Key) bool { return strings.Contains(result.Output, k.Name) }
	switch {
	case o.Refused && result.Status == 0:
		return fmt.Sprintf("it must refuse, with %d conflicts and %d keys outside", o.Conflicts, len(o.Outside))
	case o.Futile && result.Status == 0:
		return fmt.Sprintf("it must fail, since %d keys are left and none is back", o.Left)
	case !o.Refused && !o.Idle && (o.Left == 0 || o.Fruitful) && result.Status != 0:
		return "the model sees no reason to fail"
	case len(o.Outside) > 0 && !r.Request.AllowOutside && !slices.ContainsFunc(o.Outside, named):
		return fmt.Sprintf("it does not name %s, which is outside", o.Outside[0])
	case o.Refused || o.Left == 0:
		return ""
	}
	lines := strings.Split(strings.TrimSpace(result.Output), "\n")
	if !regexp.MustCompile(fmt.Sprintf(`\b(%d|%d)\b`, o.Left, o.Conflicts)).MatchString(strings.ReplaceAll(lines[len(lines)-1], ",", "")) {
		return fmt.Sprintf("its last line does not count the %d keys that are left", o.Left)
	}
	if audit := auditOfRevert.FindAllString(r.newLog(), -1); len(audit) > 0 && saysComplete.MatchString(audit[len(audit)-1]) {
		return fmt.Sprintf("%d keys are left, and the audit trail says %s", o.Left, audit[len(audit)-1])
	}
	return ""
}

func (r *revertTrial) run(cut cutoff.Cut, args []string) cutoff.Result {
	r.skipLog()
	return cut.Run(r.t, args...)
}

// runPrinted runs a line as a user would who pastes it into a shell.
func (r *revertTrial) runPrinted(line string) cutoff.Result {
	return r.execute("sh", "-c", `"$0" `+strings.TrimPrefix(line, "  redoubt ")+" --yes", testcluster.Binary(r.t))
}

// execute runs a program without counting its requests, which is much cheaper.
func (r *revertTrial) execute(program string, args ...string) cutoff.Result {
	r.skipLog()
	cmd := exec.CommandContext(r.t.Context(), program, args...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		r.t.Fatal(err)
	}
	return cutoff.Result{Output: string(out), Status: cmd.ProcessState.ExitCode()}
}

func (r *revertTrial) undisturbed() (outcomes []revertmodel.Outcome) {
	for _, w := range r.worlds {
		outcomes = append(outcomes, w.Revert(r.Request))
	}
	return outcomes
}

func (r *revertTrial) runWhole() {
	result := r.execute(testcluster.Binary(r.t), r.args()...)
	r.judge("a run", result, r.undisturbed())
	if result.Status != 0 {
		r.followAdvice(result.Output)
	}
}

// moment returns the request after which the run is disturbed. A dry run shows about where the writes begin.
func (r *revertTrial) moment() int {
	dry := r.run(cutoff.Cut{}, append(r.args(), "--dry-run"))
	r.expect("a dry run", dry.Output, r.worlds)
	return max(1, dry.Requests+r.Moment)
}

func (r *revertTrial) runBeside() {
	cut := cutoff.Cut{After: r.moment(), Meanwhile: func() { r.send(r.Late) }}
	result := r.run(cut, r.args())
	if result.Requests < cut.After {
		r.judge("a run", result, r.undisturbed())
		return
	}
	r.tally.add("disturbed", 1)
	var outcomes []revertmodel.Outcome
	for _, w := range r.worlds {
		outcomes = append(outcomes, w.RevertBeside(r.Request, r.Late)...)
	}
	r.judge("a run beside the late write", result, outcomes)
}

var printedCommand = regexp.MustCompile(`(?m)^  redoubt revert .*`)

func (r *revertTrial) runCutOff(signal syscall.Signal) {
	cut := cutoff.Cut{After: r.moment(), Signal: signal}
	result := r.run(cut, r.args())
	if result.Requests < cut.After || result.Status == 0 {
		r.judge("a run", result, r.undisturbed())
		return
	}
	r.tally.add("disturbed", 1)
	r.awaitOthersGone()
	untouched, seen := r.worlds, r.read()
	var worlds []*revertmodel.World
	for _, w := range untouched {
		worlds = append(worlds, w.Interrupt(r.Request, seen)...)
	}
	differs := func(w *revertmodel.World) bool { return len(w.Data.Diff(seen)) > 0 }
	halfDone := differs(untouched[0]) && differs(untouched[0].Revert(r.Request).World)
	r.expect("an interrupted run", result.Output, worlds)
	_, waysOn, _ := strings.Cut(result.Output, "The run has stopped")
	switch printed := printedCommand.FindAllString(waysOn, -1); {
	case len(printed) == 2 && r.TakeBack:
		r.tally.add("taken back", 1)
		back := r.runPrinted(printed[1])
		r.expect("the command that takes a run back", result.Output+back.Output, untouched)
		if back.Status != 0 {
			r.t.Fatalf("the command that takes a run back ends with status %d:\n%s", back.Status, result.Output+back.Output)
		}
		r.Again = false // The promises do not say whether keys count as reverted after that.
	case len(printed) == 2:
		r.tally.add("finished", 1)
		r.judge("the command that finishes a run", r.runPrinted(printed[0]), r.undisturbed())
	case halfDone && signal == syscall.SIGINT:
		r.t.Fatalf("a run stops half done, and does not print two commands:\n%s", result.Output)
	default:
		r.write(r.Late)
		r.runWhole()
	}
}
