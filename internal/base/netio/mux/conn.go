// Package mux carries many streams over one connection (docs/adr/0075). The client opens them and the server accepts
// them. A stream can be used like a socket, by a goroutine that waits or by an event loop that does not.
//
// A stream sends only as much as its receiver has given credit for. So the connection can always be read, and a stream
// that nobody reads stops no other. All methods are safe for concurrent use.
package mux

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/sockio"
)

var (
	// ErrLost is the error of a stream whose connection has ended. One that the peer has closed reads io.EOF instead.
	ErrLost = errors.New("the shared connection was lost")
	// ErrRetired is returned by Open if the connection takes no more streams.
	ErrRetired = errors.New("the shared connection takes no more streams")
)

// lingerTime is how long a retired connection without streams waits for the peer to close it.
const lingerTime = 500 * time.Millisecond

// Config configures one end of a connection.
type Config struct {
	// Accept gets each new stream at the server, and must not block. It is nil at the client.
	Accept func(*Stream)
	// Polled says that the owner calls Receive whenever input arrives. That needs a sockio.Stream.
	Polled bool
	// Memory, unless it is nil, counts the bytes that wait to be read or sent.
	Memory *atomic.Int64
	// SilenceMax, unless it is 0, ends a connection on which nothing has arrived for so long.
	SilenceMax time.Duration
	// PeerRuns, unless it is nil, reports whether the peer has shown otherwise that it runs, within the last
	// PingPeriod. While it has not, silence only retires the connection.
	PeerRuns func() bool
}

// Conn is one end of a shared connection.
type Conn struct {
	cfg    Config
	nc     net.Conn
	socket sockio.Stream // is nc, or nil if that cannot be used without waiting
	done   chan struct{}
	in     input

	// mu guards what follows, and the Streams. It is held during no system call and no callback.
	mu      sync.Mutex
	out     output
	streams map[uint32]*Stream
	lastID  uint32
	retired bool
	linger  *time.Timer // is set once the connection is retired and has no streams
	err     error
}

// New takes over a connection. The caller must call Run.
func New(nc net.Conn, cfg Config) *Conn {
	cfg.Memory = cmp.Or(cfg.Memory, new(atomic.Int64))
	c := &Conn{cfg: cfg, nc: nc, done: make(chan struct{}), streams: make(map[uint32]*Stream)}
	c.socket, _ = nc.(sockio.Stream)
	c.in.left = make(chan struct{}, 1)
	c.out.left = make(chan struct{}, 1)
	return c
}

// Run does the reading and writing that has to wait. It returns when the connection has ended, with the reason.
func (c *Conn) Run() error {
	var wg sync.WaitGroup
	wg.Go(c.sendLoop)
	if c.cfg.SilenceMax > 0 {
		wg.Go(c.heartbeat)
	}
	if c.cfg.Polled {
		c.receiveLeftovers()
	} else {
		c.receiveLoop()
	}
	wg.Wait()
	return c.err
}

// NetConn returns the connection that New has taken over.
func (c *Conn) NetConn() net.Conn { return c.nc }

// Open begins a stream without waiting. The server learns of it with its first write at the latest.
func (c *Conn) Open() (*Stream, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.retired {
		return nil, ErrRetired
	}
	c.lastID++
	c.retired = c.lastID == math.MaxUint32
	c.queue(header{kind: kindOpen, stream: c.lastID}, nil)
	return c.newStream(windowBytesMax, windowBytesMin), nil
}

// Retire lets no more streams begin. The connection ends with its last one.
func (c *Conn) Retire() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.retired {
		c.retired = true
		c.queue(header{kind: kindRetire}, nil)
		c.flush()
	}
}

// Retired reports whether either side has retired the connection, or it has ended.
func (c *Conn) Retired() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.retired
}

// Close ends the connection at once. It runs the callbacks of the streams.
func (c *Conn) Close() { c.end(net.ErrClosed) }

func (c *Conn) end(cause error) {
	c.mu.Lock()
	if c.err != nil {
		c.mu.Unlock()
		return
	}
	c.err = cause
	c.retired = true
	c.dropOutput()
	if c.linger != nil {
		c.linger.Stop()
	}
	lost := fmt.Errorf("%w: %v", ErrLost, cause) // The cause is not wrapped, because it may be io.EOF.
	streams := slices.Collect(maps.Values(c.streams))
	for _, s := range streams {
		s.readErr = cmp.Or(s.readErr, lost)
		s.writeErr = lost
		s.peerGone = true
	}
	c.mu.Unlock()
	for _, s := range streams {
		s.notify()
	}
	_ = c.nc.Close()
	close(c.done)
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
