package main

import (
	"bytes"
	"flag"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/replay"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

var samples = flag.Uint64("samples", 4, "how many runs of each simulation TestSeedRepeats makes twice")

func TestSeedRepeats(t *testing.T) {
	testenv.FullOnly(t, "TestOverlayFitsOrSaysWhy")
	s, err := newSimulator(t.Context(), "go", t.Output())
	testenv.Must(t, err)
	defer s.close()
	if s.unfit != nil {
		testenv.Skipf(t, "%v", s.unfit)
	}
	for _, sim := range []string{"one", "shards", "nodes"} {
		t.Run(sim, func(t *testing.T) {
			testenv.Must(t, s.build(t.Context(), sim))
			for seed := range *samples {
				round := replay.Run{Sim: sim, Seed: seed, Minutes: "0.2"}
				lines, err := s.list(t.Context(), round)
				testenv.Must(t, err)
				r := runOf(round, strings.TrimPrefix(lines[replay.Draw(seed)%uint64(len(lines))], replay.SequelsOf))
				var out bytes.Buffer
				outcome := s.execute(t.Context(), r, &out)
				if err := s.checkRepeats(t.Context(), r, out.String()); err != nil {
					t.Errorf("%s: %v", r.Command(), err)
				}
				t.Logf("%s: error %v", r.Command(), outcome)
			}
		})
	}
	for name, scenario := range map[string]string{
		"the path of an archive":    "expiring/false/recover-running:follower/false/0/false/494079/45",
		"the ID of the process":     "sites/true/clone:first,remove:follower/false/0/false/867031/45",
		"the memory of the process": "outgrown/true/reshard:first/false/0/false/10491/8",
	} {
		t.Run(name+" does not show", func(t *testing.T) {
			testenv.Must(t, s.build(t.Context(), "nodes"))
			r := replay.Run{Sim: "nodes", Scenario: scenario}
			var out bytes.Buffer
			testenv.Must(t, s.execute(t.Context(), r, &out))
			testenv.Must(t, s.checkRepeats(t.Context(), r, out.String()))
		})
	}
	// This test has fixed faults, so only the scheduler gets the seed.
	t.Run("another seed differs", func(t *testing.T) {
		testenv.Must(t, s.build(t.Context(), "shards"))
		var outs [2]bytes.Buffer
		for seed := range outs {
			testenv.Must(t, s.execute(t.Context(), replay.Run{Sim: "shards", Test: "TestSimInterruptedJoin", Seed: uint64(seed)}, &outs[seed]))
		}
		if first := fingerprintIn(outs[0].String()); first == fingerprintIn(outs[1].String()) {
			t.Errorf("two seeds have the fingerprint %q", first)
		}
	})
}
