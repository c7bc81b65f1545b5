// Package failover moves leadership on behalf of Redis's commands: FAILOVER, REPLICAOF, CLUSTER FAILOVER and SENTINEL
// FAILOVER. Any goroutine may call a Coordinator's methods.
package failover

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/internal/ability"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/callnotes"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/internal/role"
)

// Backend is the part of resp.Backend that moves leadership.
type Backend interface {
	Leading() bool
	NodeInfo() info.Node
	Replicas() []role.Replica
	WaitReplicas(ctx context.Context, index uint64, want int) int
	AcquireLeadership(ctx context.Context) error
	TransferLeadershipTo(ctx context.Context, respAddr string) error
	TransferInProgress() bool
	Admin(ctx context.Context, op string, args []string) error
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

	mu     sync.Mutex
	phase  Phase
	cancel context.CancelFunc // ends the run
	done   chan struct{}      // closed when it has ended
}

// Phase is INFO's master_failover_state.
type Phase uint8

// The phases of a failover.
const (
	None Phase = iota
	WaitingForSync
	InProgress
)

func (p Phase) String() string {
	return [...]string{"no-failover", "waiting-for-sync", "failover-in-progress"}[p]
}

// Phase also reports leadership transfers that other commands have started.
func (c *Coordinator) Phase() Phase {
	c.mu.Lock()
	p := c.phase
	c.mu.Unlock()
	if p == None && c.Backend.TransferInProgress() {
		return InProgress
	}
	return p
}

func (c *Coordinator) setPhase(p Phase) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.phase = p
}

// Start starts a leadership transfer to a target. timeout limits the wait for it
// to catch up; 0 means no limit. It returns false if a failover is running or the server is closed.
func (c *Coordinator) Start(target role.Target, timeout time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.phase != None {
		return false
	}
	ctx, cancel := context.WithCancel(c.Serving)
	done := make(chan struct{})
	started := c.Go(func() {
		defer close(done)
		defer cancel()
		err := c.run(ctx, target, timeout)
		c.setPhase(None)
		if err != nil {
			c.Log.Warn("FAILOVER did not move leadership", "to", target.Addr, "err", err)
		}
	})
	if !started {
		cancel()
		return false
	}
	c.phase, c.cancel, c.done = WaitingForSync, cancel, done
	return true
}

// Abort cancels the running failover, if there is one, and waits for it to end.
func (c *Coordinator) Abort(ctx context.Context) (found bool, err error) {
	c.mu.Lock()
	if c.phase == None {
		c.mu.Unlock()
		return false, nil
	}
	c.cancel()
	done := c.done
	c.mu.Unlock()
	select {
	case <-done:
		return true, nil
	case <-ctx.Done():
		return true, ctx.Err()
	}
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
	c.setPhase(InProgress)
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
	b, ok := c.Backend.(ability.DeathReporter)
	return ok && !slices.ContainsFunc(c.Backend.Replicas(), func(r role.Replica) bool {
		return c.Obstacle(r) == "" && (target.IsAny() || target.Is(r.ID, r.RespAddr)) && !b.HasEnded(ctx, r.ID)
	})
}

// Obstacle returns what keeps another member from leading, as the rest of a sentence about it, or "".
func (c *Coordinator) Obstacle(r role.Replica) string {
	drains, knowsDrains := c.Backend.(ability.DrainReporter)
	switch {
	case r.Witness:
		return "is a witness, so it cannot lead: it serves no clients"
	case !r.Online:
		return "is not online"
	case !r.Voter:
		return "has no vote, so it cannot lead: it is still catching up, or was demoted"
	case knowsDrains && drains.Drained(r.ID):
		return "is drained, so it may not lead: see redoubt cluster undrain"
	}
	return ""
}

func (c *Coordinator) withHandoverTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, c.Config.Duration("handover-timeout-ms"))
}

// acquireRetry is the pause between attempts to become leader, for example during an election.
const acquireRetry = 250 * time.Millisecond

// Acquire makes this node the leader. It retries for handover-timeout-ms, because the old leader may just have died and
// a transfer needs a new one.
func (c *Coordinator) Acquire(ctx context.Context) error {
	ctx, cancel := c.withHandoverTimeout(ctx)
	defer cancel()
	var last error
	for {
		err := c.Backend.AcquireLeadership(ctx)
		switch {
		case err == nil:
			return nil
		case last == nil || !expired(ctx):
			last = err // An attempt that timed out says less than the one before.
		}
		if !tick.Sleep(ctx, acquireRetry) {
			return c.explain(last)
		}
	}
}

// expired also goes by the clock, because a call with the deadline of ctx may time out just before ctx ends.
func expired(ctx context.Context) bool {
	deadline, limited := ctx.Deadline()
	return ctx.Err() != nil || limited && !time.Now().Before(deadline)
}

// explain adds to the error of a transfer what this node knows about its cause.
func (c *Coordinator) explain(err error) error {
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("the transfer did not end within handover-timeout-ms, and may still succeed (%w)", err)
	}
	return c.Roles.WrapCause(err)
}

// opTransfer is the operation of Backend.Admin that transfers leadership.
const opTransfer = "transfer-leader"

// Transfer makes another member the leader.
func (c *Coordinator) Transfer(ctx context.Context, to role.Target) error {
	ctx, cancel := c.withHandoverTimeout(ctx)
	defer cancel()
	elections, ok := c.Backend.(ability.LeadershipSource)
	if !ok {
		return c.explain(c.transfer(ctx, to))
	}
	_, former, _ := elections.Leadership()
	if err := c.transfer(ctx, to); err != nil {
		return c.explain(err)
	}
	return c.explain(c.awaitElected(ctx, elections, to.ID, former))
}

// awaitElected waits until the node with the id leads or, without an id, another one than the former leader. That
// steps down as soon as the election begins, when the target would still refuse a write and may yet lose.
func (c *Coordinator) awaitElected(ctx context.Context, elections ability.LeadershipSource, id, former string) error {
	for {
		self, leader, _ := elections.Leadership()
		known := leader != "" && (leader != self || c.Backend.Leading()) // A node names itself only once it serves.
		if known && (leader == id || id == "" && leader != former) {
			return nil
		}
		if !tick.Sleep(ctx, role.LeaderRetry) {
			return ctx.Err()
		}
	}
}

func (c *Coordinator) transfer(ctx context.Context, to role.Target) error {
	if c.Backend.Leading() {
		return c.Backend.TransferLeadershipTo(ctx, to.Addr)
	}
	if to.IsAny() {
		return c.Backend.Admin(ctx, opTransfer, []string{""})
	}
	for _, r := range c.Backend.Replicas() {
		if to.Is(r.ID, r.RespAddr) {
			return c.Backend.Admin(ctx, opTransfer, []string{r.ID})
		}
	}
	return callnotes.Refusal(fmt.Errorf("no other member is at %s", to.Addr))
}
