package proxy

import (
	"cmp"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/internal/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/proxy/route"
)

const (
	// commandBacklogBytes is how much of an application's input may wait before no more is read.
	commandBacklogBytes = 1 << 20
	// replyBacklogBytes is how many replies may wait for an application before its node is no longer read.
	replyBacklogBytes = 8 << 20
	// pipelineBytesMax replaces commandBacklogBytes then, because the application may read only when it has sent all.
	pipelineBytesMax = 64 << 20
	// memoryStepBytes is the precision with which buffers are counted. Small ones do not touch the shared counter.
	memoryStepBytes = 4 << 10
)

// conn gives one route.Router its sockets and its clock, and is its route.Ports.
type conn struct {
	proxy  *Proxy
	loop   *eventLoop
	memory atomic.Int64

	// mu guards what follows, and the sockets. Nothing blocks while it is held.
	mu         sync.Mutex
	router     *route.Router
	client     *socket
	transports []*transport
	timer      *time.Timer
	deadline   time.Time // is what timer is set to
	removed    bool
	// popEnded, unless it is nil, is told once that no element is on its way to the client. It has room for that.
	popEnded chan<- struct{}
}

func (c *conn) begin(cluster *route.Cluster, nc net.Conn, client relay.Client) {
	c.client = newSocket(c, nil, nc)
	c.router = route.New(cluster, c, client)
}

// handle runs an event under the lock, and carries out what follows from it.
func (c *conn) handle(event func(now time.Time)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	event(time.Now())
	c.afterEvent()
}

// received reports what a socket has read. end is nil unless the connection has ended.
func (c *conn) received(from *socket, b []byte, end error) {
	now := time.Now()
	if len(b) > 0 && from == c.client {
		c.router.FromClient(now, b)
	} else if len(b) > 0 {
		from.transport.nodeConn.noteAnswer()
		from.transport.upstream.FromNode(now, b)
	}
	if end != nil && !from.ended {
		from.ended = true
		from.peerClosed = true
		if from == c.client {
			c.router.ClientHungUp(now)
		} else {
			n := from.transport.nodeConn
			cause := cmp.Or(from.reset, end)
			c.proxy.wg.Go(func() { n.explainEnd(cause) })
		}
	}
	c.afterEvent()
}

func (c *conn) afterEvent() {
	c.client.flush()
	for _, t := range c.transports {
		t.flush()
	}
	c.transports = slices.DeleteFunc(c.transports, (*transport).ended)
	c.resumeIfDue(c.client)
	size := c.router.Memory() + c.client.unsent()
	for _, t := range c.transports {
		if s := t.socket(); s != nil {
			c.resumeIfDue(s)
			size += s.unsent() + s.unread()
		}
	}
	if c.popEnded != nil && !c.router.Pops() {
		c.popEnded <- struct{}{}
		c.popEnded = nil
	}
	c.setTimer(c.router.Deadline())
	c.account(size)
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

// throttles reports whether a socket's input should be left with the kernel for now.
func (c *conn) throttles(s *socket) bool {
	repliesWait := c.client.unsent() >= replyBacklogBytes
	if s != c.client {
		return repliesWait || s.transport.upstream.Ahead()
	}
	backlog := c.router.Backlog()
	for _, t := range c.transports {
		backlog += t.socket().unsent()
	}
	if repliesWait {
		return backlog >= pipelineBytesMax
	}
	return backlog >= commandBacklogBytes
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

func (c *conn) account(size int) {
	counted := int64(size / memoryStepBytes * memoryStepBytes)
	if before := c.memory.Load(); counted != before {
		c.memory.Store(counted)
		c.proxy.account(counted - before)
	}
}

// abort closes the connection without sending what is left.
func (c *conn) abort() {
	c.handle(func(time.Time) {
		c.router.Abort()
		for _, t := range c.transports {
			t.Disconnect()
		}
		c.client.close()
	})
}

// evict closes the connection to free its memory. A client whose command has not left is told why.
func (c *conn) evict() {
	told := false
	c.handle(func(time.Time) { told = c.client.unsent() == 0 && c.router.Reject(errMemory) })
	if !told {
		c.abort()
	}
}

const errMemory = "OOM the command was not executed: it does not fit into the memory of the proxy (--max-memory-mb)"

func (c *conn) ToClient(b []byte) { c.client.out.Append(b) }
func (c *conn) Wake()             { c.proxy.wg.Go(func() { c.handle(c.tick) }) }
func (c *conn) Close()            { c.client.closeWhenSent() }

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
