package proxy

import (
	"cmp"
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/link"
	"github.com/redoubtdb/redoubt/internal/base/mux"
	"github.com/redoubtdb/redoubt/internal/base/tick"
	"github.com/redoubtdb/redoubt/internal/tools/proxy/members"
	"github.com/redoubtdb/redoubt/internal/tools/proxy/pool"
	"github.com/redoubtdb/redoubt/internal/tools/proxy/relay"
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

	// The pause before another node is tried doubles from dialPauseMin to dialPauseMax.
	dialPauseMin = 5 * time.Millisecond
	dialPauseMax = 320 * time.Millisecond
	// turnTimeMax is how long a stream that gets no answer keeps others from being opened.
	turnTimeMax = time.Second
)

// conn gives one relay.Session its sockets and its clock, and is its relay.Ports.
type conn struct {
	proxy  *Proxy
	loop   *eventLoop
	memory atomic.Int64

	// mu guards what follows, and the sockets. Nothing blocks while it is held.
	mu       sync.Mutex
	session  *relay.Session
	client   *socket
	upstream *upstream // is nil while no node is wanted
	timer    *time.Timer
	deadline time.Time // is what timer is set to
	removed  bool
	// popEnded, unless it is nil, is told once that no element is on its way to the client. It has room for that.
	popEnded chan<- struct{}
}

// upstream is one attempt to use a node. Its events count only while it is its conn's.
type upstream struct {
	conn   *conn
	ctx    context.Context
	cancel context.CancelFunc
	node   *members.Node
	// answered, unless it is nil, is closed when the node sends anything.
	answered chan struct{}
	// These are set once the node is connected.
	socket  *socket
	opened  time.Time
	listens bool // is what the node has been told
}

func (c *conn) begin(nc net.Conn, client relay.Client) {
	c.client = newSocket(c, nc)
	c.session = relay.New(c.proxy.shared, c, client)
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
		c.session.FromClient(now, b)
	} else if len(b) > 0 {
		c.upstream.noteAnswer()
		c.session.FromNode(now, b)
	}
	if end != nil && !from.ended {
		from.ended = true
		from.peerClosed = true
		if from == c.client {
			c.session.ClientHungUp(now)
		} else {
			u := c.upstream
			cause := cmp.Or(from.reset, end)
			c.proxy.wg.Go(func() { u.explainEnd(cause) })
		}
	}
	c.afterEvent()
}

func (c *conn) nodeSocket() *socket {
	if c.upstream == nil {
		return nil
	}
	return c.upstream.socket
}

func (c *conn) afterEvent() {
	node := c.nodeSocket()
	allClosed := true
	for _, s := range [...]*socket{c.client, node} {
		if s != nil {
			s.flush()
			allClosed = allClosed && s.closed
		}
	}
	for _, s := range [...]*socket{c.client, node} {
		if s != nil && s.paused && !c.throttles(s) {
			s.resume()
		}
	}
	if c.popEnded != nil && !c.session.Pops() {
		c.popEnded <- struct{}{}
		c.popEnded = nil
	}
	if u := c.upstream; node != nil && u.listens != c.session.Listens() {
		u.listens = !u.listens
		u.node.SetListening(u, u.listens)
	}
	c.setTimer(c.session.Deadline())
	c.account(c.session.Memory() + c.client.unsent() + node.unsent() + node.unread())
	if allClosed && !c.removed {
		c.removed = true
		c.proxy.remove(c)
	}
}

// throttles reports whether a socket's input should be left with the kernel for now.
func (c *conn) throttles(s *socket) bool {
	repliesWait := c.client.unsent() >= replyBacklogBytes
	switch {
	case s != c.client:
		return repliesWait
	case repliesWait:
		return c.session.Backlog()+c.nodeSocket().unsent() >= pipelineBytesMax
	}
	return c.session.Backlog()+c.nodeSocket().unsent() >= commandBacklogBytes
}

func (c *conn) setTimer(deadline time.Time) {
	if deadline.Equal(c.deadline) {
		return
	}
	c.deadline = deadline
	if c.timer != nil {
		c.timer.Stop()
	}
	if !deadline.IsZero() {
		c.timer = time.AfterFunc(time.Until(deadline), func() { c.handle(c.session.Tick) })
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
		c.session.Abort()
		c.Disconnect()
		c.client.close()
	})
}

// evict closes the connection to free its memory. A client whose command has not left is told why.
func (c *conn) evict() {
	told := false
	c.handle(func(time.Time) { told = c.client.unsent() == 0 && c.session.Reject(errMemory) })
	if !told {
		c.abort()
	}
}

const errMemory = "OOM the command was not executed: it does not fit into the memory of the proxy (--max-memory-mb)"

func (c *conn) ToClient(b []byte) { c.client.out.Append(b) }
func (c *conn) ToNode(b []byte)   { c.upstream.socket.out.Append(b) }
func (c *conn) Blame()            { c.upstream.node.Blame() }
func (c *conn) Led() bool         { return c.proxy.nodes.Led() }
func (c *conn) Wake()             { c.proxy.wg.Go(func() { c.handle(c.session.Tick) }) }

func (c *conn) Misplaced(p relay.Place) bool { return c.proxy.nodes.Misplaced(c.upstream.node, p) }

func (c *conn) Admits(hello *link.Hello) bool {
	admitted := c.upstream.node.Admits(hello)
	if !admitted {
		c.upstream.socket.retireShared()
	}
	return admitted
}

func (c *conn) Connect(r relay.Route) {
	u := &upstream{conn: c}
	u.ctx, u.cancel = context.WithCancel(context.Background())
	c.upstream = u
	c.proxy.wg.Go(func() { u.connect(r) })
}

func (c *conn) Disconnect() {
	if u := c.upstream; u != nil {
		u.leave()
		if u.socket != nil {
			u.socket.close()
		}
	}
	c.upstream = nil
}

func (c *conn) Close() {
	c.client.closeWhenSent()
	if node := c.nodeSocket(); node != nil {
		c.upstream.leave()
		node.closeWhenSent()
	} else {
		c.Disconnect()
	}
}

func (u *upstream) leave() {
	u.cancel()
	if u.node != nil {
		u.node.Detach(u)
	}
}

// connect tries nodes until one accepts, or the upstream is left.
func (u *upstream) connect(r relay.Route) {
	for ; ; r.Failures++ {
		// The first failure is the loss of the node, which calls for haste.
		if r.Failures > 1 && !tick.Sleep(u.ctx, members.Jitter(min(dialPauseMin<<min(r.Failures-2, 16), dialPauseMax))) {
			return
		}
		if u.attempt(r) || u.ctx.Err() != nil {
			return
		}
	}
}

// attempt reports whether it has connected. It picks the node only when its turn has come, so a crowd does not watch an
// election, and does not dial a node that was chosen long ago.
func (u *upstream) attempt(r relay.Route) bool {
	p := u.conn.proxy
	if !p.dials.enter(u.ctx, r.Urgency) {
		return false
	}
	defer p.dials.leave()
	node, err := p.nodes.Pick(u.ctx, r)
	if err != nil {
		return false
	}
	u.conn.handle(func(time.Time) { u.turnTo(node) })
	nc, err := u.open(node, r)
	if err != nil {
		node.Detach(u)
		return false
	}
	answered := make(chan struct{})
	u.conn.handle(func(now time.Time) {
		u.answered = answered
		u.adopt(now, nc)
	})
	// A stream opens at once, so a crowd of waits would all be ahead of the next SETTLE if its turn ended here.
	if _, shared := nc.(*mux.Stream); shared && r.Urgency == relay.Waiting {
		select {
		case <-answered:
		case <-u.ctx.Done():
		case <-time.After(turnTimeMax):
		}
	}
	return true
}

func (u *upstream) noteAnswer() {
	if u.answered != nil {
		close(u.answered)
		u.answered = nil
	}
}

// open returns a stream if the node takes one, and otherwise a dedicated connection.
func (u *upstream) open(node *members.Node, r relay.Route) (net.Conn, error) {
	p := u.conn.proxy
	if !p.cfg.Dedicated && node.Shares(r) {
		if stream, err := u.conn.loop.pool.Open(u.ctx, node); err != pool.ErrRefused {
			return stream, err
		}
	}
	return p.dial(u.ctx, node)
}

// turnTo registers before the dial, so that one which hangs is abandoned with its node.
func (u *upstream) turnTo(node *members.Node) {
	if u.ctx.Err() == nil {
		u.node = node
		node.Attach(u)
	}
}

func (u *upstream) adopt(now time.Time, nc net.Conn) {
	if u.ctx.Err() != nil {
		u.conn.proxy.wg.Go(func() { _ = nc.Close() })
		return
	}
	u.opened = now
	u.socket = newSocket(u.conn, nc)
	u.conn.session.Connected(remoteAddr(nc.LocalAddr()) == "")
}

func (u *upstream) explainEnd(end error) {
	how := u.node.Explain(u.ctx, u.opened)
	if how == relay.Dismissed && isBroken(end) { // A node closes in an orderly way, so this was the network.
		how = relay.Closed
	}
	u.lose(how)
}

// Abandon implements members.User.
func (u *upstream) Abandon() { u.lose(relay.Abandoned) }

// lose tells the session that its node is gone. That closes a subscriber, which must therefore wait for holdPops.
func (u *upstream) lose(how relay.Loss) {
	c := u.conn
	report := func(now time.Time) {
		if u.ctx.Err() == nil {
			if how == relay.Abandoned {
				u.socket.retireShared()
			}
			c.proxy.counts.losses.Add(1)
			c.session.NodeLost(now, how)
		}
	}
	c.handle(func(now time.Time) {
		if how == relay.Dismissed || u.ctx.Err() != nil || !c.session.Subscribes() {
			report(now)
			return
		}
		c.proxy.wg.Go(func() {
			c.proxy.holdPops()
			c.handle(report)
		})
	})
}
