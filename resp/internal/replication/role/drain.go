package role

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/middle/leadership"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
)

// Clients see no errors during a planned leadership transfer, because the old leader forwards their commands to the new
// one for a while (Backend.RecentlyTransferred). That time has three parts:
//
//  1. The old leader closes its clients, as Sentinel does on a demoted master, so that they look for the new leader.
//     Most libraries find it at once.
//  2. A library that asks for the master only now and then comes back. It is served until leadership.ServeTime is over.
//  3. The old leader closes the clients that have come back, and every further writer until it stops forwarding.
//
// It closes the clients all at once, when no write is in flight. A library that finds one connection closed may drop
// its others (go-redis does) and resend their commands, which would apply a write in flight twice.

const (
	drainPollPeriod  = time.Millisecond
	leaderSpreadTime = 20 * time.Millisecond // time for all nodes to learn of a new leader
	// quiesceTimeout is how long to wait for a moment without writes. After it, new writes are held back.
	quiesceTimeout = 50 * time.Millisecond
	// holdTimeout limits the further wait for the writes in flight.
	holdTimeout = 100 * time.Millisecond
	// SettleTime delays the announcement of a new leader. Some clients react by dropping their connections to the old
	// one, and would resend commands that it is still forwarding.
	SettleTime = 200 * time.Millisecond
	// reactionTime is how long after the first close the writes are still held back. It outlasts the announcement.
	reactionTime = SettleTime + 100*time.Millisecond
	// returnTime is how long after a transfer a client that connects is assumed to be looking for the leader. Later
	// ones count as such only if they write, because tools and readers connect to a follower on purpose.
	returnTime = 550 * time.Millisecond
	// servePollPeriod is how often a former leader that serves its clients looks whether it must still do so.
	servePollPeriod = 10 * time.Millisecond
)

// CloseClients closes the clients that which selects, once their commands are answered.
type CloseClients func(which func(*session.Session) bool)

// demotion is one loss of leadership. Leadership can come back and leave again within a Drain, so each has its own
// hold.
type demotion struct {
	at time.Time
	// hold keeps new writes back while clients are closed.
	hold atomic.Bool
}

// NoteDemoted must be called when this node has lost leadership, and before Drain.
func (v *View) NoteDemoted() { v.demoted.Store(&demotion{at: time.Now()}) }

// justDemoted reports whether returnTime has yet to pass.
func (v *View) justDemoted() bool { return time.Since(v.demoted.Load().at) < returnTime }

// HoldsWrites reports whether new writes must wait, because their clients may be about to be closed.
func (v *View) HoldsWrites() bool {
	draining := v.demoted.Load().hold.Load() && !v.backend.Leading()
	return (draining || v.holdAtLeader.Load()) && !v.standalone
}

// keepsClients reports whether the clients can stay after a transfer, because they get MOVED or their writes are
// forwarded.
func (v *View) keepsClients() bool { return v.ClusterMode() || v.Forwards() }

// Drain takes the clients of a former leader through the three parts of a planned transfer.
func (v *View) Drain(ctx context.Context, closeClients CloseClients) {
	if v.keepsClients() {
		return
	}
	d := v.demoted.Load()
	defer d.hold.Store(false)
	goesOn := func(pause time.Duration) bool { return v.stillForwards(ctx, pause) && v.demoted.Load() == d }
	// On a busy machine a poll takes many times its period, so the clock counts.
	for unknownAt := time.Now(); time.Since(unknownAt) < leaderSpreadTime && goesOn(drainPollPeriod); {
		if leader := v.backend.LeaderAddr(); leader == "" || leader == v.OwnAddr() {
			unknownAt = time.Now()
		}
	}
	dismiss := func() (closed bool) {
		v.quiesceWrites(ctx, &d.hold)
		if v.leadsAgain(ctx) || v.demoted.Load() != d {
			return false
		}
		closeClients(Leaves)
		return true
	}
	if !dismiss() || !goesOn(reactionTime) {
		return
	}
	d.hold.Store(false)
	for time.Since(d.at) < leadership.ServeTime && goesOn(servePollPeriod) {
	}
	for dismiss() && goesOn(SettleTime) {
	}
}

// leadsAgain reports whether leadership has come back. It waits for a node that is elected but does not serve yet,
// because the other nodes already send clients to it.
func (v *View) leadsAgain(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, LeaderWaitTimeout)
	defer cancel()
	for v.elected() && tick.Sleep(ctx, drainPollPeriod) {
	}
	return v.backend.Leading()
}

// stillForwards waits for d if leadership has just been transferred. It returns false if not, or if ctx ends.
func (v *View) stillForwards(ctx context.Context, d time.Duration) bool {
	return v.backend.RecentlyTransferred() && tick.Sleep(ctx, d)
}

// quiesceWrites waits until no write is in flight, and sets hold to keep new ones back.
func (v *View) quiesceWrites(ctx context.Context, hold *atomic.Bool) {
	for start := time.Now(); ; {
		hold.Store(true)
		waited := time.Since(start)
		quiet := !v.backend.WritesInFlight() && tick.Sleep(ctx, drainPollPeriod) && !v.backend.WritesInFlight()
		if quiet || waited > quiesceTimeout+holdTimeout {
			return
		}
		hold.Store(waited > quiesceTimeout)
		if !tick.Sleep(ctx, drainPollPeriod) {
			return
		}
	}
}

// AwaitDrained waits until a node that has handed its leadership over may stop. The node waits for returnTime, in which
// clients and proxies find the new leader. It waits for the end of Drain only while it has a client that has come back
// to write.
func (v *View) AwaitDrained(ctx context.Context, closeClients CloseClients) {
	cameBack := func(s *session.Session) bool {
		return OnDataPort(s) && s.Shared.Role.Writes.Load() && !s.OnlySubscribes()
	}
	for v.justDemoted() || !v.keepsClients() && closeClients.wouldClose(cameBack) {
		if !v.stillForwards(ctx, servePollPeriod) {
			return
		}
	}
}

// OnDataPort reports whether a client depends on this node's role. Those of the other ports stay connected when it
// changes.
func OnDataPort(s *session.Session) bool { return s.Port == session.DataPort }

// Leaves reports whether a former leader must close a client, so that the client reconnects to the new leader.
//
// A client that only subscribes stays, because every node delivers the same messages, and the client would miss some
// while it reconnects. Leaves marks such a client for LeavesLate.
func Leaves(s *session.Session) bool {
	if !OnDataPort(s) || !s.Shared.SawLeader.Load() && !s.Shared.Role.Writes.Load() {
		return false
	}
	stays := s.OnlySubscribes()
	s.Shared.Role.Spared.Store(stays)
	return !stays
}

// LeavesLate reports whether a subscriber that Leaves has spared must be closed after a command, because it has begun
// to write. Many libraries look for the leader only when they connect, and would get READONLY for ever.
func (v *View) LeavesLate(s *session.Session, spec *command.Spec) bool {
	if !s.Shared.Role.Spared.Load() || spec == nil {
		return false
	}
	return (spec.Is(command.Write) || spec.RunsScript() && spec.MayLog()) && !v.AcceptsWrites() && !v.ClusterMode()
}
