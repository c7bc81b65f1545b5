package resp

import (
	"context"
	"net"

	"github.com/redoubtdb/redoubt/internal/base/contract/callnotes"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/commands/configcmd"
	"github.com/redoubtdb/redoubt/resp/internal/commands/pubsubcmd"
	"github.com/redoubtdb/redoubt/resp/internal/replication/members"
	"github.com/redoubtdb/redoubt/resp/listen"
)

// AnswerMember answers a question about this node's clients, which another member asks for a client of its standalone
// port. That member has checked the permissions.
func (s *Server) AnswerMember(question []byte) ([]byte, error) {
	caller := &conn{srv: s}
	caller.Port = session.StandalonePort
	return members.Answer(question, func(q members.Question) ([]members.Row, error) {
		switch q.Topic {
		case members.Names, members.Subscribers:
			return pubsubcmd.Answer(s.events.Hub, q)
		case members.SubscriberCounts:
			return s.life.elsewhere.Answer(q)
		case members.ScriptCounts:
			return s.scripts.AnswerCounts(q)
		case members.ListClients, members.KillClients, members.UnblockClient:
			return clientEnv(caller).Answer(q)
		case members.StandalonePorts:
			return linkEnv(caller).OwnPorts()
		case members.SyncedIndex:
			return replEnv(caller).SyncedIndex(), nil
		case members.OpenSentinelPort:
			return sentinelEnv(caller).OpenPort(), nil
		}
		return nil, members.ErrMalformed
	})
}

// StandalonePorts returns those of this node, and of the other members that answer before ctx ends.
func (s *Server) StandalonePorts(ctx context.Context) []link.Member {
	caller := &conn{srv: s}
	caller.Port = session.StandalonePort
	caller.Ctx = ctx
	return linkEnv(caller).Members()
}

// AuditEdit adds to the audit trail that an edit of some nodes' configuration has changed a setting for the whole
// cluster, with the entry at index.
func (s *Server) AuditEdit(name, value, nodes string, index uint64) {
	s.calls.Audit.RecordEdit(name, value, nodes, callnotes.Position{Index: index})
}

// KeyspaceEvents returns the value of notify-keyspace-events that is in effect: the node's own, or the cluster's.
func (s *Server) KeyspaceEvents() string {
	return configcmd.KeyspaceInEffect(&s.events.Keyspace, s.cfg)
}

// arrivingMax is how many connections of a standalone port may wait for the node to catch up. Further ones stay in the
// kernel's queue.
const arrivingMax = 4096

// accept serves a listener until it is closed. A new connection may be logged in without AUTH, as the default user or
// by its certificate, so at a standalone port the node first catches up with the users.
func (s *Server) accept(l net.Listener) {
	switch session.PortAt(l.Addr(), s.cfg) {
	case session.HTTPPort:
		s.life.http.Serve(l)
	case session.StandalonePort:
		arriving := make(chan struct{}, arrivingMax)
		listen.Accept(l, s.log, func(nc net.Conn) {
			arriving <- struct{}{}
			s.life.wg.Go(func() {
				s.users.Barrier.Wait(s.ctx)
				s.admit(nc)
				<-arriving
			})
		})
	default:
		listen.Accept(l, s.log, s.admit)
	}
}
