package failover

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/middle/leadership"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
)

// leader is at index 100. Its only follower has applied 40, and the witness all.
type leader struct {
	Backend
	transfers int
	machine   leadership.Machine
}

func (l *leader) Transfers() *leadership.Machine { return &l.machine }
func (l *leader) Drained(string) bool            { return false }
func (l *leader) Leading() bool                  { return true }
func (l *leader) TransferInProgress() bool       { return false }
func (l *leader) NodeInfo() info.Node            { return info.Node{AppliedIndex: 100} }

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
	if c.Start(role.Target{}, 0) || c.Phase() != leadership.None {
		t.Fatal("a closed server began a failover")
	}
	open = true
	if !c.Start(role.Target{}, 0) || c.Start(role.Target{}, 0) || c.Phase() != leadership.WaitingForSync {
		t.Fatalf("phase %v", c.Phase())
	}
	if found, err := c.Abort(t.Context()); !found || err != nil || c.Phase() != leadership.None {
		t.Errorf("found %v, %v, phase %v", found, err, c.Phase())
	}
}

// The node still leads when the TimeoutNow is only on its way.
func TestAbortAfterTimeoutNowIsNoSuccess(t *testing.T) {
	c := &Coordinator{Backend: &leader{}, Log: slog.New(slog.DiscardHandler), Serving: t.Context()}
	c.Go = func(f func()) bool {
		go f()
		return true
	}
	c.Start(role.Target{}, 0)
	c.Backend.Transfers().Begin()
	c.Backend.Transfers().Send(t.Context(), 1)
	if found, err := c.Abort(t.Context()); !found || !errors.Is(err, leadership.ErrUnknown) {
		t.Errorf("found %v, %v", found, err)
	}
}
