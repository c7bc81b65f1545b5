package resp

import (
	"time"

	"github.com/redoubtdb/redoubt/resp/internal/clients/socket"
)

// release closes a connection from a goroutine that may block.
func (c *conn) release() {
	if c.handoff != nil {
		c.sock.Out.Wait()
		c.handoff()
	}
	c.sock.CloseWrite()
	c.unlink()
	c.sock.SkipRefused(c.srv.ctx)
	c.sock.Linger()
	c.srv.removeConn(c)
}

// unlink removes the connection from everything that could send to it. It may wait for the state machine's lock, and
// may be called more than once.
func (c *conn) unlink() {
	c.Shared.Closed.Store(true)
	c.Subs.Clear()
	c.srv.events.EndTracking(&c.Session)
	c.srv.events.EndMonitor(&c.Session)
	c.pushes.Close()
	c.inflow.EndInput()
	c.cancel()
	c.putBack(append(c.sock.Out.TakeUnsentPops(), c.w.TakePops()...))
	c.w.Reset() // Unsent replies would keep their share of the quota until the next collection.
	c.buffers.Grow(-c.buffers.Load())
}

// end closes a connection that the caller owns. It needs a goroutine of its own only if it becomes a replica's, or if
// it has to wait for the client to read queued replies or to finish a refused request.
func (l *eventLoop) end(c *conn) {
	if c.handoff != nil || c.sock.Out.Active.Load() || c.sock.Refused {
		l.detach(c)
		go c.release()
		return
	}
	c.Shared.Closed.Store(true)
	c.sock.CloseWrite()
	if l.closing.put(c) {
		l.closes <- struct{}{}
	}
}

// closeLoop unlinks the connections that end passes to it, and wakes those that have lingered long enough.
func (l *eventLoop) closeLoop() {
	type lingering struct {
		id  int64
		end time.Time
	}
	var queue []lingering // ordered by end
	var closing []*conn
	for {
		var expired <-chan time.Time
		if len(queue) > 0 {
			expired = time.After(time.Until(queue[0].end))
		}
		select {
		case _, open := <-l.closes:
			if !open {
				return
			}
			closing = l.closing.takeAll(closing)
			for _, c := range closing {
				c.unlink()
				end := time.Now().Add(socket.LingerTimeout)
				c.ev.lingerEnd = end
				if l.linger(c) {
					queue = append(queue, lingering{c.ID(), end})
				}
			}
			clear(closing)
		case now := <-expired:
			for ; len(queue) > 0 && !queue[0].end.After(now); queue = queue[1:] {
				if c := l.lookup(queue[0].id); c != nil {
					l.wakeConn(c)
				}
			}
		}
	}
}

// linger discards the input of an unlinked connection that the caller owns. It reports whether the connection stays
// open for now.
func (l *eventLoop) linger(c *conn) bool {
	if c.sock.Discard() && time.Now().Before(c.ev.lingerEnd) {
		l.disown(c, false)
		return true
	}
	l.detach(c)
	c.srv.removeConn(c)
	return false
}

// killTimeout is how long a killed connection may take to deliver the reply to its current command.
const killTimeout = time.Second

// closeAfterReply closes a connection from any goroutine. Waits end and no further command runs, but the outcome of a
// write in flight is still sent, because a client that misses it might repeat the write.
func (c *conn) closeAfterReply() {
	c.Shared.Killed.Store(true)
	c.srv.hangups.Dismiss(c.ID())
	c.cancel()
	c.closeWhenAnswered()
	// A client must not be able to keep its connection by not reading.
	_ = c.sock.Conn.SetWriteDeadline(time.Now().Add(killTimeout))
}

// renewReplyDeadline gives a closing connection time for the reply to a command that may have waited for the log or
// for a leader. A client that misses the outcome of a write sends it again.
func (c *conn) renewReplyDeadline() {
	if c.Shared.Closing.Load() {
		_ = c.sock.Conn.SetWriteDeadline(time.Now().Add(killTimeout))
	}
}

func (c *conn) closeAfterReplyIf(self *conn) {
	if c == self {
		c.Quit = true
		return
	}
	c.closeAfterReply()
}

// closeWhenAnswered closes the connection after replying to the commands that have arrived. Any goroutine may call it.
func (c *conn) closeWhenAnswered() {
	c.Shared.Closing.Store(true)
	c.wakeBlocked()
	if c.ev.loop != nil {
		c.ev.loop.wakeConn(c)
		return
	}
	if c.reading.Load() {
		c.sock.WakeReader()
	}
}

// closeNow closes a connection as soon as it has the outcome of its write in flight, for which it has to wait
// anyway. Any goroutine may call it.
func (c *conn) closeNow() {
	if c.Shared.Replica.Load() || c.sock.Out.Active.Load() {
		c.kill()
		return
	}
	c.closeAfterReply()
}

// kill closes the socket immediately. Any goroutine may call it.
func (c *conn) kill() {
	c.cancel()
	_ = c.sock.Conn.Close()
	if c.ev.loop != nil {
		c.ev.loop.wakeConn(c)
	}
}
