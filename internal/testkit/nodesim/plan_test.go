package nodesim

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/replay"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// plan is one round of the soak. Each scenario depends only on the round and on its own moves, so a new move leaves
// the single moves and pairs that a soak has done as they are.
type plan struct {
	round     int
	percent   int // of the kills and pairs
	sequences int
}

func planFromEnv(t *testing.T) plan {
	return plan{
		round:     numberFromEnv(t, "REDOUBT_SIM_SEED", 1),
		percent:   numberFromEnv(t, "REDOUBT_SIM_PERCENT", 100),
		sequences: numberFromEnv(t, "REDOUBT_SIM_RUNS", 200),
	}
}

func (b beginning) isShipped() bool {
	return slices.Contains([]string{"archived", "guide", "tutorial", "package", "compose", "chart"}, b.name)
}

// lines returns the round, with what is likeliest to happen to a user first.
func (p plan) lines() []string {
	others := slices.DeleteFunc(slices.Clone(beginnings), beginning.isShipped)
	shipped := slices.DeleteFunc(slices.Clone(beginnings), func(b beginning) bool { return !b.isShipped() })
	// The sequences are few, and would otherwise wait many hours behind the pairs.
	return slices.Concat(p.singles(shipped), p.singles(others), p.kills(shipped), p.longer(), p.pairs(shipped),
		p.kills(others), p.pairs(others))
}

func (p plan) scenario(b beginning, moves ...string) Scenario {
	random := rand.New(rand.NewPCG(replay.Draw(b.name, moves), uint64(p.round)))
	return Scenario{
		Beginning: b.name, Moves: moves, Snapshot: random.IntN(2) == 0, Hasty: random.IntN(2) == 0 && len(moves) > 1,
		Seed: random.Uint64N(1e6),
		// The pause is that of a script, of a quick person, or longer than the product's timeouts.
		PauseSeconds: []int{1, 8, 45}[random.IntN(3)],
		Tuned:        random.IntN(2) == 0,
		// The moves of the special beginnings have passwords of their own, or begin new clusters.
		Guarded: random.IntN(3) == 0 && !b.special,
	}
}

// takes reports whether a kill or a pair is in the sample.
func (p plan) takes(s Scenario) bool {
	among := uint64(100)
	if slices.ContainsFunc(beginnings, func(b beginning) bool { return b.name == s.Beginning && b.sampled }) {
		among *= 8
	}
	return replay.Draw("sample", s)%among < uint64(p.percent)
}

// shuffled gives lines a fixed order in which any stretch is a fair sample.
func shuffled(lines []string) []string {
	ranks := make(map[string]uint64)
	for _, line := range lines {
		ranks[line] = replay.Draw("rank", line)
	}
	slices.SortFunc(lines, func(a, b string) int { return cmp.Or(cmp.Compare(ranks[a], ranks[b]), strings.Compare(a, b)) })
	return lines
}

func (p plan) singles(from []beginning) (lines []string) {
	for _, b := range from {
		for _, m := range movesAfter(b) {
			s := p.scenario(b, m)
			lines = append(lines, s.String())
			s.Snapshot = !s.Snapshot
			s.Seed++
			lines = append(lines, s.String())
		}
	}
	return shuffled(lines)
}

// kills are sequels, because the steps of a move are known only once it has run.
func (p plan) kills(from []beginning) (lines []string) {
	for _, single := range p.singles(from) {
		lines = append(lines, replay.SequelsOf+single)
	}
	return lines
}

func (p plan) pairs(from []beginning) (lines []string) {
	for _, b := range from {
		all := movesAfter(b)
		for _, one := range all {
			for _, two := range all {
				if s := p.scenario(b, one, two); !b.special && p.takes(s) {
					lines = append(lines, s.String())
				}
			}
		}
	}
	return shuffled(lines)
}

// longer returns sequences of up to ten moves, with a kill in the last.
func (p plan) longer() (lines []string) {
	random := rand.New(rand.NewPCG(uint64(p.round), 5))
	usual := slices.DeleteFunc(slices.Clone(beginnings), func(b beginning) bool { return b.special })
	for range p.sequences {
		b := usual[random.IntN(len(usual))]
		all, chosen := movesAfter(b), make([]string, 3+random.IntN(8))
		for i := range chosen {
			chosen[i] = all[random.IntN(len(all))]
		}
		s := p.scenario(b, chosen...)
		s.Kill = Kill{Step: 1 + random.IntN(8), Leader: random.IntN(2) == 0}
		lines = append(lines, s.String())
	}
	return lines
}

// TestSoak is what the program internal/testkit/soak runs. It lists a round or runs one scenario, by default the first.
func TestSoak(t *testing.T) {
	testenv.FullOnly(t, "TestScenario")
	p, text := planFromEnv(t), os.Getenv("REDOUBT_SIM_SCENARIO")
	if replay.Listing {
		fmt.Println(replay.ListLine + strings.Join(p.lines(), "\n"+replay.ListLine))
		return
	}
	if text == "" {
		text = p.lines()[0]
	}
	s, err := Parse(text)
	testenv.Must(t, err)
	y := newTally(t)
	defer y.report()
	kills := y.run(s).Kills
	if len(s.Moves) > 1 || s.Kill.Step != 0 {
		return
	}
	for _, s.Kill = range kills {
		if p.takes(s) {
			fmt.Println(replay.SequelLine + s.String())
		}
	}
}

// TestSampleOfTheSoak tries each part of the plan under Go's own scheduler. The whole plan is left to the soak, where
// a failure repeats exactly.
func TestSampleOfTheSoak(t *testing.T) {
	testenv.FullOnly(t, "TestFaultsFound")
	p := plan{round: 1 + rand.IntN(1e6), percent: 100, sequences: 10}
	sample := func(lines []string, n int) []string { return lines[rand.IntN(len(lines)-n):][:n] }
	y := newTally(t)
	defer y.report()
	for _, line := range slices.Concat(p.longer(), sample(p.pairs(beginnings), 40), sample(p.singles(beginnings), 80)) {
		s, err := Parse(line)
		testenv.Must(t, err)
		y.start(func() {
			if kills := y.run(s).Kills; len(s.Moves) == 1 && len(kills) > 0 {
				s.Kill = kills[rand.IntN(len(kills))]
				y.run(s)
			}
		})
	}
}

func TestPlanIsFixed(t *testing.T) {
	lines := plan{round: 1, percent: 1, sequences: 3}.lines()
	if !slices.Equal(lines, plan{round: 1, percent: 1, sequences: 3}.lines()) {
		t.Error("one round has two plans")
	}
	if slices.Contains(plan{round: 2}.singles(beginnings), lines[0]) {
		t.Errorf("the next round has %s again", lines[0])
	}
	for _, line := range lines[:100] {
		s, err := Parse(line)
		if err != nil || len(s.Moves) != 1 || !(beginning{name: s.Beginning}).isShipped() {
			t.Errorf("%s comes before the single moves of the shipped settings (%v)", line, err)
		}
	}
}
