package resp

import (
	"bytes"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// rescuePop handles the reply to a blocking write whose client has closed or half-closed its connection. The elements
// are put back only if the client cannot have read them, and are sent only if they have certainly not been put back.
func (c *conn) rescuePop(b blockedWrite, waited bool) {
	c.Quit = c.Quit || waited // As in Redis, what was sent behind a wait is not executed.
	reply := bytes.Clone(c.w.Bytes()[b.mark:])
	call := undoCommand(b.spec.Name, b.args, reply)
	if call == nil {
		return
	}
	if !waited {
		// As in Redis, a half-closed client gets this reply. Only sending shows whether the client still reads, and the
		// first byte gives nothing away.
		c.w.Truncate(b.mark)
		c.w.Raw(reply[:1])
		if c.send() && c.sock.Delivered() {
			c.w.Raw(reply[1:])
			return
		}
		c.Quit = true
	}
	if c.srv.hangups.PutBack(c.srv.log, c.w, c.DB, call) != command.Refused && waited {
		c.w.Truncate(b.mark)
	}
}
