package main

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/replay"
)

// shares says how a piece divides its time among the PROOFS of the Makefile.
var shares = map[string]float64{
	"sim-nodes": 50, "sim-one": 12, "sim-shards": 8, "sim-moves": 4, "sim-race": 4,
	"chaos": 8, "chaos-shards": 4, "chaos-zones": 4, "chaos-operator": 6, "test-moves": 4, "revert-model": 4,
}

// targets are the proofs that no seed repeats exactly. Each has make's arguments for a seed, and about its time.
var targets = map[string]struct {
	arguments string
	takes     time.Duration
}{
	"sim-race":       {"SEED=%d", 5 * time.Minute},
	"chaos":          {"CHAOS_MINUTES=3 CHAOS_FLAGS=-seed=%d", 4 * time.Minute},
	"chaos-shards":   {"CHAOS_MINUTES=3 CHAOS_FLAGS=-seed=%d", 4 * time.Minute},
	"chaos-zones":    {"CHAOS_MINUTES=3 CHAOS_FLAGS=-seed=%d", 4 * time.Minute},
	"chaos-operator": {"CHAOS_MINUTES=3 CHAOS_OPERATOR_RUNS=1 CHAOS_FLAGS=-seed=%d", 4 * time.Minute},
	"test-moves":     {"CHAOS_MINUTES=3 CHAOS_FLAGS=-seed=%d", 40 * time.Minute},
	"revert-model":   {"REVERT_SEEDS=500 SEED=%d000", 4 * time.Minute},
}

// newProof returns a proof without an end, in which the number of a round is its seed. It builds a simulation.
func (s *simulator) newProof(ctx context.Context, name, minutes string) (*proof, error) {
	pr := &proof{name: name, share: shares[name]}
	if pr.share == 0 {
		return nil, fmt.Errorf("there is no proof %q", name)
	}
	if target, ok := targets[name]; ok {
		pr.aloneFor = target.takes
		pr.round = func(_ context.Context, seed uint64) ([]job, error) {
			return []job{s.targetJob(name + " " + fmt.Sprintf(target.arguments, seed))}, nil
		}
		return pr, nil
	}
	sim := strings.TrimPrefix(name, "sim-")
	switch sim {
	case "shards":
		minutes = ""
	case "moves":
		minutes = "1" // Items that keep moving make each entry much dearer.
	}
	pr.round = func(ctx context.Context, seed uint64) ([]job, error) {
		return s.jobsOf(ctx, replay.Run{Sim: sim, Seed: seed, Minutes: minutes})
	}
	return pr, s.build(ctx, sim)
}

func (s *simulator) jobsOf(ctx context.Context, round replay.Run) (jobs []job, _ error) {
	jobOf := func(line string) job { return s.simulationJob(runOf(round, line)) }
	lines, err := s.list(ctx, round)
	for _, line := range lines {
		if first, ok := strings.CutPrefix(line, replay.SequelsOf); ok {
			jobs = append(jobs, job{command: jobOf(first).command, sequel: jobOf})
		} else {
			jobs = append(jobs, jobOf(line))
		}
	}
	return jobs, err
}

// One in repeatEvery runs is made twice, so that a new source of chance is noticed before a failure depends on it.
const repeatEvery = 32

func (s *simulator) simulationJob(r replay.Run) job {
	return job{command: r.Command(), run: func(ctx context.Context) (string, error) {
		var out bytes.Buffer
		err := s.execute(ctx, r, &out)
		if err == nil && s.overlay != "" && replay.Draw("repeat", r)%repeatEvery == 0 {
			if err = s.checkRepeats(ctx, r, out.String()); err == nil {
				fmt.Fprintln(&out, repeatedLine)
			}
		}
		return out.String(), err
	}}
}

func (s *simulator) targetJob(arguments string) job {
	return job{command: "make " + arguments, run: func(ctx context.Context) (string, error) {
		cmd := exec.CommandContext(ctx, "make", strings.Fields(arguments)...)
		cmd.Dir = s.root
		// Neither make nor go run passes a signal on, and chaos needs it to clean up.
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) }
		out, err := cmd.CombinedOutput()
		return string(out), err
	}}
}
