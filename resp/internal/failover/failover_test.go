package failover

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/internal/role"
)

// leader is at index 100. Its only follower has applied 40, and the witness all.
type leader struct {
	Backend
	transfers int
}

func (l *leader) Leading() bool            { return true }
func (l *leader) TransferInProgress() bool { return false }
func (l *leader) NodeInfo() info.Node      { return info.Node{AppliedIndex: 100} }

func (l *leader) Replicas() []role.Replica {
	return []role.Replica{
		{Online: true, Voter: true, Applied: 40}, {Online: true, Voter: true, Witness: true, Applied: 100},
	}
}

func (l *leader) WaitReplicas(context.Context, uint64, int) int { return 0 }

func (l *leader) TransferLeadershipTo(context.Context, string) error {
	l.transfers++
	return nil
}

func TestFailoverTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &leader{}
		c := &Coordinator{Backend: l, Config: config.New()}
		if err := c.run(t.Context(), role.Target{}, time.Second); !errors.Is(err, errNotSynced) || l.transfers != 0 {
			t.Errorf("%v after %d transfers", err, l.transfers)
		}
	})
}

func TestOneFailoverAtATime(t *testing.T) {
	open := false
	c := &Coordinator{Backend: &leader{}, Log: slog.New(slog.DiscardHandler), Serving: t.Context()}
	c.Go = func(f func()) bool {
		if open {
			go f()
		}
		return open
	}
	if c.Start(role.Target{}, 0) || c.Phase() != None {
		t.Fatal("a closed server began a failover")
	}
	open = true
	if !c.Start(role.Target{}, 0) || c.Start(role.Target{}, 0) || c.Phase() != WaitingForSync {
		t.Fatalf("phase %v", c.Phase())
	}
	if found, err := c.Abort(t.Context()); !found || err != nil || c.Phase() != None {
		t.Errorf("found %v, %v, phase %v", found, err, c.Phase())
	}
}

// refuser refuses the first request for leadership, and lets the second one time out.
type refuser struct {
	Backend
	asked bool
}

var errDrained = errors.New("this node is drained")

func (r *refuser) AcquireLeadership(ctx context.Context) error {
	if !r.asked {
		r.asked = true
		return errDrained
	}
	deadline, _ := ctx.Deadline()
	time.Sleep(time.Until(deadline))
	return errors.New("timed out")
}

// lateContext has a deadline, but learns of it only when it is canceled.
type lateContext struct {
	context.Context
	deadline time.Time
}

func (c lateContext) Deadline() (time.Time, bool) { return c.deadline, true }

func TestLastTimeoutDoesNotHideTheRefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := config.New()
		c := &Coordinator{Backend: new(refuser), Config: cfg, Roles: role.NewView(nil, cfg, time.Now)}
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second+time.Millisecond, cancel)
		if err := c.Acquire(lateContext{ctx, time.Now().Add(time.Second)}); !errors.Is(err, errDrained) {
			t.Error(err)
		}
	})
}

// resigning is the leader n1. The election that its transfer begins ends at a given time.
type resigning struct {
	leader
	decided time.Time
	winner  string
}

func (r *resigning) Leadership() (self, leader string, term uint64) {
	switch {
	case r.transfers == 0:
		return "n1", "n1", 1
	case time.Now().Before(r.decided):
		return "n1", "", 2
	}
	return "n1", r.winner, 2
}

func TestTransferSucceedsOnceTheTargetIsElected(t *testing.T) {
	for _, c := range []struct {
		target, winner string
		succeeds       bool
	}{{"n2", "n2", true}, {"n2", "n3", false}, {"n2", "", false}, {"", "n3", true}, {"", "n1", false}} {
		synctest.Test(t, func(t *testing.T) {
			cfg := config.New()
			r := &resigning{decided: time.Now().Add(time.Second), winner: c.winner}
			coordinator := &Coordinator{Backend: r, Config: cfg, Roles: role.NewView(nil, cfg, time.Now)}
			err := coordinator.Transfer(t.Context(), role.Target{ID: c.target, Addr: c.target})
			if _, leader, _ := r.Leadership(); (err == nil) != c.succeeds || leader != c.winner {
				t.Errorf("%+v: %v, and the leader is %q", c, err, leader)
			}
		})
	}
}

// successor is the follower n2, which is elected as soon as it asks for a transfer, and serves from a given time.
type successor struct {
	Backend
	leader string
	serves time.Time
}

func (s *successor) Leading() bool                                  { return time.Now().After(s.serves) }
func (s *successor) Leadership() (self, leader string, term uint64) { return "n2", s.leader, 1 }

func (s *successor) Admin(context.Context, string, []string) error {
	s.leader = "n2"
	return nil
}

func TestTransferToThisNodeEndsOnceItServes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := config.New()
		s := &successor{leader: "n1", serves: time.Now().Add(time.Second)}
		c := &Coordinator{Backend: s, Config: cfg, Roles: role.NewView(nil, cfg, time.Now)}
		if err := c.Transfer(t.Context(), role.Target{}); err != nil || !s.Leading() {
			t.Errorf("%v, and leading is %t", err, s.Leading())
		}
	})
}
