package resp

import (
	"github.com/redoubtdb/redoubt/internal/base/measure/loading"
	"github.com/redoubtdb/redoubt/resp/internal/clients/lobby"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
)

// AnswerWhileLoading may be called once between Listen and Serve. Until Serve, the data ports then answer LOADING, and
// INFO with the progress, without using the backend. Clients of the other ports expect no such error, and wait.
func (s *Server) AnswerWhileLoading(progress func() loading.Progress) {
	s.life.mu.Lock()
	defer s.life.mu.Unlock()
	for i, l := range s.life.listeners {
		if session.PortAt(l.Addr(), s.cfg) == session.DataPort {
			s.life.listeners[i] = lobby.Open(l, progress)
		}
	}
}
