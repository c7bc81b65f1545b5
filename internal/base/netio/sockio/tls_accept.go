package sockio

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/process/turns"
)

// NewTLSListener is tls.NewListener with UnderTLS for each connection. Its handshakes take turns to compute, so that a
// crowd leaves time for everything else (docs/adr/0076). The wait for a turn does not count against their deadlines.
func NewTLSListener(l net.Listener, config *tls.Config) net.Listener {
	return &tlsListener{l, config, turns.NewQueue(turns.HalfOfTheCores())}
}

type tlsListener struct {
	net.Listener
	config *tls.Config
	queue  *turns.Queue
}

func (l *tlsListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c = UnderTLS(c)
	secure := tls.Server(c, l.config)
	if r, ok := c.(*recordConn); ok {
		h := &pacedHandshake{queue: l.queue, secure: secure, records: r}
		h.ctx, h.cancel = context.WithCancel(context.Background())
		r.handshake.Store(h)
	}
	return secure, nil
}

// clientHandshakeTimeout is how long a client may take for its part of a handshake.
const clientHandshakeTimeout = 10 * time.Second

// HandshakeWithClient is Handshake with a limit for the time that the client takes. It clears the deadlines.
func HandshakeWithClient(ctx context.Context, c net.Conn) (tls.ConnectionState, error) {
	secure := c
	if s, ok := c.(*tlsStream); ok {
		secure = s.secure
	}
	_ = secure.SetDeadline(time.Now().Add(clientHandshakeTimeout))
	state, err := Handshake(ctx, c)
	_ = c.SetDeadline(time.Time{})
	return state, err
}

// pacedHandshake holds a turn from the arrival of a whole record until the next read. It holds none while it waits for
// its client, however slow that is.
type pacedHandshake struct {
	queue   *turns.Queue
	secure  *tls.Conn
	records *recordConn
	ctx     context.Context // ends with the handshake or the connection
	cancel  context.CancelFunc
	begun   bool // belongs to the reader

	mu              sync.Mutex
	endTurn         func() // may be nil
	readBy, writeBy time.Time
}

// awaitTurn fails if the client has given up before any work was done for it.
func (h *pacedHandshake) awaitTurn() error {
	since := time.Now()
	if h.begun {
		h.hold(h.queue.Resume(h.ctx), time.Since(since))
		return nil
	}
	end := h.queue.Begin(h.ctx, h.records.socket.open)
	if end == nil {
		return io.EOF
	}
	h.begun = true
	h.hold(end, time.Since(since))
	go func() { // net/http makes its handshakes itself, and does not tell of their end.
		_ = h.secure.Handshake() // This only waits for the one that is running.
		h.finish()
	}()
	return nil
}

// hold keeps a turn, and puts off the deadlines by the wait for it.
func (h *pacedHandshake) hold(endTurn func(), waited time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.endTurn = endTurn
	if h.ctx.Err() != nil {
		h.yieldLocked()
		return
	}
	if !h.readBy.IsZero() {
		h.readBy = h.readBy.Add(waited)
		_ = h.records.socket.SetReadDeadline(h.readBy)
	}
	if !h.writeBy.IsZero() {
		h.writeBy = h.writeBy.Add(waited)
		_ = h.records.socket.SetWriteDeadline(h.writeBy)
	}
}

func (h *pacedHandshake) noteDeadline(which *time.Time, t time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	*which = t
}

func (h *pacedHandshake) yield() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.yieldLocked()
}

func (h *pacedHandshake) yieldLocked() {
	if h.endTurn != nil {
		h.endTurn()
	}
}

// finish ends the pacing. Any goroutine may call it, and h may be nil.
func (h *pacedHandshake) finish() {
	if h != nil {
		h.cancel()
		h.yield()
		h.records.handshake.Store(nil)
	}
}

// open reports whether input is waiting or may still come.
func (s *plainStream) open() (open bool) {
	_ = s.raw.Control(func(fd uintptr) {
		n, _, err := syscall.Recvfrom(int(fd), make([]byte, 1), syscall.MSG_PEEK)
		open = n > 0 || err == syscall.EAGAIN || err == syscall.EINTR
	})
	return open
}
