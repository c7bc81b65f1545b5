// Package transfer moves leadership to another voter. It chooses a target that is up and has the whole log, pauses
// writes and leases meanwhile, and works around the ways in which a transfer can block hashicorp/raft (#696).
//
// A Coordinator drives the node's leadership.Machine. Its methods are safe for concurrent use, unless they say
// otherwise.
package transfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/probe"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/raftview"
	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/middle/leadership"
)

// Host is the node that gives up its leadership.
type Host interface {
	// Term returns the current period of leadership, which is zero if the node does not serve.
	Term() api.Term
	// PauseWrites holds new writes back. DrainWrites waits a short time for those in flight.
	PauseWrites(on bool)
	DrainWrites(ctx context.Context)
	// SuspendLease makes reads ask a quorum.
	SuspendLease(on bool)
	// Applied returns the last applied index.
	Applied() uint64
	// Handicap is higher the less a member's disk suits a leader.
	Handicap(id string) int
	// Shortcomings counts for each member what it lacks as a leader, such as a port that the others have.
	Shortcomings() map[string]int
	// IsCandidate reports whether a member still campaigns in the election that this node has won.
	IsCandidate(id string) bool
	// IsLeaving reports whether a member is about to stop.
	IsLeaving(id string) bool
	// IsOutvoted reports whether a member has lately said that its data differ from those of a majority.
	IsOutvoted(id string) bool
	// PollMembers begins to bring Handicap, Shortcomings, IsCandidate and IsLeaving up to date.
	PollMembers(limit time.Duration) (wait func())
	// Fail stops the node.
	Fail(err error)
}

// Replication is the leader's pipelines to its followers.
type Replication interface {
	KeepAwake(on bool)
	NotifyCommit(id string)
}

// Probes knows how far the other members have come. *probe.Table implements it.
type Probes interface {
	Get(id string) (probe.Record, bool)
	Alive(id string) bool
	All(ctx context.Context, limit time.Duration)
}

// Config configures a Coordinator. All fields are required.
type Config struct {
	ID      string
	Profile api.Profile
	// Member returns a member's record in the applied log.
	Member func(id string) (fsm.Member, bool)
	// TransferTo asks Raft to transfer leadership, and waits for its result.
	TransferTo func(target raft.Server) error

	Raft        *raftview.View
	Replication Replication
	Probes      Probes
	RPC         *peerrpc.Client
	Life        *lifecycle.Group
	Clock       api.Clock
	Logger      *slog.Logger
}

// Coordinator runs the leadership transfers of one node.
type Coordinator struct {
	Machine leadership.Machine

	cfg  Config
	host Host

	transferredAt atomic.Pointer[time.Time] // when the last term ended, or nil if no transfer ended it
	failed        atomic.Bool               // a transfer has failed; see CheckStuck
	stuckSince    time.Time                 // owned by CheckStuck
}

// New returns a coordinator.
func New(cfg Config, host Host) *Coordinator { return &Coordinator{cfg: cfg, host: host} }

// InProgress reports whether a transfer is running.
func (c *Coordinator) InProgress() bool { return c.Machine.Busy() }

// SteppingDown must be called before the node ends a term.
func (c *Coordinator) SteppingDown() {
	var at *time.Time
	if c.Machine.Busy() {
		at = new(c.cfg.Clock.Now())
	}
	c.transferredAt.Store(at)
}

// attemptsMax limits the targets that one transfer tries.
const attemptsMax = 3

// Transfer gives up leadership in favor of the given node or, if id is empty, of the best reachable voter. On success
// this node no longer leads, but the winner is not known yet. An error is a refusal or leadership.ErrUnknown.
func (c *Coordinator) Transfer(ctx context.Context, id string) error {
	term := c.host.Term()
	if !term.Serving() {
		return command.ErrNotLeader
	}
	return c.run(func() error {
		c.survey(ctx, id)
		if c.host.Term() != term {
			return command.ErrNotLeader
		}
		c.host.PauseWrites(true)
		c.host.SuspendLease(true)
		defer c.resume(term)
		return c.tryTargets(ctx, term, id)
	})
}

// run holds the machine during a transfer, and lets it say what an error means.
func (c *Coordinator) run(transfer func() error) error {
	if !c.Machine.Begin() {
		return command.ErrTransferInProgress
	}
	c.cfg.Replication.KeepAwake(true)
	err := transfer()
	c.cfg.Replication.KeepAwake(false)
	if wasSent := c.Machine.End(); wasSent && err != nil {
		return leadership.Unknown(err)
	}
	return err
}

// resume ends the pause in writes. It does so after a success too, so that a later term does not start paused.
func (c *Coordinator) resume(term api.Term) {
	c.host.PauseWrites(false)
	if c.host.Term() == term {
		c.failed.Store(true)
		c.host.SuspendLease(!c.Machine.MayLease(term.Number))
	}
}

func (c *Coordinator) tryTargets(ctx context.Context, term api.Term, id string) error {
	failed := make(map[string]error, attemptsMax)
	for range attemptsMax {
		target, ok := c.chooseTarget(id, failed)
		if !ok {
			break
		}
		c.host.DrainWrites(ctx)
		err := c.transferOnce(ctx, term, target)
		if err == nil {
			return nil
		}
		failed[string(target.ID)] = err
		if ctx.Err() != nil {
			why := c.explainFailure(id, failed)
			return leadership.AnswerOf(why).Mark(fmt.Errorf("%v (%w)", why, ctx.Err()))
		}
		if c.host.Term() != term { // A far target may have taken over after all. Those who ask will see.
			return command.ErrNotLeader
		}
		// This is no failure yet: a far target may still take over, and so may the next one. Those who ask report the end.
		c.cfg.Logger.Info("leadership has not moved so far", "to", target.ID, "why", err)
	}
	return c.explainFailure(id, failed)
}

// survey asks the members for what chooseTarget needs to know, and waits while the best target is a candidate. A node
// that has campaigned after a TimeoutNow and lost stays a candidate until its election timeout, although it takes the
// winner's entries. Meanwhile it acknowledges another TimeoutNow, but does not act on it (v1.7.3, runCandidate).
func (c *Coordinator) survey(ctx context.Context, id string) {
	profile := c.cfg.Profile
	// Raft draws each timeout from between one and two times the configured one.
	patience, cancel := context.WithTimeout(ctx, 2*profile.Election)
	defer cancel()
	for {
		wait := c.host.PollMembers(profile.Suspicion)
		c.cfg.Probes.All(ctx, profile.Suspicion)
		wait()
		target, _ := c.chooseTarget(id, nil)
		if !c.host.IsCandidate(string(target.ID)) || !c.cfg.Life.Sleep(patience, profile.Suspicion/4) {
			return
		}
	}
}

func (c *Coordinator) transferOnce(ctx context.Context, term api.Term, target raft.Server) error {
	if err := c.send(ctx, term, target); err != nil {
		return err
	}
	if lifecycle.Sleep(4*c.cfg.Profile.Suspicion, term.Ended, nil) {
		return fmt.Errorf("transfer to %s: leadership did not move", target.ID)
	}
	return nil
}

// send has Raft send a TimeoutNow, once the target is ready. A later term would have its lease again.
func (c *Coordinator) send(ctx context.Context, term api.Term, target raft.Server) error {
	if err := c.awaitTarget(ctx, target); err != nil {
		return err
	}
	number := cmp.Or(term.Number, c.cfg.Raft.CurrentTerm()) // A parked leader may not have begun to serve its term.
	if c.host.Term() != term || !c.Machine.Send(ctx, number) {
		return noTargetError{"node " + string(target.ID) + " was not asked"}
	}
	c.cfg.Logger.Info("transferring leadership", "to", target.ID)
	if err := c.cfg.TransferTo(target); err != nil {
		return fmt.Errorf("transfer to %s: %w", target.ID, err)
	}
	return nil
}

// closingTime, together with Profile.Suspicion, is how long writes are still forwarded after leadership.ServeTime. The
// node closes its remaining clients in that time, so that none of them meets a refusal.
const closingTime = 300 * time.Millisecond

// Recent reports whether this node transferred leadership so recently that clients may not have noticed.
func (c *Coordinator) Recent() bool {
	at, grace := c.transferredAt.Load(), leadership.ServeTime+closingTime+c.cfg.Profile.Suspicion
	return at != nil && !c.host.Term().Serving() && c.cfg.Clock.Now().Sub(*at) < grace
}

// ResignAsWitness asks for a transfer until the term ends. A witness votes and stores the log and data like any node,
// but serves no clients (docs/adr/0029). If it alone has the latest entries, it leads just long enough to replicate
// them.
func (c *Coordinator) ResignAsWitness(term api.Term, ask func(ctx context.Context, id string) error) {
	for c.host.Term() == term {
		if err := ask(context.Background(), ""); err != nil {
			c.cfg.Logger.Debug("this witness is the leader, and no other node can take over yet", "err", err)
		}
		if !lifecycle.Sleep(c.cfg.Profile.Suspicion/4, term.Ended, c.cfg.Life.Closing()) {
			return
		}
	}
}

// HandOver transfers the leadership of a node that is parked or outvoted, which serves no clients and so has nothing to
// drain.
func (c *Coordinator) HandOver(id string) {
	s, _ := c.cfg.Raft.Server(id)
	s.Address = raft.ServerAddress(c.cfg.RPC.Resolve(s))
	err := c.run(func() error { return c.send(context.Background(), c.host.Term(), s) })
	if errors.Is(err, leadership.ErrUnknown) {
		c.cfg.Logger.Info("leadership has not moved so far", "to", id, "why", err)
	} else if err != nil {
		c.cfg.Logger.Warn("this node cannot serve, but the leadership transfer failed", "to", id, "err", err)
	}
}
