// Package mempipe is a connection in memory. Like net.Pipe it has no buffer, so a byte counts as written only once a
// Read has taken it. Unlike net.Pipe it can be written without waiting, which spares the writer a goroutine whenever
// the reader is ready. All methods are safe for concurrent use.
package mempipe

import (
	"io"
	"net"
	"os"
	"sync"
	"time"
)

// End is one end of a pipe.
type End struct {
	peer *End
	// reading and writing let one Read and one Write wait at a time.
	reading, writing sync.Mutex

	// mu is shared by both ends, and guards the rest.
	mu *sync.Mutex
	// room is the buffer of the Read that waits, of which the peer has filled the first bytes.
	room   []byte
	filled int
	// unsent is what is left of the Write that waits.
	unsent                      []byte
	readable, writable          sync.Cond
	readDeadline, writeDeadline time.Time
	closed                      bool
}

var _ net.Conn = (*End)(nil)

// New returns both ends of a pipe.
func New() (a, b *End) {
	mu := new(sync.Mutex)
	a, b = newEnd(mu), newEnd(mu)
	a.peer, b.peer = b, a
	return a, b
}

func newEnd(mu *sync.Mutex) *End {
	e := &End{mu: mu}
	e.readable.L, e.writable.L = mu, mu
	return e
}

func (e *End) Read(b []byte) (int, error) {
	e.reading.Lock()
	defer e.reading.Unlock()
	e.mu.Lock()
	defer e.mu.Unlock()
	defer func() { e.room, e.filled = nil, 0 }()
	for e.room = b; e.filled == 0; e.wait(&e.readable, e.readDeadline) {
		switch peer := e.peer; {
		case e.closed:
			return 0, io.ErrClosedPipe
		case peer.closed:
			return 0, io.EOF
		case passed(e.readDeadline):
			return 0, os.ErrDeadlineExceeded
		case len(peer.unsent) > 0, len(b) == 0:
			n := copy(b, peer.unsent)
			if peer.unsent = peer.unsent[n:]; len(peer.unsent) == 0 {
				peer.writable.Signal()
			}
			return n, nil
		}
	}
	return e.filled, nil
}

func (e *End) Write(b []byte) (n int, err error) {
	e.writing.Lock()
	defer e.writing.Unlock()
	e.mu.Lock()
	defer e.mu.Unlock()
	if err := e.writeError(); err != nil {
		return 0, err
	}
	for e.unsent = b[e.peer.fill(b):]; len(e.unsent) > 0; e.wait(&e.writable, e.writeDeadline) {
		if err = e.writeError(); err != nil {
			break
		}
	}
	n, e.unsent = len(b)-len(e.unsent), nil
	return n, err
}

// Offer writes as much of the concatenated buffers as a Read that is waiting takes, which may be nothing. Errors are
// left to the Write of the rest.
func (e *End) Offer(buffers ...[]byte) (n int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.unsent) > 0 || e.writeError() != nil {
		return 0
	}
	for _, b := range buffers {
		n += e.peer.fill(b)
	}
	return n
}

func (e *End) writeError() error {
	switch {
	case e.closed, e.peer.closed:
		return io.ErrClosedPipe
	case passed(e.writeDeadline):
		return os.ErrDeadlineExceeded
	}
	return nil
}

// fill gives the start of b to the Read that waits, if one does.
func (e *End) fill(b []byte) int {
	n := copy(e.room[e.filled:], b)
	if n > 0 {
		e.filled += n
		e.readable.Signal()
	}
	return n
}

// Unread returns how many bytes the peer has passed to a write that no Read has returned yet.
func (e *End) Unread() int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.filled + len(e.peer.unsent)
}

// PeerClosed reports whether the other end has been closed.
func (e *End) PeerClosed() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.peer.closed
}

func passed(deadline time.Time) bool { return !deadline.IsZero() && !time.Now().Before(deadline) }

// wait releases the lock until a signal, or until the deadline unless that is zero.
func (e *End) wait(changed *sync.Cond, deadline time.Time) {
	if !deadline.IsZero() {
		defer time.AfterFunc(time.Until(deadline), func() { _ = e.change(func() {}) }).Stop()
	}
	changed.Wait()
}

// change runs f under the lock, and lets the calls that wait at this end look again.
func (e *End) change(f func()) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	f()
	e.readable.Signal()
	e.writable.Signal()
	return nil
}

func (e *End) Close() error {
	return e.change(func() {
		e.closed = true
		e.peer.readable.Signal()
		e.peer.writable.Signal()
	})
}

func (e *End) SetDeadline(t time.Time) error {
	return e.change(func() { e.readDeadline, e.writeDeadline = t, t })
}

func (e *End) SetReadDeadline(t time.Time) error  { return e.change(func() { e.readDeadline = t }) }
func (e *End) SetWriteDeadline(t time.Time) error { return e.change(func() { e.writeDeadline = t }) }
func (e *End) LocalAddr() net.Addr                { return addr{} }
func (e *End) RemoteAddr() net.Addr               { return addr{} }

type addr struct{}

func (addr) Network() string { return "pipe" }
func (addr) String() string  { return "pipe" }
