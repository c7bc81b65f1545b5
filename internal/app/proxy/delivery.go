package proxy

import (
	"net"
	"time"

	"github.com/redoubtdb/redoubt/resp/netpoll"
)

// probeTimeMax is how long a client's kernel gets to answer a probe. After that the client may still be reading.
const probeTimeMax = 500 * time.Millisecond

// followPops tells the Router which replies with popped elements have left the process, and which never will.
func (c *conn) followPops() {
	if !c.router.HasUnsentPops() {
		return
	}
	s := c.client
	c.router.Unsent(s.unsent() + s.dropped)
	if (s.closed || s.broken) && s.sending == 0 {
		s.dropOutput()
		c.router.Undelivered()
	}
}

// probeClient keeps popped elements from being sent to a client that has left. Over TCP, a closed connection looks like
// one whose client has closed only its sending side and still reads. Only sending tells them apart, and the first byte
// of a reply gives nothing away.
func (c *conn) probeClient() {
	s := c.client
	if !s.peerClosed || c.probed || s.sending > 0 || s.closed || s.broken || s.out.Len() == 0 || !c.router.HasUnsentPops() {
		return
	}
	c.probed = true
	raw := netpoll.SocketOf(s.nc)
	if raw == nil { // A connection in memory refuses the whole write.
		return
	}
	first := []byte{s.out.First()[0]}
	s.out.Discard(1)
	s.sending = 1
	c.proxy.wg.Go(func() {
		_, err := s.nc.Write(first)
		reads := err == nil && netpoll.Delivered(raw, probeTimeMax)
		c.handle(func(time.Time) {
			s.sending = 0
			if !reads {
				s.dropped++
				s.noteWriteError(net.ErrClosed)
			}
		})
	})
}
