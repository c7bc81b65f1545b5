// Package failover moves leadership on behalf of Redis's commands: FAILOVER, REPLICAOF, CLUSTER FAILOVER and SENTINEL
// FAILOVER. Any goroutine may call a Coordinator's methods.
package failover

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/callnotes"
	"github.com/redoubtdb/redoubt/internal/middle/leadership"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
)

// Backend is the part of resp.Backend that moves leadership.
type Backend interface {
	leadership.Owner
	Leading() bool
	NodeInfo() info.Node
	Replicas() []role.Replica
	WaitReplicas(ctx context.Context, index uint64, want int) int
	AcquireLeadership(ctx context.Context) error
	TransferLeadershipTo(ctx context.Context, respAddr string) error
	TransferInProgress() bool
	HasEnded(ctx context.Context, id string) bool
	Drained(id string) bool
}

// Coordinator moves leadership. It runs at most one FAILOVER at a time. Set its exported fields before the first use.
type Coordinator struct {
	Backend Backend
	Roles   *role.View
	Config  *config.Config
	Log     *slog.Logger
	// Serving ends when the server closes. Go runs f on a goroutine that the server then waits for, or returns false if
	// it is closed.
	Serving context.Context
	Go      func(f func()) bool
}

// Phase also reports leadership transfers that other commands have started.
func (c *Coordinator) Phase() leadership.Phase {
	if c.Backend.TransferInProgress() {
		return leadership.InProgress
	}
	return c.Backend.Transfers().Phase()
}

// Busy reports whether other requests must be refused. A former leader that only watches the election takes them.
func (c *Coordinator) Busy() bool {
	return c.Phase() != leadership.None && c.Backend.Leading()
}

// Start starts a leadership transfer to a target. timeout limits the wait for it
// to catch up; 0 means no limit. It returns false if a failover is running or the server is closed.
func (c *Coordinator) Start(target role.Target, timeout time.Duration) bool {
	ctx, cancel := context.WithCancel(c.Serving)
	if !c.Backend.Transfers().Register(cancel) {
		cancel()
		return false
	}
	end := func() {
		cancel()
		c.Backend.Transfers().Advance(leadership.None)
	}
	started := c.Go(func() {
		defer end()
		if err := c.run(ctx, target, timeout); err != nil {
			c.Log.Warn("FAILOVER has ended without seeing its target lead", "to", target.Addr, "err", err)
		}
	})
	if !started {
		end()
	}
	return started
}

// Abort cancels the running failover, if there is one, and waits for it to end. After an error, leadership may move.
func (c *Coordinator) Abort(ctx context.Context) (found bool, err error) {
	ended, inTime := c.Backend.Transfers().Abort()
	if ended == nil {
		return false, nil
	}
	select {
	case <-ended:
	case <-ctx.Done():
		return true, ctx.Err()
	}
	if !inTime {
		return true, leadership.ErrUnknown
	}
	return true, nil
}

var (
	errNotSynced     = errors.New("the replica did not catch up in time")
	errNoLongerLeads = errors.New("this node is no longer the leader")
)

func (c *Coordinator) run(ctx context.Context, target role.Target, timeout time.Duration) error {
	catchUp, cancel := ctx, context.CancelFunc(func() {})
	if timeout > 0 {
		catchUp, cancel = context.WithTimeoutCause(ctx, timeout, errNotSynced)
	}
	defer cancel()
	if err := c.awaitSync(catchUp, target); err != nil {
		return err
	}
	c.Backend.Transfers().Advance(leadership.InProgress)
	move, cancel := c.withHandoverTimeout(ctx)
	defer cancel()
	return c.Backend.TransferLeadershipTo(move, target.Addr)
}

const syncPeriod = 10 * time.Millisecond // how often FAILOVER checks its target's progress

// awaitSync waits until a voter, the target if there is one, has reached this node's current index. That keeps the
// transfer short, which matters because it holds writes back while it replicates the rest.
func (c *Coordinator) awaitSync(ctx context.Context, target role.Target) error {
	index := c.Backend.NodeInfo().AppliedIndex
	all := len(c.Backend.Replicas()) + 1 // unreachable, so each wait below lasts its full period
	for {
		if !c.Backend.Leading() {
			return errNoLongerLeads
		}
		for _, r := range c.Backend.Replicas() {
			if c.Obstacle(r) == "" && r.Applied >= index && (target.IsAny() || target.Is(r.ID, r.RespAddr)) {
				return nil
			}
		}
		step, cancel := context.WithTimeout(ctx, syncPeriod)
		c.Backend.WaitReplicas(step, index, all) // This polls the replicas' offsets.
		<-step.Done()
		cancel()
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
}

// TargetIsDown reports whether every member that may be the target has ended, although it still counts as online.
// FAILOVER would then reply OK and move nothing. One that is merely silent is waited for, as in Redis.
func (c *Coordinator) TargetIsDown(ctx context.Context, target role.Target) bool {
	return !slices.ContainsFunc(c.Backend.Replicas(), func(r role.Replica) bool {
		return c.Obstacle(r) == "" && (target.IsAny() || target.Is(r.ID, r.RespAddr)) && !c.Backend.HasEnded(ctx, r.ID)
	})
}

// Obstacle returns what keeps another member from leading, as the rest of a sentence about it, or "".
func (c *Coordinator) Obstacle(r role.Replica) string {
	switch {
	case r.Witness:
		return "is a witness, so it cannot lead: it serves no clients"
	case !r.Online:
		return "is not online"
	case !r.Voter:
		return "has no vote, so it cannot lead: it is still catching up, or was demoted"
	case c.Backend.Drained(r.ID):
		return "is drained, so it may not lead: see redoubt cluster undrain"
	}
	return ""
}

func (c *Coordinator) withHandoverTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, c.Config.Duration("handover-timeout-ms"))
}

// Acquire makes this node the leader. That may take an election, because the old leader may just have died.
func (c *Coordinator) Acquire(ctx context.Context) error {
	ctx, cancel := c.withHandoverTimeout(ctx)
	defer cancel()
	return c.explain(c.Backend.AcquireLeadership(ctx))
}

var errHandoverTimeout = leadership.UnknownAsWorded(
	errors.New("the transfer did not end within handover-timeout-ms, and may still succeed"))

// explain adds to the error of a transfer what this node knows about its cause.
func (c *Coordinator) explain(err error) error {
	if errors.Is(err, leadership.ErrUnknown) && errors.Is(err, context.DeadlineExceeded) {
		err = errHandoverTimeout
	}
	return c.Roles.WrapCause(err)
}

// Transfer makes another member the leader.
func (c *Coordinator) Transfer(ctx context.Context, to role.Target) error {
	ctx, cancel := c.withHandoverTimeout(ctx)
	defer cancel()
	id := to.ID
	for _, r := range c.Backend.Replicas() {
		if !to.IsAny() && to.Is(r.ID, r.RespAddr) {
			id = r.ID
		}
	}
	if id == "" && !to.IsAny() {
		return callnotes.Refusal(fmt.Errorf("no other member is at %s", to.Addr))
	}
	return c.explain(c.Backend.MoveLeadership(ctx, id))
}
