package mux

import (
	"errors"
	"io"
	"sync"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/internal/base/netio/sockio"
)

const (
	// polledReadBytes is the size of the buffers that polled connections share. Any other keeps a smaller one.
	polledReadBytes = 256 << 10
	ownReadBytes    = 16 << 10
	// A turn is enough to empty a socket's buffer, and keeps a peer that never pauses from holding up the caller.
	readsPerTurn = 128
	turnBytesMax = 8 << 20
)

var readBuffers = sync.Pool{New: func() any { return new([polledReadBytes]byte) }}

var errNotReading = errors.New("the peer keeps sending, but does not read")

// input is the receiving half of a Conn.
type input struct {
	left   chan struct{} // signals that Receive has left input in the socket
	ending atomic.Bool
	heard  atomic.Bool // is set by any input, and cleared by heartbeat

	// mu is held from reading a polled socket until the callbacks have returned. It is taken before Conn.mu.
	mu     sync.Mutex
	parser parser
	// These are the streams whose callbacks are due.
	opened, changed []*Stream
}

// Receive handles the frames that have arrived at a polled connection, and runs the callbacks of their streams. It
// waits for no input. A callback must not call it.
func (c *Conn) Receive() {
	if !c.cfg.Polled {
		return
	}
	c.in.mu.Lock()
	defer c.in.mu.Unlock()
	buffer := readBuffers.Get().(*[polledReadBytes]byte)
	defer readBuffers.Put(buffer)
	for reads, bytes := 0, 0; reads < readsPerTurn && bytes < turnBytesMax; reads++ {
		n, drained, err := c.socket.ReadNow(buffer[:])
		bytes += n
		if err == nil {
			err = c.dispatch(buffer[:n])
		}
		if err != nil && err != sockio.ErrWouldBlock {
			c.end(err)
			return
		}
		if drained && (n == 0 || !c.in.ending.Load()) {
			return
		}
	}
	signal(c.in.left)
}

// OnReadable is Receive for the event of a poller, which tells only once that the peer has closed the socket.
func (c *Conn) OnReadable(peerClosed bool) {
	if peerClosed {
		c.in.ending.Store(true)
	}
	c.Receive()
}

// AwaitReceive returns when the frames that Receive has taken from the socket so far have been handled.
func (c *Conn) AwaitReceive() {
	c.in.mu.Lock()
	defer c.in.mu.Unlock()
}

// receiveLeftovers reads the input of which no poller will tell.
func (c *Conn) receiveLeftovers() {
	c.Receive() // Earlier events were missed. The second call finds an end that lies behind their input.
	for {
		c.Receive()
		select {
		case <-c.in.left:
		case <-c.done:
			return
		}
	}
}

func (c *Conn) receiveLoop() {
	buffer := make([]byte, ownReadBytes)
	for {
		n, err := c.nc.Read(buffer)
		if err = errors.Join(c.dispatch(buffer[:n]), err); err != nil {
			c.end(err)
			return
		}
	}
}

// dispatch handles a piece of the input.
func (c *Conn) dispatch(b []byte) error {
	err := c.applyAll(b)
	for _, s := range c.in.opened {
		c.cfg.Accept(s)
	}
	for _, s := range c.in.changed {
		s.notify()
	}
	clear(c.in.opened)
	clear(c.in.changed)
	c.in.opened = c.in.opened[:0]
	c.in.changed = c.in.changed[:0]
	return err
}

func (c *Conn) applyAll(b []byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	queued := c.out.queued.Len()
	switch {
	case c.err != nil:
		return c.err
	case queued > backlogBytesMax:
		return errNotReading
	}
	c.in.heard.Store(true)
	err := c.in.parser.parse(b, c.apply)
	if c.out.queued.Len() > queued || c.finished() {
		c.flush()
	}
	return err
}

func (c *Conn) apply(h header, payload []byte) error {
	switch s := c.streams[h.stream]; {
	case h.kind == kindOpen:
		return c.applyOpen(h)
	case h.stream > c.lastID:
		return h.refuse("the stream was never opened")
	case h.kind == kindRetire:
		c.retired = true
	case h.kind == kindPing && (s != nil || h.stream == wholeConn):
		c.queue(header{kind: kindPong, stream: h.stream}, nil)
	case s != nil: // Otherwise the frame has crossed this side's close.
		return s.apply(h, payload)
	}
	return nil
}

func (c *Conn) applyOpen(h header) error {
	if c.cfg.Accept == nil || h.stream != c.lastID+1 {
		return h.refuse("only the client opens streams, in the order of their ids")
	}
	c.lastID = h.stream
	if c.retired {
		c.queue(header{kind: kindClose, stream: h.stream}, nil)
	} else {
		c.in.opened = append(c.in.opened, c.newStream(windowBytesMin, windowBytesMax))
	}
	return nil
}

func (s *Stream) apply(h header, payload []byte) error {
	switch h.kind {
	case kindData:
		if s.readErr != nil || s.unread.Len()+s.window.consumed+len(payload) > s.window.size {
			return h.refuse("the stream has no credit")
		}
		s.window.bulk = s.window.bulk || h.size >= bulkBytesMin
		s.unread.Append(payload)
		s.conn.cfg.Memory.Add(int64(len(payload)))
	case kindCredit:
		if s.credit+h.size > windowBytesMax {
			return h.refuse("the window is too large")
		}
		s.credit += h.size
		s.changed.Broadcast()
		return nil
	case kindPong:
		s.pings--
	case kindHalfClose:
		s.readErr = io.EOF
	case kindClose:
		s.readErr = io.EOF
		s.peerGone = true
	}
	if !s.notifying {
		s.notifying = true
		s.conn.in.changed = append(s.conn.in.changed, s)
	}
	return nil
}
