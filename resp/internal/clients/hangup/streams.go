package hangup

import (
	"golang.org/x/sys/unix"

	"github.com/redoubtdb/redoubt/internal/base/netio/mux"
	"github.com/redoubtdb/redoubt/resp/netpoll"
)

// sharedConn is a connection on whose streams clients are blocked.
type sharedConn struct {
	descriptor int32
	blocked    int
}

func (h *Watcher) watchStream(c Client) {
	conn := c.Stream.Conn()
	if h.shared[conn] == nil {
		h.shared[conn] = &sharedConn{descriptor: int32(netpoll.Descriptor(netpoll.SocketOf(conn.NetConn())))}
	}
	h.shared[conn].blocked++
	hungUp := c.Stream.OnHangUp(func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.onEvent(c.ID)
	})
	if hungUp {
		h.onEvent(c.ID)
	}
}

func (h *Watcher) unwatchStream(c Client) {
	if c.Stream.OnHangUp(nil) { // The callback may be waiting for the lock, and would come too late.
		c.HungUp.Store(true)
	}
	conn := c.Stream.Conn()
	h.shared[conn].blocked--
	if h.shared[conn].blocked == 0 {
		delete(h.shared, conn)
	}
}

// pollStreams handles the closes that have arrived for blocked streams. One system call tells which connections have
// input, however many proxies there are. A descriptor that has been reused meanwhile costs only a needless read.
func (h *Watcher) pollStreams() {
	var conns []*mux.Conn
	var fds []unix.PollFd
	h.mu.Lock()
	for conn, shared := range h.shared {
		conns = append(conns, conn)
		fds = append(fds, unix.PollFd{Fd: shared.descriptor, Events: unix.POLLIN})
	}
	h.mu.Unlock()
	if len(conns) == 0 {
		return
	}
	_, err := unix.Poll(fds, 0)
	for i, conn := range conns {
		if err != nil || fds[i].Revents != 0 {
			conn.Receive()
		} else {
			conn.AwaitReceive()
		}
	}
}
