package reads

import (
	"errors"
	"math"
	"testing"
	"testing/synctest"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
)

// node fails its first confirmations with err.
type node struct {
	Backend
	leading  bool
	failures int
	err      error
}

func (n *node) Leading() bool { return n.leading }

func (n *node) ConfirmRead() error {
	if n.failures--; n.failures >= 0 {
		return n.err
	}
	return nil
}

func TestClientOfAFormerLeaderGetsNoStaleRead(t *testing.T) {
	cfg := config.New()
	testenv.Must(t, cfg.Set([][2]string{{"follower-read-consistency", "local"}}, true))
	n := new(node)
	c, s := NewConfirmer(n, cfg), new(session.Session)
	for i, want := range []Mode{Local, Round, Follower} {
		n.leading = want == Round
		if mode, leaderClock := c.Mode(s); mode != want || leaderClock != n.leading {
			t.Errorf("step %d: mode %d, leader's clock %v", i, mode, leaderClock)
		}
	}
}

func TestConfirmRidesOutAnElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			failures  int
			err, want error
		}{
			{3, command.ErrNotLeader, nil},
			{math.MaxInt, command.ErrNotLeader, command.ErrNotLeader},
			{1, command.ErrClosed, command.ErrClosed},
		} {
			confirmer := NewConfirmer(&node{leading: true, failures: c.failures, err: c.err}, config.New())
			if _, err := confirmer.Confirm(&session.Session{Ctx: t.Context()}); !errors.Is(err, c.want) {
				t.Errorf("%d times %v: %v", c.failures, c.err, err)
			}
		}
	})
}
