// Package socket is a client's connection with its buffers. It reads with or without blocking, writes what the kernel
// accepts at once and queues the rest, applies backpressure to a client that does not read, and closes without
// destroying replies in transit. It parses commands only to decide on backpressure.
//
// A Socket belongs to the current owner of the connection, except where noted.
package socket

import (
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/netio/sockio"
	"github.com/redoubtdb/redoubt/resp/internal/clients/output"
	"github.com/redoubtdb/redoubt/resp/internal/clients/streams"
	"github.com/redoubtdb/redoubt/resp/netpoll"
	"github.com/redoubtdb/redoubt/resp/stats"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Socket is one connection. It must not be copied after Init.
type Socket struct {
	// Any goroutine may use Conn, Raw, Stream and Out. Raw is the descriptor under Conn, or nil. Stream is Conn if that
	// is part of a shared connection, or nil.
	Conn   net.Conn
	Raw    syscall.RawConn
	Stream *streams.Client
	Out    output.Buffer
	Reader *wire.Reader
	// BytesIn and BytesOut count the traffic. Any goroutine may read them.
	BytesIn, BytesOut atomic.Int64
	// CaughtUpAt is BytesIn as of the last time that the node caught up with the leader for this client.
	CaughtUpAt int64
	// Refused is set if a request got an error before its end, and SkipRefused is to wait for that end.
	Refused bool
	// SendFailed is set once output has been lost. A client would take any later reply for that of another command.
	SendFailed bool
	// Challenge is that of peercmd.Env.
	Challenge string

	stats *stats.Counters
	table *command.Table
	// stream is Conn if that can be used without waiting, and nil for a connection in memory.
	stream sockio.Stream

	// source is where blocking reads go. polled is set in an event loop, and makes reads non-blocking.
	source net.Conn
	polled bool
	// drained is set once a polled socket is empty, which a short read normally proves. toEnd is set after a hang-up,
	// when reading must go on until EOF.
	drained, toEnd bool
	// inputEnded is set once a polled read has met EOF.
	inputEnded bool
	// ahead holds input that was read while the client was backpressured.
	ahead  []byte
	limits wire.Limits // of Reader

	stall stall
	// halfClosed is set once the sending side has been shut down.
	halfClosed bool
	// firstKeepAlive keeps StartKeepAlive from replacing probes that are already set.
	firstKeepAlive sync.Once
	// probing is set once Presence has made keep-alive probes frequent.
	probing atomic.Bool
}

// Init takes over nc. It counts traffic in counters, and queued output in queuedBytes, which all clients share.
func (s *Socket) Init(nc net.Conn, table *command.Table, counters *stats.Counters, queuedBytes *atomic.Int64) {
	nc = sockio.Wrap(nc)
	s.Conn, s.source, s.Raw, s.table, s.stats = nc, nc, netpoll.SocketOf(nc), table, counters
	s.stream, _ = nc.(sockio.Stream)
	s.Stream, _ = nc.(*streams.Client)
	s.Reader = wire.NewReader(s, nil)
	s.Out.Init(queuedBytes)
}

// StartKeepAlive is KeepAlive, unless either has been called before. Any goroutine may call them.
func (s *Socket) StartKeepAlive(every time.Duration) {
	s.firstKeepAlive.Do(func() { s.setProbes(every) })
}

// KeepAlive applies tcp-keepalive. Go's listeners enable probes by default, so 0 has to disable them.
func (s *Socket) KeepAlive(every time.Duration) {
	s.firstKeepAlive.Do(func() {})
	s.setProbes(every)
}

func (s *Socket) setProbes(every time.Duration) {
	if s.stream == nil {
		return
	}
	if t, ok := s.stream.NetConn().(*net.TCPConn); ok {
		probes := net.KeepAliveConfig{Enable: every > 0, Idle: every, Interval: max(every/3, time.Second), Count: 3}
		_ = t.SetKeepAliveConfig(probes)
	}
}

// Closing a socket that has unread input resets the connection. A reset can destroy replies that are still in transit,
// which would turn the known outcome of a write into an unknown one. So the server shuts down its sending side first,
// and then lingers: it discards input until the client closes too, or until one of these limits is reached.
const (
	LingerTimeout  = 500 * time.Millisecond
	lingerBytesMax = 1 << 20
)

// CloseWrite shuts down the sending side, unless replies are still queued. A stream is left to Close, which destroys no
// reply, and so it does not linger. Nor does a socket that has been read to its end, which is closed at once.
func (s *Socket) CloseWrite() {
	if s.Stream != nil || s.halfClosed || s.Out.Active.Load() {
		return
	}
	// With TLS, the end may be a closing alert that has more bytes behind it.
	if _, secure := s.Conn.(sockio.Peeker); s.inputEnded && !secure {
		_ = s.Conn.Close()
		return
	}
	if half, ok := s.Conn.(interface{ CloseWrite() error }); ok {
		s.halfClosed = half.CloseWrite() == nil
	}
}

// Linger waits for the queued replies to be sent, shuts down the sending side, and lingers.
func (s *Socket) Linger() {
	s.Out.Wait()
	s.CloseWrite()
	if s.halfClosed {
		_ = s.Conn.SetReadDeadline(time.Now().Add(LingerTimeout))
		_, _ = io.CopyN(io.Discard, s.Conn, lingerBytesMax)
	}
}

// refusedTimeMax is how long a client may take to send the rest of a refused request. It is enough for a gigabyte on
// a LAN. A client that only ever sends learns of the error by the close, for which Redis's tests allow 30 seconds.
const refusedTimeMax = 20 * time.Second

// SkipRefused discards input for as long as it keeps coming, if Refused is set. Most libraries read no reply before
// they have sent their whole request, and would report a reset in place of the refusal.
func (s *Socket) SkipRefused(ctx context.Context) {
	if !s.Refused || s.Stream != nil {
		return
	}
	*s.Reader = wire.Reader{} // Its buffer may be large, and no longer counts towards the memory of clients.
	for end := time.Now().Add(refusedTimeMax); ctx.Err() == nil && time.Now().Before(end); {
		_ = s.Conn.SetReadDeadline(time.Now().Add(2 * LingerTimeout))
		if n, _ := io.Copy(io.Discard, s.Conn); n == 0 {
			return
		}
	}
}

// Discard is one step of lingering after CloseWrite, without blocking. It reports whether another step is needed.
func (s *Socket) Discard() bool { return s.halfClosed && netpoll.Discard(s.Raw, lingerBytesMax) }
