package proxy

import (
	"time"

	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/base/netio/sockio"
)

const (
	// commandBacklogBytes is how much of an application's input may wait before no more is read.
	commandBacklogBytes = 1 << 20
	// replyBacklogBytes is how many replies may wait for an application before its node is no longer read.
	replyBacklogBytes = 8 << 20
	// pipelineBytesMax replaces commandBacklogBytes then. It slows down an application that sends faster than it reads.
	// One that has stopped reading may go on only when it has sent all, so its only limit is the proxy's memory.
	pipelineBytesMax = 64 << 20
)

// throttles reports whether a socket's input should be left with the kernel for now.
func (c *conn) throttles(s *socket) bool {
	repliesWait := c.client.unsent() >= replyBacklogBytes
	switch {
	case s != c.client:
		return repliesWait || s.transport.upstream.Ahead()
	case c.truncated, repliesWait && s.stalled:
		return false
	case repliesWait:
		return c.backlog()+c.waiting.Len() >= pipelineBytesMax
	}
	return c.backlog()+c.waiting.Len() >= commandBacklogBytes
}

// backlog returns the size of the commands that the Router has, and that no node has taken.
func (c *conn) backlog() int {
	size := c.router.Backlog()
	for _, t := range c.transports {
		size += t.socket().unsent()
	}
	return size
}

// takeInput takes what the application has sent.
func (c *conn) takeInput(now time.Time, b []byte) {
	if !c.client.behind {
		c.lastInput = now
	}
	switch {
	case c.truncated:
	case c.waiting.Len() > 0, c.backlog() >= commandBacklogBytes:
		c.waiting.Append(b)
	default:
		c.router.FromClient(now, b)
	}
}

// passInput gives the Router the next piece of the input that waits.
func (c *conn) passInput(now time.Time) {
	piece := c.waiting.TakeFirst()
	c.router.FromClient(now, piece.Bytes())
	piece.Reset()
}

// watchUnread calls the Router's CheckUnread while input is left with the kernel, or the Router has asked for more
// calls.
func (c *conn) watchUnread(asked bool) {
	if c.checksUnread || !asked && !c.leavesUnread() {
		return
	}
	c.checksUnread = true
	time.AfterFunc(relay.UnreadPeriod, func() {
		c.handle(func(now time.Time) {
			c.checksUnread = false
			if asked || c.leavesUnread() {
				c.watchUnread(c.router.CheckUnread(now))
			}
		})
	})
}

func (c *conn) leavesUnread() bool { return !c.client.ended && (c.client.paused || c.client.behind) }

// lookForHangUp must precede a node's input. The application may have timed out while the proxy was frozen, and a reply
// that is passed on before the proxy knows that counts as delivered.
func (c *conn) lookForHangUp() {
	if c.client.polled != nil && c.router.Backlog() > 0 && time.Since(c.lastInput) >= relay.HangUpCountsAfter {
		c.client.read(false)
	}
}

// hangUp reports that the application sends no more.
func (c *conn) hangUp(now time.Time) {
	c.timedOut = now.Sub(c.lastInput) >= relay.HangUpCountsAfter
	if !c.timedOut && c.router.Backlog() > 0 { // If the proxy was frozen, the input has waited in the kernel.
		c.timedOut = sockio.DeliveryOf(c.client.nc).InputAge >= relay.HangUpCountsAfter
	}
	if c.timedOut {
		c.router.ClientTimedOut(now)
	}
	if c.hasGivenUp() {
		c.waiting.Reset()
	}
	for c.waiting.Len() > 0 {
		c.passInput(now)
	}
	c.router.ClientHungUp(now)
}

// hasGivenUp reports whether the application has waited for its replies, and then closed its connection. Its library
// will send the pipeline again, so the rest must not run. Only a reset, or a reply that cannot be sent, tells that from
// an application that has closed just its sending side.
func (c *conn) hasGivenUp() bool { return c.timedOut && c.client.broken }
