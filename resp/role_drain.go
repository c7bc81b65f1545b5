package resp

import "time"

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
	// readerGracePeriod is how long clients that read from a follower may stay after it has become the leader.
	readerGracePeriod = time.Second
)

// Demoted must be called when this node has lost leadership, so that no client keeps taking it for the leader.
func (s *Server) Demoted() {
	s.forEachConn(func(c *conn) { c.Shared.SawLeader.Store(true) })
	if !s.backend.RecentlyTransferred() || !s.background(s.drainClients) {
		s.closeClients((*conn).onDataPort)
	}
}

// Promoted must be called when this node has become the leader. It disconnects clients that read from followers,
// because many check the role only when they connect.
func (s *Server) Promoted() {
	s.background(func() {
		if s.sleep(readerGracePeriod) && s.backend.Leading() && !s.clusterMode() && !s.forwards() {
			s.closeClients(func(c *conn) bool { return c.Shared.ReadAtFollower.Load() && c.onDataPort() && !c.OnlySubscribes() })
		}
	})
}

// drainClients closes the connections once all nodes name the new leader. Writes of clients that connect after that are
// held until they are closed, too.
func (s *Server) drainClients() {
	if s.clusterMode() || s.forwards() { // Clients get MOVED, or can stay.
		return
	}
	defer s.holdWrites.Store(false)
	for known := time.Duration(0); known < leaderSpreadTime && s.backend.RecentlyTransferred() && s.sleep(drainPollPeriod); {
		if leader := s.backend.LeaderAddr(); leader != "" && leader != s.ownAddr() {
			known += drainPollPeriod
		}
	}
	for s.quiesceWrites(); !s.backend.Leading(); {
		s.closeClients((*conn).followsLeader)
		if !s.backend.RecentlyTransferred() || !s.sleep(settleTime) {
			return
		}
	}
}

// quiesceWrites waits until no write is in flight, and holds new ones back.
func (s *Server) quiesceWrites() {
	for start := time.Now(); ; {
		s.holdWrites.Store(true)
		waited := time.Since(start)
		if !s.backend.WritesInFlight() && s.sleep(drainPollPeriod) && !s.backend.WritesInFlight() || waited > quiesceTimeout+holdTimeout {
			return
		}
		s.holdWrites.Store(waited > quiesceTimeout)
		if !s.sleep(drainPollPeriod) {
			return
		}
	}
}

func (s *Server) closeClients(which func(*conn) bool) {
	s.forEachConn(func(c *conn) {
		if !c.Shared.Closing.Load() && which(c) {
			c.closeWhenAnswered()
		}
	})
}

// onDataPort is false for clients of the Sentinel port, which stay connected to learn of the new leader.
func (c *conn) onDataPort() bool { return !c.Sentinel }

// followsLeader reports whether a client should reconnect to the new leader. Pure subscribers stay: every node delivers
// the same messages, and they would miss some while reconnecting.
func (c *conn) followsLeader() bool {
	return c.onDataPort() && c.Shared.SawLeader.Load() && !c.OnlySubscribes()
}

// AwaitDrained waits until the node has stopped forwarding commands after a leadership transfer.
func (s *Server) AwaitDrained() {
	for s.backend.RecentlyTransferred() && s.sleep(drainPollPeriod) {
	}
}
