package proxy

import (
	"runtime"
	"syscall"

	"github.com/redoubtdb/redoubt/internal/base/netio/sockio"
	"github.com/redoubtdb/redoubt/resp/netpoll"
)

// Some libraries write each command of a shared connection by itself. While earlier ones await their replies, the proxy
// could only queue it, but waking for it costs both processes more than the command does. So the kernel is asked to
// gather such input. It is read before any other event, so the Router sees everything in the usual order. A hang-up
// still wakes the proxy at once.

const (
	// tricklePieces is the number of reads, with no other event between them, from which input is gathered.
	tricklePieces = 3
	// trickleBytesMax of it wake the proxy all the same.
	trickleBytesMax = 32 << 10
)

// trickle is the state of that for an application's socket.
type trickle struct {
	pieces    int
	gathering bool
}

// notePiece is called when input of the application has been passed on.
func (c *conn) notePiece() {
	t := &c.trickle
	t.pieces++
	switch awaits := c.router.AwaitsReply(); {
	case awaits && t.pieces == tricklePieces:
		t.gathering = c.client.wakeAt(trickleBytesMax)
	case !awaits && t.gathering: // No other event is sure to come.
		*t = trickle{}
		c.client.wakeAt(1)
		c.proxy.wg.Go(func() { c.client.onReadable(false) })
	}
}

// readGathered must precede every event but the application's input.
func (c *conn) readGathered() {
	if c.trickle.gathering {
		c.trickle.gathering = false
		c.client.wakeAt(1)
		c.client.read(false)
	}
	c.trickle.pieces = 0
}

// wakeAt sets how much input makes a polled socket readable, and reports whether it could.
func (s *socket) wakeAt(bytes int) (ok bool) {
	if _, secure := s.nc.(sockio.Peeker); secure { // A hang-up of TLS can be a mere record, which must not wait.
		return false
	}
	if raw := netpoll.SocketOf(s.nc); raw != nil && s.polled != nil && runtime.GOOS == "linux" {
		_ = raw.Control(func(fd uintptr) {
			ok = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVLOWAT, bytes) == nil
		})
	}
	return ok
}
