// Soak runs the simulations so that each run can be repeated, and the long proofs in pieces. The Makefile calls it, and
// docs/internals/TESTING.md describes the targets.
//
//	soak [flags] replay          one run, with its logs
//	soak [flags] rounds PROOF    some rounds with new seeds
//	soak [flags] piece PROOF...  what earlier pieces have left, for some time
package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/replay"
)

const limitDefault = 30 * time.Minute

var (
	goTool     = flag.String("go", "go", "the go command")
	limit      = flag.Duration("limit", limitDefault, "the real time after which a simulation counts as hung")
	simMinutes = flag.String("sim-minutes", "", "the virtual minutes of a history of one shard")
	percent    = flag.Int("percent", 100, "the share of the kills and pairs of moves in a round of whole nodes")
	sequences  = flag.Int("sequences", 200, "the longer sequences in such a round")
	dir        = flag.String("dir", "bin/sim", "where the results are kept")

	sim      = flag.String("sim", "", "replay: one, moves or shards")
	test     = flag.String("test", "", "replay: the test")
	seed     = flag.Uint64("seed", 1, "replay: its seed")
	scenario = flag.String("scenario", "", "replay: a scenario of whole nodes, in place of those three")

	rounds = flag.Uint64("rounds", 1, "rounds: how many")

	minutes = flag.Float64("minutes", 20, "piece: for how long runs are begun")
	part    = flag.String("part", "1/1", "piece: which of several that run side by side")
)

func main() {
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "soak:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	s, err := newSimulator(ctx, *goTool, os.Stdout)
	if err != nil {
		return err
	}
	defer s.close()
	s.limit = *limit
	s.env = []string{fmt.Sprint("REDOUBT_SIM_PERCENT=", *percent), fmt.Sprint("REDOUBT_SIM_RUNS=", *sequences)}
	s.env = append(s.env, "REDOUBT_SIM_LOG="+os.Getenv("REDOUBT_SIM_LOG"), inheritPath("REDOUBT_SIM_TRACES"))
	switch flag.Arg(0) {
	case "replay":
		return runReplay(ctx, s)
	case "rounds":
		return runRounds(ctx, s, flag.Arg(1))
	case "piece":
		return runPiece(ctx, s, flag.Args()[1:])
	}
	return errors.New("say replay, rounds or piece")
}

// inheritPath passes a variable on to a simulation, which runs in another directory.
func inheritPath(name string) string {
	path := os.Getenv(name)
	if absolute, err := filepath.Abs(path); err == nil && path != "" {
		path = absolute
	}
	return name + "=" + path
}

func runReplay(ctx context.Context, s *simulator) error {
	r := replay.Run{Sim: cmp.Or(*sim, "one"), Test: *test, Seed: *seed, Minutes: *simMinutes}
	if *scenario != "" {
		r = replay.Run{Sim: "nodes", Scenario: *scenario}
	}
	if err := s.build(ctx, r.Sim); err != nil {
		return err
	}
	if r.Scenario == "" {
		lines, err := s.list(ctx, r)
		if err != nil {
			return err
		}
		r = runOf(r, lines[0])
	}
	var out bytes.Buffer
	err := s.execute(ctx, r, io.MultiWriter(os.Stdout, &out), withLogs, inheritPath(replay.EventsEnv))
	fmt.Println(r.Command())
	if s.overlay == "" {
		fmt.Printf("no fingerprint: %v\n", s.unfit)
	} else if fingerprint := fingerprintIn(out.String()); fingerprint != "" {
		fmt.Println(replay.FingerprintLine + fingerprint)
	}
	return err
}

func newPiece(ctx context.Context) *piece {
	commit, _ := exec.CommandContext(ctx, "git", "describe", "--always", "--dirty").Output() // This may be no clone.
	return &piece{
		ledger: newLedger(*dir), out: os.Stdout, commit: cmp.Or(strings.TrimSpace(string(commit)), "no commit"),
		cores: runtime.GOMAXPROCS(0), part: 1, parts: 1,
	}
}

func runRounds(ctx context.Context, s *simulator, name string) error {
	p := newPiece(ctx)
	pr, err := s.newProof(ctx, name, *simMinutes)
	if err != nil {
		return err
	}
	first, count := rand.Uint64N(1<<30), *rounds
	if only, err := strconv.ParseUint(os.Getenv("REDOUBT_SIM_SEED"), 10, 64); err == nil {
		first, count = only, 1
	}
	bySeed := pr.round
	pr.round = func(ctx context.Context, number uint64) ([]job, error) {
		if number > count {
			return nil, nil
		}
		return bySeed(ctx, first+number-1)
	}
	err = p.run(ctx, []*proof{pr})
	fmt.Printf("%s: %s\n", name, p.ledger.total(name).summary())
	return err
}

func runPiece(ctx context.Context, s *simulator, names []string) error {
	p := newPiece(ctx)
	if _, err := fmt.Sscanf(*part, "%d/%d", &p.part, &p.parts); err != nil || p.part < 1 || p.part > p.parts {
		return fmt.Errorf("a part is written as 2/4, not %q", *part)
	}
	if err := p.ledger.load(); err != nil {
		return err
	}
	if *minutes <= 0 {
		return p.ledger.print(os.Stdout)
	}
	var proofs []*proof
	for _, name := range names {
		pr, err := s.newProof(ctx, name, *simMinutes)
		if err != nil {
			return err
		}
		if pr.aloneFor.Minutes() >= *minutes {
			fmt.Printf("%s is left out, because it needs a piece of more than %v minutes.\n", name, pr.aloneFor.Minutes())
		}
		proofs = append(proofs, pr)
	}
	p.end = time.Now().Add(time.Duration(*minutes * float64(time.Minute)))
	fmt.Printf("Soaking %s until %s.\n", p.commit, p.end.Format(time.TimeOnly))
	err := p.run(ctx, proofs)
	return errors.Join(err, p.ledger.print(os.Stdout))
}
