package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/replay"
	"github.com/redoubtdb/redoubt/internal/testkit/replay/overlay"
)

// simulation is a test binary, and the tests in it that make a round.
type simulation struct{ dir, tags, tests string }

var simulations = map[string]simulation{
	"one":    {dir: "cluster", tests: "^TestChaos$"},
	"moves":  {dir: "cluster", tests: "^TestChaos", tags: "moveitems"},
	"shards": {dir: "cluster/shard", tests: "^TestSim"},
	"nodes":  {dir: "internal/testkit/nodesim", tests: "^TestSoak$"},
}

// simulator builds and starts the simulations. Only execute may be called concurrently.
type simulator struct {
	goTool  string
	root    string   // of the module
	dir     string   // holds the binaries, so that no other process replaces them
	overlay string   // is empty if the toolchain cannot have it
	unfit   error    // says why
	env     []string // is added to that of each process
	limit   time.Duration
}

func newSimulator(ctx context.Context, goTool string, out io.Writer) (*simulator, error) {
	var env struct {
		overlay.Toolchain
		GOMOD string
	}
	text, err := exec.CommandContext(ctx, goTool, "env", "-json").Output()
	if err = errors.Join(err, json.Unmarshal(text, &env)); err != nil {
		return nil, fmt.Errorf("go env: %w", err)
	}
	s := &simulator{goTool: goTool, root: filepath.Dir(env.GOMOD), limit: limitDefault}
	if s.dir, err = os.MkdirTemp("", "redoubt-soak-"); err != nil {
		return nil, err
	}
	s.overlay, err = overlay.Write(s.dir, env.Toolchain)
	if errors.Is(err, overlay.ErrUnfit) {
		s.unfit = err
		fmt.Fprintf(out, "%v\nThe simulations run under Go's own scheduler, so a seed gives a similar run, and not the same.\n", err)
	} else if err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

func (s *simulator) close()                   { _ = os.RemoveAll(s.dir) }
func (s *simulator) binary(sim string) string { return filepath.Join(s.dir, sim+".test") }

func (s *simulator) build(ctx context.Context, sim string) error {
	known, ok := simulations[sim]
	if !ok {
		return fmt.Errorf("there is no simulation %q", sim)
	}
	fmt.Printf("Building sim-%s. The first time, that takes minutes.\n", sim)
	cmd := exec.CommandContext(ctx, s.goTool, "test", "-c", "-vet=off", "-ldflags=-w", "-overlay="+s.overlay,
		"-tags="+known.tags, "-o", s.binary(sim), "./"+known.dir)
	cmd.Dir = s.root
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOGC=400")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build sim-%s: %w\n%s", sim, err, out)
	}
	return nil
}

// list returns the lines of the round that has r's seed.
func (s *simulator) list(ctx context.Context, r replay.Run) ([]string, error) {
	var out bytes.Buffer
	if err := s.execute(ctx, r, &out, replay.ListEnv+"=1"); err != nil {
		return nil, fmt.Errorf("list sim-%s: %w\n%s", r.Sim, err, &out)
	}
	lines := linesAfter(out.String(), replay.ListLine)
	if len(lines) == 0 {
		return nil, fmt.Errorf("sim-%s has no run that matches %q", r.Sim, pattern(r))
	}
	if r.Sim != "nodes" {
		slices.Sort(lines) // Parallel tests come in any order.
	}
	return lines, nil
}

// execute makes a run in a process of its own, because what a process has done before changes a run.
func (s *simulator) execute(ctx context.Context, r replay.Run, out io.Writer, env ...string) error {
	if s.limit > 0 { // A loop that cannot be preempted would outlast the test's own timeout.
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, s.limit+time.Minute)
		defer cancel()
	}
	cmd := exec.CommandContext(ctx, s.binary(r.Sim), "-test.run="+pattern(r), "-test.parallel=1", "-test.timeout="+s.limit.String())
	cmd.Dir = filepath.Join(s.root, simulations[r.Sim].dir)
	cmd.Stdout, cmd.Stderr = out, out
	// Nothing else is inherited, so that the command of a run says all about it.
	cmd.Env = slices.Concat([]string{
		"GOMAXPROCS=1", "GOGC=400", "TZ=UTC", "TMPDIR=" + os.TempDir(), fmt.Sprint("REDOUBT_SIM_SEED=", r.Seed),
		"REDOUBT_SIM_MINUTES=" + r.Minutes, "REDOUBT_SIM_SCENARIO=" + r.Scenario,
	}, s.env, env)
	if s.overlay != "" {
		// The runtime preempts with signals, which come in real time and can make a system call fail with EINTR.
		cmd.Env = append(cmd.Env, fmt.Sprint(replay.ScheduleEnv, "=", scheduleOf(r)), "GODEBUG=asyncpreemptoff=1")
	}
	err := cmd.Run()
	if state := cmd.ProcessState; state != nil {
		fmt.Fprintf(out, "\n%s%v\n", cpuLine, state.UserTime()+state.SystemTime())
	}
	return err
}

// The simulator adds these lines to the output of a run.
const (
	cpuLine      = "CPU time: "
	repeatedLine = "A second run had the same fingerprint."
)

// cpuTimeIn returns how long the simulation of an output has computed. On a busy machine it has taken far longer.
func cpuTimeIn(output string) (sum time.Duration) {
	for _, text := range linesAfter(output, cpuLine) {
		used, _ := time.ParseDuration(text) // execute has written it.
		sum += used
	}
	return sum
}

// scheduleOf returns the scheduler's seed. That of a scenario ignores the kill, so that the run is the same up to it.
func scheduleOf(r replay.Run) uint64 {
	if r.Scenario == "" {
		return replay.Draw(r.Test, r.Seed)
	}
	fields := strings.Split(r.Scenario, "/")
	seedAndPause := fields[max(0, len(fields)-2):]
	return replay.Draw(seedAndPause)
}

func pattern(r replay.Run) string {
	if r.Test == "" {
		return simulations[r.Sim].tests
	}
	return "^" + strings.ReplaceAll(regexp.QuoteMeta(r.Test), "/", "$/^") + "$"
}

// runOf returns the run that a line of a round names.
func runOf(round replay.Run, line string) replay.Run {
	if round.Sim == "nodes" {
		return replay.Run{Sim: round.Sim, Scenario: line}
	}
	round.Test = line
	return round
}

const withLogs = "REDOUBT_SIM_LOG=1"

// checkRepeats makes a run again, with logs and more collections, and compares its fingerprint with that in an output.
func (s *simulator) checkRepeats(ctx context.Context, r replay.Run, output string) error {
	var again bytes.Buffer
	_ = s.execute(ctx, r, &again, withLogs, "GOGC=100") // A failure must repeat too.
	if first, second := fingerprintIn(output), fingerprintIn(again.String()); first == "" || first != second {
		return fmt.Errorf("it does not repeat: the fingerprints are %q and %q", first, second)
	}
	return nil
}

func fingerprintIn(output string) string {
	all := append([]string{""}, linesAfter(output, replay.FingerprintLine)...)
	return all[len(all)-1]
}

// linesAfter returns the rest of each line that has a prefix.
func linesAfter(output, prefix string) (rests []string) {
	for line := range strings.SplitSeq(output, "\n") {
		if rest, ok := strings.CutPrefix(line, prefix); ok {
			rests = append(rests, rest)
		}
	}
	return rests
}
