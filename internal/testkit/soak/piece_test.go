package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/replay"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// stage has a proof of three rounds. Each has the jobs a and b, and then a's sequel. They take a minute, and b2 fails.
type stage struct {
	dir string
	ran []string
}

const wholeStage = "a1 b1 a1+ a2 b2 a2+ a3 b3 a3+"

func (s *stage) job(name string) job {
	return job{command: name, run: func(context.Context) (string, error) {
		s.ran = append(s.ran, name)
		time.Sleep(time.Minute)
		if name == "b2" {
			return "panic: lost", errors.New("exit status 2")
		}
		return "x: " + counts{Runs: 1, Operations: 10}.summary() + "\n" + replay.SequelLine + name + "+\n" + cpuLine + "30s", nil
	}}
}

func (s *stage) round(_ context.Context, n uint64) ([]job, error) {
	if n > 3 {
		return nil, nil
	}
	return []job{s.job(fmt.Sprint("a", n)), s.job(fmt.Sprint("b", n)), {command: fmt.Sprint("a", n), sequel: s.job}}, nil
}

func (s *stage) soak(ctx context.Context, d time.Duration, part, parts uint64) (*ledger, error) {
	p := &piece{ledger: newLedger(s.dir), out: io.Discard, commit: "abc", cores: 1, part: part, parts: parts, end: time.Now().Add(d)}
	if err := p.ledger.load(); err != nil {
		return nil, err
	}
	tooLong := &proof{name: "long", share: 1e9, aloneFor: 2 * time.Hour}
	return p.ledger, p.run(ctx, []*proof{tooLong, {name: "x", share: 1, round: s.round}})
}

func TestPieceGoesOnWhereTheLastEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &stage{dir: t.TempDir()}
		var report strings.Builder
		for i, want := range []error{nil, nil, errFailed, nil, nil} {
			l, err := s.soak(t.Context(), 2*time.Minute, 1, 1)
			if !errors.Is(err, want) {
				t.Fatalf("piece %d: got %v, want %v", i, err, want)
			}
			text, err := os.ReadFile(l.path())
			testenv.Must(t, err)
			testenv.WriteFile(t, l.path(), string(text)+"\n{\"torn")
			report.Reset()
			testenv.Must(t, l.print(&report))
		}
		if got := strings.Join(s.ran, " "); got != wholeStage {
			t.Errorf("ran %s", got)
		}
		testenv.Contains(t, strings.Join(strings.Fields(report.String()), " "), "FAILED at abc", "b2", "x 9 1 80 0 0 0 4.0")
	})
}

func TestInterruptedJobRunsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &stage{dir: t.TempDir()}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, interrupted := s.soak(ctx, time.Minute, 1, 1)
		_, err := s.soak(t.Context(), time.Minute, 1, 1)
		if interrupted == nil || err != nil || !slices.Equal(s.ran, []string{"a1", "a1"}) {
			t.Errorf("ran %q, with %v and %v", s.ran, interrupted, err)
		}
	})
}

func TestPartsShareTheJobs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := new(stage)
		for part := range uint64(3) {
			s.dir = t.TempDir()
			_, _ = s.soak(t.Context(), time.Hour, part+1, 3) // One of them has b2.
		}
		slices.Sort(s.ran)
		if !slices.Equal(s.ran, slices.Sorted(strings.FieldsSeq(wholeStage))) {
			t.Errorf("ran %q", s.ran)
		}
	})
}

func TestEveryProofHasAShare(t *testing.T) {
	makefile, err := os.ReadFile("../../../scripts/make/proofs.mk")
	testenv.Must(t, err)
	proofs := linesAfter(string(makefile), "PROOFS += ")
	slices.Sort(proofs)
	if known := slices.Sorted(maps.Keys(shares)); !slices.Equal(proofs, known) {
		t.Errorf("the Makefile has %q, and pieces have %q", proofs, known)
	}
}
