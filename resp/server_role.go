package resp

import (
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
)

// Demoted must be called when this node has lost leadership, so that no client keeps taking it for the leader.
func (s *Server) Demoted() {
	s.roles.NoteDemoted()
	s.forEachConn(func(c *conn) { c.Shared.SawLeader.Store(true) })
	if !s.backend.RecentlyTransferred() || !s.background(func() { s.roles.Drain(s.ctx, s.closeClients) }) {
		s.closeClients(role.Leaves)
	}
}

// Promoted must be called when this node has become the leader. It disconnects clients that know it as a replica,
// because many check the role only when they connect.
func (s *Server) Promoted() {
	s.background(s.life.elsewhere.Prune)
	s.dismissMisinformed()
	s.background(func() { s.roles.DismissReaders(s.ctx, s.closeClients) })
}

// Withdraw must be called when Backend.Withdrawn has begun to return an error although the node goes on applying its
// log. It disconnects all clients, because blocked calls, queued transactions and replicas are past the checks.
func (s *Server) Withdraw() {
	s.DismissListeners("it serves no data")
	s.forEachConn((*conn).closeNow)
}

func (s *Server) dismissMisinformed() {
	s.background(func() { s.roles.DismissMisinformed(s.ctx, s.closeClients) })
}

// AwaitDrained waits until the node may stop after a leadership transfer. Without one it returns at once.
func (s *Server) AwaitDrained() { s.roles.AwaitDrained(s.ctx, s.closeClients) }

// SetAnnouncedAddr tells the server that the RespAddr of its backend's NodeInfo has changed.
func (s *Server) SetAnnouncedAddr(addr string) { s.roles.SetOwnAddr(addr) }

func (s *Server) closeClients(which func(*session.Session) bool) {
	s.forEachConn(func(c *conn) {
		if !c.Shared.Closing.Load() && which(&c.Session) {
			c.closeWhenAnswered()
		}
	})
}
