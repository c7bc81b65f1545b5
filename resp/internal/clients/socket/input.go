package socket

import (
	"io"
	"net"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/sockio"
	"github.com/redoubtdb/redoubt/resp/internal/clients/streams"
	"github.com/redoubtdb/redoubt/resp/netpoll"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Poll makes reads non-blocking, for an event loop. It returns false if the connection cannot be polled.
func (s *Socket) Poll() bool {
	s.polled = s.stream != nil
	return s.polled
}

// ReadThrough makes reads blocking, and passes them through a wrapper of Conn.
func (s *Socket) ReadThrough(wrapper net.Conn) { s.polled, s.source = false, wrapper }

// BeginTurn must be called when a polled socket may have new input. hungUp is set if the client has closed its side.
func (s *Socket) BeginTurn(hungUp bool) { s.drained, s.toEnd = false, hungUp }

// Drained reports whether a polled socket has been read empty in this turn.
func (s *Socket) Drained() bool {
	_, due := s.peeked()
	return s.drained && len(s.ahead) == 0 && !due
}

func (s *Socket) peeked() (bytes int, due bool) {
	if p, ok := s.Conn.(sockio.Peeker); ok {
		return p.Peeked()
	}
	return 0, false
}

// HasInput reports whether input has arrived that the Reader has not returned yet.
func (s *Socket) HasInput() bool {
	if s.Reader.Pending() > 0 || len(s.ahead) > 0 {
		return true
	}
	switch c := s.Conn.(type) {
	case *Pipe:
		return c.Unread() > 0
	case *streams.Client:
		c.Conn().Receive()
		return c.Unread() > 0
	case sockio.Peeker:
		return c.Peek().Waiting
	}
	return netpoll.Unread(s.Raw) > 0
}

// AheadBytes returns the memory of the input that was read ahead.
func (s *Socket) AheadBytes() int {
	bytes, _ := s.peeked()
	return cap(s.ahead) + bytes
}

// UnreadBytes returns the input of a stream that the kernel would hold for a socket. Any goroutine may call it.
func (s *Socket) UnreadBytes() int64 {
	if s.Stream == nil {
		return 0
	}
	return int64(s.Stream.Unread())
}

// SetAuthenticated applies the limits of a client that has logged in, or has not.
func (s *Socket) SetAuthenticated(authenticated bool) {
	s.Reader.SetAuthenticated(authenticated)
	if authenticated && s.Stream != nil {
		s.Stream.NoteLogin()
	}
}

// SetLimits gives the Reader its limits. It is cheap if they are unchanged.
func (s *Socket) SetLimits(bulkBytesMax, queryBytesMax, memoryMax int64) {
	if l := &s.limits; l.BulkBytesMax != bulkBytesMax || l.QueryBufferMax != queryBytesMax {
		*l = wire.Limits{BulkBytesMax: bulkBytesMax, QueryBufferMax: queryBytesMax, MemoryMax: memoryMax}
		s.Reader.SetLimits(l)
	}
}

// WakeReader interrupts a blocking read. If that has just returned, the next read may wake spuriously. Any goroutine
// may call it.
func (s *Socket) WakeReader() { _ = s.Conn.SetReadDeadline(time.Unix(1, 0)) }

// Read is the source of the Reader. It counts reads and bytes for INFO.
func (s *Socket) Read(p []byte) (n int, err error) {
	switch {
	case len(s.ahead) > 0:
		n = copy(p, s.ahead)
		if s.ahead = s.ahead[n:]; len(s.ahead) == 0 {
			s.ahead = nil
		}
		return n, nil
	case !s.polled:
		n, err = s.source.Read(p)
		s.countRead(n)
		return n, err
	case s.drained:
		return 0, sockio.ErrWouldBlock
	}
	return s.readNow(p)
}

func (s *Socket) readNow(p []byte) (int, error) {
	n, drained, err := s.stream.ReadNow(p)
	s.drained = drained && (n == 0 || !s.toEnd)
	s.inputEnded = err == io.EOF
	s.countRead(n)
	return n, err
}

func (s *Socket) countRead(n int) {
	s.stats.Reads.Add(1)
	s.stats.BytesIn.Add(int64(n))
	s.BytesIn.Add(int64(n))
}

const (
	// aheadBytesMax limits Socket.ahead, and aheadStepBytes is the least room for one read into it.
	aheadBytesMax  = 1 << 20
	aheadStepBytes = 4 << 10
)

// readAhead buffers the input that has arrived. It returns false if there is too much, or if the amount is unknown.
func (s *Socket) readAhead() (all bool) {
	if s.stream == nil {
		return false
	}
	_ = s.stream.SetReadDeadline(time.Time{}) // That of the last blocking read may have passed.
	for len(s.ahead) < aheadBytesMax {
		grown := slices.Grow(s.ahead, aheadStepBytes)
		n, err := s.readNow(grown[len(grown):cap(grown)])
		if err != nil {
			// An end or a failure is met again in the next turn, after the input that came before it.
			s.drained = s.drained && err == sockio.ErrWouldBlock
			return true
		}
		s.ahead = grown[:len(grown)+n]
	}
	return false
}
