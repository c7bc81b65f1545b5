package socket

import (
	"time"

	"golang.org/x/sys/unix"

	"github.com/redoubtdb/redoubt/internal/base/contract/caller"
	"github.com/redoubtdb/redoubt/internal/base/netio/sockio"
	"github.com/redoubtdb/redoubt/resp/netpoll"
)

// Presence reports whether the client is still there, even if input is pending. Any goroutine may call it, but only
// while a command of the client runs, because the owner has to find the input that it peeks at.
//
// Over TCP, a client that has closed its socket looks like one that has closed only its sending side, until something
// is sent to it. A byte would spoil the reply, so frequent keep-alive probes are sent instead. The client's kernel
// resets the connection once it has forgotten the socket, which Linux does after a minute.
func (s *Socket) Presence() caller.Presence {
	if p, ok := s.Conn.(*Pipe); ok && p.PeerClosed() {
		return caller.Gone
	}
	if s.Stream != nil {
		return s.Stream.Presence()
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
	case events&pollInputEnded == 0 && !s.endedInBand():
		return caller.Present
	}
	if !s.probing.Swap(true) {
		s.KeepAlive(silentKeepAlive)
	}
	return caller.Silent
}

// Delivered waits until the client has received all output. It returns false if the client certainly reads no more.
func (s *Socket) Delivered() bool {
	if s.Stream != nil {
		return s.Stream.Delivered(LingerTimeout)
	}
	return netpoll.Delivered(s.Raw, LingerTimeout)
}

// endedInBand reports whether the client has sent the closing alert of TLS, which counts as closing its sending side.
func (s *Socket) endedInBand() bool {
	p, ok := s.Conn.(sockio.Peeker)
	return ok && p.Peek().Ended
}

// HangUpProbe returns Presence if any input may be a hang-up, as with TLS. Otherwise it returns nil.
func (s *Socket) HangUpProbe() func() caller.Presence {
	if _, ok := s.Conn.(sockio.Peeker); ok {
		return s.Presence
	}
	return nil
}

// silentKeepAlive is the time between probes. Three that go unanswered end the connection, so a client that is still
// reading survives an outage of about ten seconds.
const silentKeepAlive = 6 * time.Second
