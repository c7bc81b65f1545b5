package mux

import (
	"cmp"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/caller"
	"github.com/redoubtdb/redoubt/internal/base/netio/sockio"
	"github.com/redoubtdb/redoubt/internal/base/process/bufpool"
)

// Stream is one end of a stream. One goroutine may read while another writes. Its owner must close it.
type Stream struct {
	conn  *Conn
	id    uint32
	batch atomic.Pointer[Batch]

	// conn.mu guards the rest. Whoever has to wait, waits for changed.
	changed sync.Cond
	unread  bufpool.Chain
	window  window
	credit  int
	pings   int // counts those that have not been answered
	// readErr follows the unread input.
	readErr, writeErr           error
	readDeadline, writeDeadline time.Time
	closed, peerGone            bool
	inLine                      bool // It is in output.turns.
	notifying                   bool // It is in input.changed.
	onReadable                  func(ended bool)
	onHangUp                    func()
}

var _ sockio.Stream = (*Stream)(nil)

func (c *Conn) newStream(windowBytes, credit int) *Stream {
	s := &Stream{conn: c, id: c.lastID, window: window{size: windowBytes}, credit: credit}
	s.changed.L = &c.mu
	c.streams[s.id] = s
	return s
}

// Conn returns the connection that carries the stream.
func (s *Stream) Conn() *Conn { return s.conn }

// SetBatch makes writes during a round of b wait for its end. b may be nil.
func (s *Stream) SetBatch(b *Batch) { s.batch.Store(b) }

// SetBudget lets the window of an accepted stream grow. All calls must pass the same Budget.
func (s *Stream) SetBudget(b *Budget) {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	s.window.budget = b
}

// OnReadable has f called whenever input or its end arrives. It reports whether any has already. f must not block.
func (s *Stream) OnReadable(f func(ended bool)) (readable bool) {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	s.onReadable = f
	return s.unread.Len() > 0 || s.readErr != nil
}

// OnHangUp has f called when the peer sends no more, even if input is unread. It reports whether that is so already. f
// must not block, and may be nil.
func (s *Stream) OnHangUp(f func()) (hungUp bool) {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	s.onHangUp = f
	return s.readErr != nil
}

func (s *Stream) notify() {
	s.conn.mu.Lock()
	s.notifying = false
	ended := s.readErr != nil
	onHangUp, onReadable := s.onHangUp, s.onReadable
	s.conn.mu.Unlock()
	if ended && onHangUp != nil {
		onHangUp()
	}
	s.changed.Broadcast()
	if onReadable != nil {
		onReadable(ended)
	}
}

// Presence reports whether the peer may still send, and whether it may still read.
func (s *Stream) Presence() caller.Presence {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	switch {
	case s.peerGone, s.closed:
		return caller.Gone
	case s.readErr != nil:
		return caller.Silent
	}
	return caller.Present
}

// Unread returns the size of the input that waits to be read.
func (s *Stream) Unread() int {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	return s.unread.Len()
}

// Memory returns the size of the buffer for that input.
func (s *Stream) Memory() int {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	return s.unread.Cap()
}

// Delivered waits until the peer has received all output. It returns false if the peer has gone instead, and true if
// the time runs out, because the output may have arrived.
func (s *Stream) Delivered(timeout time.Duration) bool {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	s.pings++
	s.send(kindPing)
	for deadline := time.Now().Add(timeout); s.pings > 0 && !passed(deadline); s.wait(deadline) {
		if s.peerGone || s.closed {
			return false
		}
	}
	return true
}

// send sends a frame that needs no credit, and waits for no Batch.
func (s *Stream) send(k kind) {
	if !s.peerGone {
		s.conn.queue(header{kind: k, stream: s.id}, nil)
	}
	if !s.peerGone || s.conn.finished() {
		s.conn.flush()
	}
}

// CloseWrite tells the peer that nothing more is written.
func (s *Stream) CloseWrite() error {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	if s.writeErr != nil {
		return s.writeErr
	}
	s.writeErr = io.ErrClosedPipe
	s.changed.Broadcast()
	s.send(kindHalfClose)
	return nil
}

// Close drops the unread input. What has been written still arrives. It never waits, and runs no callback.
func (s *Stream) Close() error {
	c := s.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.closed {
		return net.ErrClosed
	}
	s.closed = true
	s.readErr = net.ErrClosed
	s.writeErr = net.ErrClosed
	c.cfg.Memory.Add(-int64(s.unread.Len()))
	s.unread.Reset()
	s.window.release()
	delete(c.streams, s.id)
	s.changed.Broadcast()
	s.send(kindClose)
	return nil
}

func (s *Stream) Read(b []byte) (int, error) {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	for ; !passed(s.readDeadline); s.wait(s.readDeadline) {
		if n, err := s.take(b); err != sockio.ErrWouldBlock {
			return n, err
		}
	}
	return 0, os.ErrDeadlineExceeded
}

// ReadNow implements sockio.Stream. The stream is not drained while its end is left.
func (s *Stream) ReadNow(b []byte) (n int, drained bool, err error) {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	n, err = s.take(b)
	return n, err != nil || s.drained(), err
}

// TakeNow is ReadNow without a copy. It gives the caller the next piece of the input, which the caller should reset.
func (s *Stream) TakeNow() (piece bufpool.Queue, drained bool, err error) {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	if err := s.lacksInput(); err != nil {
		return piece, true, err
	}
	piece = s.unread.TakeFirst()
	s.noteRead(piece.Len())
	return piece, s.drained(), nil
}

func (s *Stream) drained() bool { return s.unread.Len() == 0 && s.readErr == nil }

// lacksInput returns the error of a read that does not wait, or nil if there is input.
func (s *Stream) lacksInput() error {
	if s.unread.Len() > 0 {
		return nil
	}
	return cmp.Or(s.readErr, sockio.ErrWouldBlock)
}

func (s *Stream) take(b []byte) (int, error) {
	if err := s.lacksInput(); err != nil {
		return 0, err
	}
	n := 0
	for n < len(b) && s.unread.Len() > 0 {
		copied := copy(b[n:], s.unread.First())
		s.unread.Discard(copied)
		n += copied
	}
	s.noteRead(n)
	return n, nil
}

// noteRead may release the lock, to send credit.
func (s *Stream) noteRead(n int) {
	s.conn.cfg.Memory.Add(-int64(n))
	s.window.consumed += n
	if s.grantFrom(s.window.size / 2) {
		s.conn.flush()
	}
}

// grantFrom queues credit if at least that many bytes have been read, and reports whether it has.
func (s *Stream) grantFrom(consumed int) bool {
	if s.window.consumed < consumed || s.readErr != nil {
		return false
	}
	s.conn.queue(header{kind: kindCredit, size: s.window.grant(s.unread.Len()), stream: s.id}, nil)
	return true
}

func (s *Stream) Write(b []byte) (n int, err error) {
	c := s.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.out.leaveLine(s)
	for n < len(b) {
		if passed(s.writeDeadline) {
			return n, os.ErrDeadlineExceeded
		}
		queued, err := s.put(b[n:])
		if err != nil {
			return n, err
		}
		if queued > 0 {
			n += queued
			c.flush()
			continue
		}
		if s.credit > 0 {
			c.out.joinLine(s)
		}
		s.wait(s.writeDeadline)
	}
	return n, nil
}

// WriteNow implements sockio.Stream.
func (s *Stream) WriteNow(b []byte) (int, error) { return s.WritevNow(b) }

// WritevNow implements sockio.Stream.
func (s *Stream) WritevNow(buffers ...[]byte) (n int, err error) {
	c := s.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	s.grantFrom(s.window.size / 4) // Credit that goes with data costs no system call.
	for _, b := range buffers {
		var queued int
		queued, err = s.put(b)
		n += queued
		if queued < len(b) {
			break
		}
	}
	if !s.batch.Load().takes(c) {
		c.flush()
	}
	return n, err
}

// put queues as much as the stream's credit and turn allow.
func (s *Stream) put(b []byte) (n int, err error) {
	if s.writeErr != nil {
		return 0, s.writeErr
	}
	if s.peerGone { // As with TCP, only the second write fails, so the last input of the peer is still served.
		s.writeErr = io.ErrClosedPipe
		return len(b), nil
	}
	for n < len(b) && s.credit > 0 && s.conn.out.admits(s) {
		size := min(len(b)-n, s.credit, dataBytesMax)
		s.conn.queue(header{kind: kindData, size: size, stream: s.id}, b[n:n+size])
		s.conn.out.leaveLine(s)
		s.credit -= size
		n += size
	}
	return n, nil
}

func passed(deadline time.Time) bool { return !deadline.IsZero() && !time.Now().Before(deadline) }

// wait releases the lock until the stream may have changed, or until the deadline unless that is zero.
func (s *Stream) wait(deadline time.Time) {
	if !deadline.IsZero() {
		defer time.AfterFunc(time.Until(deadline), s.wake).Stop()
	}
	s.changed.Wait()
}

func (s *Stream) wake() {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	s.changed.Broadcast()
}

func (s *Stream) setDeadlines(t time.Time, deadlines ...*time.Time) error {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	for _, deadline := range deadlines {
		*deadline = t
	}
	s.changed.Broadcast()
	return nil
}

func (s *Stream) SetDeadline(t time.Time) error {
	return s.setDeadlines(t, &s.readDeadline, &s.writeDeadline)
}

func (s *Stream) SetReadDeadline(t time.Time) error  { return s.setDeadlines(t, &s.readDeadline) }
func (s *Stream) SetWriteDeadline(t time.Time) error { return s.setDeadlines(t, &s.writeDeadline) }
func (s *Stream) LocalAddr() net.Addr                { return s.conn.nc.LocalAddr() }
func (s *Stream) RemoteAddr() net.Addr               { return s.conn.nc.RemoteAddr() }

// NetConn returns nil, because what the shared socket tells does not hold for a stream.
func (s *Stream) NetConn() net.Conn { return nil }
