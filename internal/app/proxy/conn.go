package proxy

import (
	"cmp"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/app/proxy/route"
	"github.com/redoubtdb/redoubt/internal/base/process/bufpool"
)

// conn gives one route.Router its sockets and its clock, and is its route.Ports.
type conn struct {
	proxy  *Proxy
	loop   *eventLoop
	addr   string // is that of relay.Client
	memory atomic.Int64

	// mu guards what follows, and the sockets. Nothing blocks while it is held.
	mu         sync.Mutex
	router     *route.Router
	client     *socket
	transports []*transport
	timer      *time.Timer
	deadline   time.Time // is what timer is set to
	removed    bool
	// waiting has the input that the Router has no room for yet. Once truncated is set, all further input is dropped.
	waiting            bufpool.Chain
	truncated, evicted bool
	// lastInput is when the application last sent something. timedOut is set if it has hung up long after that.
	lastInput    time.Time
	timedOut     bool
	trickle      trickle
	probed       bool // see probeClient
	checksUnread bool // see watchUnread
	// popEnded, unless it is nil, is told once that no element is on its way to the client. It has room for that.
	popEnded chan<- struct{}
}

func (c *conn) begin(cluster *route.Cluster, nc net.Conn, client relay.Client) {
	c.addr = client.Addr
	c.client = newSocket(c, nil, nc)
	c.router = route.New(cluster, c, client)
	c.router.TrackOutput()
}

// handle runs an event under the lock, and carries out what follows from it.
func (c *conn) handle(event func(now time.Time)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.readGathered()
	event(time.Now())
	c.afterEvent()
}

// received reports what a socket has read. end is nil unless the connection has ended.
func (c *conn) received(from *socket, b []byte, end error) {
	now := time.Now()
	if len(b) > 0 && from == c.client {
		c.takeInput(now, b)
		c.notePiece()
	} else if len(b) > 0 {
		from.transport.nodeConn.noteAnswer()
		from.transport.upstream.FromNode(now, b)
	}
	if end != nil && !from.ended {
		from.ended = true
		from.peerClosed = true
		from.broken = from.broken || isBroken(end)
		if from == c.client {
			c.hangUp(now)
		} else {
			n := from.transport.nodeConn
			cause := cmp.Or(from.reset, end)
			c.proxy.wg.Go(func() { n.explainEnd(cause) })
		}
	}
	c.afterEvent()
}

func (c *conn) flush() {
	c.probeClient()
	c.client.flush()
	c.followPops()
	for _, t := range c.transports {
		t.flush()
	}
}

func (c *conn) afterEvent() {
	c.flush()
	if c.hasGivenUp() {
		c.router.Abort()
		c.flush()
	}
	for c.waiting.Len() > 0 && c.backlog() < commandBacklogBytes {
		c.passInput(time.Now())
		c.flush()
	}
	c.transports = slices.DeleteFunc(c.transports, (*transport).ended)
	c.resumeIfDue(c.client)
	for _, t := range c.transports {
		if s := t.socket(); s != nil {
			c.resumeIfDue(s)
		}
	}
	if c.popEnded != nil && !c.router.Pops() {
		c.popEnded <- struct{}{}
		c.popEnded = nil
	}
	c.watchUnread(false)
	c.setTimer(c.router.Deadline())
	c.account()
	if c.client.closed && len(c.transports) == 0 && !c.removed {
		c.removed = true
		c.proxy.remove(c)
	}
}

func (c *conn) resumeIfDue(s *socket) {
	if s.paused && !c.throttles(s) {
		s.resume()
	}
}

func (c *conn) tick(now time.Time) { c.router.Tick(now) }

func (c *conn) setTimer(deadline time.Time) {
	if deadline.Equal(c.deadline) {
		return
	}
	c.deadline = deadline
	if c.timer != nil {
		c.timer.Stop()
	}
	if !deadline.IsZero() {
		c.timer = time.AfterFunc(time.Until(deadline), func() { c.handle(c.tick) })
	}
}

// abort closes the connection without sending what is left.
func (c *conn) abort() { c.handle(func(time.Time) { c.drop() }) }

func (c *conn) drop() {
	c.router.Abort()
	for _, t := range c.transports {
		t.Disconnect()
	}
	c.client.close()
}

func (c *conn) ToClient(b []byte) { c.client.write(b) }
func (c *conn) Wake()             { c.proxy.wg.Go(func() { c.handle(c.tick) }) }

func (c *conn) Close() {
	c.waiting.Reset()
	c.client.closeWhenSent()
}

func (c *conn) NewTransport(at route.Shard, upstream *route.Upstream) route.Transport {
	t := &transport{conn: c, shard: at.(*shard), upstream: upstream}
	c.transports = append(c.transports, t)
	return t
}

func (c *conn) EndSubscriber() {
	c.proxy.wg.Go(func() {
		c.proxy.holdPops()
		c.handle(c.router.Leave)
	})
}
