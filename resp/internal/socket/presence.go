package socket

import (
	"time"

	"golang.org/x/sys/unix"

	"github.com/redoubtdb/redoubt/internal/base/caller"
)

// Presence asks the kernel whether the client is still there. It reads nothing, so pending input and TLS do not matter.
// Any goroutine may call it.
//
// Over TCP, a client that has closed its socket looks like one that has closed only its sending side, until something
// is sent to it. A byte would spoil the reply, so frequent keep-alive probes are sent instead. The client's kernel
// resets the connection once it has forgotten the socket, which Linux does after a minute.
func (s *Socket) Presence() caller.Presence {
	if p, ok := s.Conn.(*Pipe); ok && p.hungUp.Load() {
		return caller.Gone
	}
	if s.Raw == nil {
		return caller.Present
	}
	var events int16
	err := s.Raw.Control(func(fd uintptr) {
		fds := []unix.PollFd{{Fd: int32(fd), Events: pollInputEnded}}
		_, _ = unix.Poll(fds, 0) // After a failure, the next call tells.
		events = fds[0].Revents
	})
	switch {
	case err != nil, events&pollClosed != 0:
		return caller.Gone
	case events&pollInputEnded == 0:
		return caller.Present
	}
	if !s.probing.Swap(true) {
		s.KeepAlive(silentKeepAlive)
	}
	return caller.Silent
}

// silentKeepAlive is the time between probes. Three that go unanswered end the connection, so a client that is still
// reading survives an outage of about ten seconds.
const silentKeepAlive = 6 * time.Second
