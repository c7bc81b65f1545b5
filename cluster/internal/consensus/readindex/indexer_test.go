package readindex

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/probe"
	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

type host struct {
	*parttest.Node
	changes uint64
}

func (h *host) ConfigurationChanges() uint64 { return h.changes }

const promise = 200 * time.Millisecond

func newIndexer(t *testing.T) (*Indexer, *host) {
	h, profile := &host{Node: parttest.New(t, release.LevelGuards)}, api.Profile{VotePromise: promise}
	probes := probe.NewTable(h, h.RPC, h.Clock, profile)
	return New(Config{Host: h, Probes: probes, RPC: h.RPC, Clock: h.Clock, Profile: profile}), h
}

// answer makes the peers report the given terms. The others are down.
func (h *host) answer(terms map[string]uint64) {
	h.SetPeers(func(to string, _ byte, _ []byte) ([]byte, error) {
		if terms[to] == 0 {
			return nil, parttest.ErrDown
		}
		return probe.Response{Term: terms[to]}.Append(nil), nil
	})
}

func TestRoundNeedsAQuorumOfItsTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rd, h := newIndexer(t)
		for _, c := range []struct {
			terms map[string]uint64
			want  error
		}{
			{nil, command.ErrNotConfirmed},
			{map[string]uint64{"n2": 2}, command.ErrNotConfirmed},
			{map[string]uint64{"n2": 1}, nil},
			{map[string]uint64{"n3": 1}, nil}, // The fastest voter has failed, so the rest are asked.
		} {
			h.answer(c.terms)
			if err := rd.Confirm(h.Term()); !errors.Is(err, c.want) {
				t.Errorf("%v: %v", c.terms, err)
			}
		}
		term := h.Term()
		h.StepDown()
		if err := rd.Confirm(term); !errors.Is(err, command.ErrNotLeader) {
			t.Errorf("after the term: %v", err)
		}
	})
}

func TestLeaseEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for name, end := range map[string]func(*Indexer, *host){
			"before the promises":    func(*Indexer, *host) { time.Sleep(promise * 9 / 10) },
			"with the configuration": func(_ *Indexer, h *host) { h.changes++ },
			"by a transfer": func(rd *Indexer, h *host) {
				rd.SuspendLease(true)
				testenv.Must(t, rd.Confirm(h.Term()))
			},
		} {
			rd, h := newIndexer(t)
			h.answer(map[string]uint64{"n2": 1})
			if rd.LeaseHolds(h.Term()) || rd.Confirm(h.Term()) != nil || !rd.LeaseHolds(h.Term()) {
				t.Fatal("the lease does not begin with a round")
			}
			end(rd, h)
			if rd.LeaseHolds(h.Term()) {
				t.Errorf("the lease does not end %s", name)
			}
		}
	})
}

// A round that finishes late must not extend the lease of a later term.
func TestLeaseOfAnEarlierTerm(t *testing.T) {
	rd, h := newIndexer(t)
	for _, term := range []api.Term{{Ended: make(chan struct{})}, h.Term()} {
		rd.ExtendLease(term, 0, h.Clock.Elapsed()+time.Hour)
		if got := rd.LeaseHolds(h.Term()); got != (term == h.Term()) {
			t.Errorf("extended by a round of term %d: %v", term.Number, got)
		}
	}
}
