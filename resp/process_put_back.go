package resp

import (
	"bytes"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/socket"
	"github.com/redoubtdb/redoubt/resp/netpoll"
	"github.com/redoubtdb/redoubt/resp/undo"
)

// popReverser is the optional part of a Backend that reverses the blocking pop of a client that has left.
type popReverser interface {
	// PutBack reverses the last pop of the client whose replies go to r with call, unless another client can have seen
	// the pop.
	PutBack(r command.Reply, db int, call [][]byte) command.Outcome
}

// rescuePop handles the reply to a blocking write whose client has closed or half-closed its connection. The elements
// are put back only if the client cannot have read them, and are sent only if they have certainly not been put back.
func (c *conn) rescuePop(b blockedWrite, waited bool) {
	c.Quit = c.Quit || waited // As in Redis, what was sent behind a wait is not executed.
	reply := bytes.Clone(c.w.Bytes()[b.mark:])
	call := undo.Command(b.spec.Name, b.args, reply)
	if call == nil {
		return
	}
	if !waited {
		// As in Redis, a half-closed client gets this reply. Only sending shows whether the client still reads, and the
		// first byte gives nothing away.
		c.w.Truncate(b.mark)
		c.w.Raw(reply[:1])
		if c.send() && netpoll.Delivered(c.sock.Raw, socket.LingerTimeout) {
			c.w.Raw(reply[1:])
			return
		}
		c.Quit = true
	}
	if c.srv.putBack(c.w, c.DB, call) != command.Refused && waited {
		c.w.Truncate(b.mark)
	}
}

// putBack offers the cluster the elements that were popped for the client whose replies go to r.
func (s *Server) putBack(r command.Reply, db int, call [][]byte) command.Outcome {
	outcome := command.Refused
	if b, ok := s.backend.(popReverser); ok {
		outcome = b.PutBack(r, db, call)
	}
	if outcome != command.Applied {
		s.log.Warn("elements popped for a disconnected client may not have been put back", "with", string(call[0]))
	}
	return outcome
}
