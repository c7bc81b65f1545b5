package proxy

import (
	"context"
	"errors"
	"io"
	"net"
	"runtime"
	"sync"
	"syscall"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/mux"
	"github.com/redoubtdb/redoubt/internal/base/netio/sockio"
	"github.com/redoubtdb/redoubt/internal/base/process/bufpool"
	"github.com/redoubtdb/redoubt/resp/netpoll"
)

const (
	// polledReadBytes is the size of the buffers that event loops share. A socket with a goroutine keeps a smaller one.
	polledReadBytes = 64 << 10
	ownReadBytes    = 4 << 10
	// readsPerTurn keeps one busy socket from holding up its event loop.
	readsPerTurn = 16
	// directBytesMin is the size of a reply that takes several system calls even if it is copied.
	directBytesMin = 128 << 10
	// stallTime is the time for one write from which its peer counts as not reading.
	stallTime = time.Second
	// flushTimeout bounds the last writes to a socket that is being closed.
	flushTimeout = 30 * time.Second
	// Input is then discarded until it pauses for lingerPause, or for lingerTimeMax. Unread input would reset the
	// connection and destroy replies, such as the refusal of a command that is still being sent.
	lingerPause   = 250 * time.Millisecond
	lingerTimeMax = 10 * time.Second
)

var readBuffers = sync.Pool{New: func() any { return new([polledReadBytes]byte) }}

// socket is one of the connections of a conn, whose lock guards it.
//
// A socket is read by an event loop, and written by whoever has something to send, so an idle one has no goroutine. A
// connection that cannot be polled has a goroutine that reads. Writes that may block get one as needed.
type socket struct {
	conn      *conn
	transport *transport // is nil for the application's socket
	nc        net.Conn
	polled    sockio.Stream // is nc, or nil unless an event loop reads
	stream    *mux.Stream   // is nc, or nil unless that is part of a shared connection
	id        int64

	out     bufpool.Chain
	sending int   // is the size of what a goroutine is writing
	dropped int   // counts the bytes of output that surely were never sent
	stalled bool  // That write has taken stallTime.
	broken  bool  // The peer reads no more.
	watched bool  // checkDelivery is due.
	reset   error // is what a write has learned of a broken connection, or nil

	paused     bool // Input is left unread until resume.
	behind     bool // The kernel may hold input that has waited for that.
	resumed    sync.Cond
	peerClosed bool
	ended      bool // No more input is reported.
	closing    bool // The socket is closed once its output is sent.
	closed     bool
}

// newSocket begins to read a connection.
func newSocket(c *conn, t *transport, nc net.Conn) *socket {
	s := &socket{conn: c, transport: t, nc: nc}
	s.resumed.L = &c.mu
	if stream, ok := nc.(*mux.Stream); ok {
		s.stream = stream
		s.polled = stream
		stream.SetBatch(&c.loop.batch)
		if stream.OnReadable(s.onReadable) {
			c.proxy.wg.Go(func() { s.onReadable(false) })
		}
		return s
	}
	s.id = c.loop.add(nc, s.onEvent)
	if s.id != 0 {
		s.polled = nc.(sockio.Stream)
		// No event tells of input that TLS has read together with its handshake.
		c.proxy.wg.Go(func() { s.onReadable(false) })
	} else {
		c.proxy.wg.Go(s.readAlone)
	}
	return s
}

// onEvent is called when input or its end has just arrived.
func (s *socket) onEvent(peerClosed bool) {
	s.conn.mu.Lock()
	if s.behind && !peerClosed && s == s.conn.client {
		s.conn.lastInput = time.Now()
	}
	s.read(peerClosed)
	s.conn.mu.Unlock()
	s.conn.proxy.evict()
}

// onReadable is called when there may be input.
func (s *socket) onReadable(peerClosed bool) {
	s.conn.mu.Lock()
	s.read(peerClosed)
	s.conn.mu.Unlock()
	s.conn.proxy.evict()
}

// read goes on until the socket is drained, because no further event comes before that.
func (s *socket) read(peerClosed bool) {
	if s.transport != nil {
		s.conn.readGathered()
		s.conn.lookForHangUp()
	}
	s.peerClosed = s.peerClosed || peerClosed
	for range readsPerTurn {
		// What a closed peer has left is bounded, and its hang-up must be seen at once.
		s.paused = !s.ended && !s.peerClosed && s.conn.throttles(s)
		if p, ok := s.nc.(sockio.Peeker); ok && s.paused && p.Peek().Ended {
			s.peerClosed = true
			s.paused = false
		}
		s.behind = s.behind || s.paused
		if s.paused && s.stream != nil {
			s.conn.account() // Its input stays in this process.
		}
		if s.ended || s.paused {
			return
		}
		if n, drained := s.readPiece(); drained && (n == 0 || !s.peerClosed) {
			s.behind = false
			return
		}
	}
	s.paused = !s.ended
	s.resume()
}

// readPiece reads once without waiting, and reports the input or its end.
func (s *socket) readPiece() (n int, drained bool) {
	var input []byte
	var err error
	if s.stream != nil {
		var piece bufpool.Queue
		piece, drained, err = s.stream.TakeNow()
		defer piece.Reset()
		input = piece.Bytes()
	} else {
		buffer := readBuffers.Get().(*[polledReadBytes]byte)
		defer readBuffers.Put(buffer)
		n, drained, err = s.polled.ReadNow(buffer[:])
		input = buffer[:n]
	}
	if err != sockio.ErrWouldBlock {
		s.conn.received(s, input, err)
	}
	return len(input), drained
}

// readAlone is the goroutine of a socket that no event loop reads.
func (s *socket) readAlone() {
	buffer := make([]byte, ownReadBytes)
	for ended := false; !ended; {
		n, err := s.nc.Read(buffer)
		s.conn.mu.Lock()
		s.conn.readGathered()
		if !s.ended {
			s.conn.received(s, buffer[:n], err)
		}
		s.paused = !s.ended && s.conn.throttles(s)
		for s.paused {
			s.resumed.Wait()
		}
		ended = s.ended
		s.conn.mu.Unlock()
	}
}

func (s *socket) resume() {
	if !s.paused {
		return
	}
	s.paused = false
	if s.polled == nil {
		s.resumed.Signal()
	} else if !s.ended {
		s.conn.proxy.wg.Go(func() {
			// A busy socket starts each turn on a new goroutine, while the goroutine of its last turn waits for an
			// eviction. The new goroutine must wait too, or the socket would go on filling the memory meanwhile.
			s.conn.proxy.evict()
			s.onReadable(false)
		})
	}
}

// unsent returns the size of the output that the kernel has not taken. s may be nil.
func (s *socket) unsent() int {
	if s == nil {
		return 0
	}
	return s.out.Len() + s.sending
}

// memory returns the size of the buffers, with the input of a paused stream, which the kernel would hold for a socket.
// s may be nil.
func (s *socket) memory() int {
	if s == nil {
		return 0
	}
	size := s.out.Cap() + s.sending
	if s.stream != nil && s.behind {
		size += s.stream.Memory()
	}
	return size
}

// retireShared keeps new streams off the connection that carries this one, if any does. s may be nil.
func (s *socket) retireShared() {
	if s != nil && s.stream != nil {
		s.stream.Conn().Retire()
	}
}

// write adds to the output, which flush sends. Of a large reply it copies only what the kernel does not take at once.
// The last byte is always left to flush, which alone knows whether the connection ends with that reply.
func (s *socket) write(b []byte) {
	// A client that has closed its sending side may have to be probed first.
	ending := s.peerClosed || s.closing || s.closed || s.dropped > 0
	if len(b) < directBytesMin || s.polled == nil || s.sending > 0 || ending {
		s.out.Append(b)
		return
	}
	var n int
	var err error
	s.writeNow()
	if s.out.Len() == 0 && !s.broken {
		n, err = s.writePiece(b[:len(b)-1])
	}
	s.out.Append(b[n:])
	if err != nil {
		s.noteWriteError(err)
	}
}

// flush sends the output without blocking. Output that fails is dropped: the reader sees the end of the connection,
// after the input that is left.
func (s *socket) flush() {
	if s.sending > 0 || s.closed {
		return
	}
	if s.dropped > 0 { // Later output would be taken for the replies that are missing.
		s.dropOutput()
	}
	lingers := s.closing && s == s.conn.client && !s.peerClosed
	if s.polled != nil && s.out.Len() > 0 {
		if lingers {
			s.cork()
		}
		s.writeNow()
		s.watchDelivery()
	}
	if s.out.Len() > 0 {
		s.sendLater()
	} else if lingers {
		s.release()
		s.conn.proxy.wg.Go(s.linger)
	} else if s.closing {
		s.close()
	}
}

// writeNow sends as much of the output as the kernel takes.
func (s *socket) writeNow() {
	for s.out.Len() > 0 {
		piece := s.out.First()
		n, err := s.writePiece(piece)
		s.out.Discard(n)
		if err != nil {
			s.noteWriteError(err)
		}
		if n < len(piece) {
			return
		}
	}
}

// writePiece writes without waiting, and returns how many bytes may have left.
func (s *socket) writePiece(piece []byte) (int, error) {
	n, err := s.polled.WriteNow(piece)
	if err != nil {
		n = s.mayHaveSent(n, len(piece))
	}
	return n, err
}

// mayHaveSent returns how many bytes of a piece may have reached the peer, if their write has failed after n. TLS may
// have sent whole records beyond those.
func (s *socket) mayHaveSent(n, size int) int {
	if _, secure := s.nc.(sockio.Peeker); secure {
		return size
	}
	return max(n, 0)
}

func (s *socket) dropOutput() {
	s.dropped += s.out.Len()
	s.out.Reset()
}

// noteWriteError keeps the news of a reset. The kernel tells it only once, and the next read finds an orderly end.
func (s *socket) noteWriteError(err error) {
	s.broken = true
	s.dropOutput()
	if s.stream == nil && isBroken(err) {
		s.reset = err
	}
}

func isBroken(err error) bool {
	return errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.ETIMEDOUT) || errors.Is(err, mux.ErrLost)
}

// cork makes the last reply arrive together with the end of the connection. A pool then sees that end before it sends
// another command.
func (s *socket) cork() {
	const tcpCork = 3 // Package syscall has it only on Linux.
	if raw := netpoll.SocketOf(s.nc); raw != nil && runtime.GOOS == "linux" {
		_ = raw.Control(func(fd uintptr) { _ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpCork, 1) })
	}
}

// sendLater gives the next piece of the output to a goroutine.
func (s *socket) sendLater() {
	piece := s.out.TakeFirst()
	s.sending = piece.Len()
	s.conn.proxy.wg.Go(func() {
		sent := false // The conn's lock guards it.
		stall := time.AfterFunc(stallTime, func() { s.conn.handle(func(time.Time) { s.stalled = s.stalled || !sent }) })
		n, err := s.nc.Write(piece.Bytes())
		stall.Stop()
		piece.Reset()
		s.conn.handle(func(time.Time) {
			if err != nil {
				s.dropped += s.sending - s.mayHaveSent(n, s.sending)
				s.noteWriteError(err)
			}
			sent = true
			s.sending = 0
			s.stalled = false
		})
	})
}

// closeWhenSent stops reading, and lets flush close the socket.
func (s *socket) closeWhenSent() {
	s.closing = true
	s.stopReading()
	_ = s.nc.SetWriteDeadline(time.Now().Add(flushTimeout))
}

func (s *socket) stopReading() {
	s.ended = true
	s.resume()
}

// close drops the output that is left.
func (s *socket) close() {
	if s.closed {
		return
	}
	s.release()
	if s.polled != nil {
		_ = s.nc.Close()
	} else {
		s.conn.proxy.wg.Go(func() { _ = s.nc.Close() }) // With TLS, even closing may block.
	}
}

func (s *socket) release() {
	s.closed = true
	s.stopReading()
	s.dropOutput()
	s.conn.loop.remove(s.id)
}

func (s *socket) linger() {
	defer s.nc.Close()
	half, ok := s.nc.(interface{ CloseWrite() error })
	if !ok {
		return
	}
	ctx, cancel := context.WithTimeout(s.conn.proxy.running, lingerTimeMax)
	defer cancel()
	_ = s.nc.SetDeadline(time.Now().Add(lingerPause))
	_ = half.CloseWrite()
	for {
		n, err := io.Copy(io.Discard, s.nc)
		if n == 0 || err == nil || ctx.Err() != nil {
			return
		}
		_ = s.nc.SetDeadline(time.Now().Add(lingerPause))
	}
}
