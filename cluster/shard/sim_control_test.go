package shard_test

import (
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// These tests break the protocol on purpose, to show that the checks notice. Each makes the source act on a report that
// the target never gave, as a source would that guesses the outcome of a move after a timeout.

func expectViolations(t *testing.T, f func(s *scene), wanted ...string) {
	eachSeed(t, "seed", 1, func(t *testing.T, seed uint64) {
		opts := simOptions(seed)
		opts.Expected = append(wanted, "swaps were acknowledged") // The workload may miss its writes too.
		opts.TuneShard = nil                                      // With small batches, a move over slow links would never catch up with the clients.
		runScene(t, seed, opts, func(s *scene) {
			f(s)
			for _, want := range wanted {
				if got := strings.Join(s.Violations(), "\n"); !strings.Contains(got, want) {
					s.T.Errorf("no violation says %q:\n%s", want, got)
				}
			}
		})
	})
}

// misleadSource cuts the source off at a point, and makes it observe a forged report of the target.
func (s *scene) misleadSource(p cutPoint, forge func(*slots.Report)) {
	// The scheduler may stall the checker and this goroutine between the point and the cut. No message may cross then.
	for _, from := range s.source.Members() {
		for _, to := range s.target.Members() {
			s.Net.SetLinkDelay(from.Host(), to.Host(), 100*time.Millisecond)
			s.Net.SetLinkDelay(to.Host(), from.Host(), 100*time.Millisecond)
		}
	}
	s.migrateUntil(p)
	for _, other := range s.All() {
		s.Cut(s.source, other)
	}
	report := s.target.State().Report
	forge(&report)
	testenv.Must(s.T, s.source.WaitLeader().Node().ApplySlots(slots.Step{Op: slots.OpObserve, Report: &report}, nil))
}

func TestSimFindsTwoOwners(t *testing.T) {
	expectViolations(t, func(s *scene) {
		s.misleadSource(cutPoint{"last-batch", true}, func(r *slots.Report) { r.Import = nil })
		s.source.State() // The checker has seen the step when this returns.
	}, "two owners")
}

func TestSimFindsEarlyDeletion(t *testing.T) {
	testenv.FullOnly(t, "TestSimFindsTwoOwners")
	expectViolations(t, func(s *scene) {
		w := s.startWorkload(moving, 4, s.history)
		time.Sleep(2 * time.Second)
		s.misleadSource(cutPoint{"release", true}, func(r *slots.Report) {
			r.Import = new(*r.Import)
			r.Import.Last.Release = slots.ReleasePoint{Version: 1}
		})
		testenv.Must(s.T, s.target.WaitLeader().Manager().Admin(s.T.Context(), cancelRequest(s.request)))
		s.HealAll()
		s.Admin(slots.Request{Action: slots.ActionFence, Shard: s.source.ID}) // The slots have no owner until then.
		s.WaitSettled()
		s.fixture.check()
		w.check()
	}, "the fixture of quarter", "is lost")
}
