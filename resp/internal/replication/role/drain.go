package role

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
)

// Clients see no errors during a planned leadership transfer. The old leader forwards their commands to the new one for
// a moment (Backend.RecentlyTransferred). Then it closes their connections, as Sentinel does on a demoted master, so
// that they look for the new leader.
//
// It closes them all at once, when no write is in flight. A library that finds one connection closed may drop its
// others (go-redis does) and resend their commands, which would apply a write in flight twice.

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
)

// CloseClients closes the clients that which selects, once their commands are answered.
type CloseClients func(which func(*session.Session) bool)

// HoldsWrites reports whether new writes must wait, because their clients may be about to be closed.
func (v *View) HoldsWrites() bool {
	draining := v.holdWrites.Load() && !v.backend.Leading()
	return (draining || v.holdAtLeader.Load()) && !v.standalone
}

// Drain closes the clients of a former leader once all nodes name the new one. Writes of clients that connect after
// that are held until they are closed, too.
func (v *View) Drain(ctx context.Context, closeClients CloseClients) {
	if v.ClusterMode() || v.Forwards() { // Clients get MOVED, or can stay.
		return
	}
	defer v.holdWrites.Store(false)
	// On a busy machine a poll takes many times its period, so the clock counts.
	for unknownAt := time.Now(); time.Since(unknownAt) < leaderSpreadTime && v.stillForwards(ctx, drainPollPeriod); {
		if leader := v.backend.LeaderAddr(); leader == "" || leader == v.OwnAddr() {
			unknownAt = time.Now()
		}
	}
	for v.quiesceWrites(ctx, &v.holdWrites); !v.leadsAgain(ctx); {
		closeClients(followsLeader)
		if !v.stillForwards(ctx, SettleTime) {
			return
		}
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

// AwaitDrained waits until the node has stopped forwarding commands after a leadership transfer.
func (v *View) AwaitDrained(ctx context.Context) {
	for v.stillForwards(ctx, drainPollPeriod) {
	}
}

// OnDataPort reports whether a client depends on this node's role. Those of the other ports stay connected when it
// changes.
func OnDataPort(s *session.Session) bool { return s.Port == session.DataPort }

// followsLeader reports whether a client should reconnect to the new leader. Pure subscribers stay: every node delivers
// the same messages, and they would miss some while reconnecting.
func followsLeader(s *session.Session) bool {
	return OnDataPort(s) && s.Shared.SawLeader.Load() && !s.OnlySubscribes()
}
