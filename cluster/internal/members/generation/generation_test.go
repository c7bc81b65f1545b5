package generation

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/transport"
)

func TestGenerations(t *testing.T) {
	now := time.UnixMilli(5000)
	second := Next("c1", now, 4000, generationJitter)
	third := Next(second, now, 7000, 0) // the survivor's log is ahead of this clock
	if second != "c1.2.5000" || third != "c1.3.7001" {
		t.Errorf("%s, %s", second, third)
	}
	if other := Next("c1", now, 7000, 1); other == Next("c1", now, 7000, 2) {
		t.Errorf("two survivors make two clusters of one id, %s", other)
	}
	for _, c := range []struct {
		id, other string
		want      bool
	}{
		{second, "c1", true}, {third, "c1", true}, {third, second, true},
		{"c1", second, false}, {second, second, false}, {second, "c2", false}, {second, "", false}, {"", second, false},
		{"c1.2.6000", second, false}, // recovered twice, from two nodes
	} {
		if got := Supersedes(c.id, c.other); got != c.want {
			t.Errorf("%q succeeds %q: %v", c.id, c.other, got)
		}
	}
}

// A new node that replays a recovered cluster's log must not adopt the original ID, or the members would reject it.
func TestSupersededClusterID(t *testing.T) {
	n := NewTracker(Config{}, nil)
	if n.Superseded("c1") {
		t.Error("nobody was met")
	}
	for _, id := range []string{"c1.2.5000", "c1", ""} { // includes a member that missed the recovery
		n.Observe(id)
		if !n.Superseded("c1") || n.Superseded("c1.2.5000") {
			t.Errorf("after a member of %q", id)
		}
	}
}

type host struct {
	quorum, failed error
	conflict       bool
}

func (h *host) ConfirmQuorum(context.Context) error { return h.quorum }
func (h *host) NoteConflict(string)                 { h.conflict = true }
func (h *host) Fail(err error)                      { h.failed = err }

// A recovered cluster stops a node only if the node's own cluster has no quorum, now or when they first met.
func TestSuccessorStopsOnlyALostCluster(t *testing.T) {
	const successor = "c1.2.5000"
	for name, c := range map[string]struct {
		quorum       error
		known, saved string
		stops        bool
	}{
		"lost":               {quorum: command.ErrLeaderUnknown, stops: true},
		"alive":              {saved: successor},
		"alive when it came": {quorum: command.ErrLeaderUnknown, known: successor},
	} {
		synctest.Test(t, func(t *testing.T) {
			h, saved := &host{quorum: c.quorum}, ""
			tracker := NewTracker(Config{
				NotSuccessor: c.known, SaveNotSuccessor: func(id string) error { saved = id; return nil },
				Life: parttest.Life(t), Clock: parttest.Clock{}, Logger: parttest.Logger,
			}, h)
			if tracker.Reject(transport.Identity{ClusterID: successor}, "c1") == nil {
				t.Error("the peer is accepted")
			}
			time.Sleep(2 * successorTimeout)
			synctest.Wait()
			if _, stopped := errors.AsType[*SupersededError](h.failed); stopped != c.stops || !stopped && !h.conflict || saved != c.saved {
				t.Errorf("%s: failed with %v, saved %q", name, h.failed, saved)
			}
		})
	}
}
