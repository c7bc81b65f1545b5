package proxy

import (
	"context"
	"net"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/proxy/members"
	"github.com/redoubtdb/redoubt/internal/app/proxy/pool"
	"github.com/redoubtdb/redoubt/internal/app/proxy/readquorum"
	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/app/proxy/route"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/netio/mux"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const (
	// The pause before another node is tried doubles from dialPauseMin to dialPauseMax.
	dialPauseMin = 5 * time.Millisecond
	dialPauseMax = 320 * time.Millisecond
	// turnTimeMax is how long a stream that gets no answer keeps others from being opened.
	turnTimeMax = time.Second
)

// transport is a conn's route.Transport to one shard. The conn's lock guards it.
type transport struct {
	conn     *conn
	shard    *shard
	upstream *route.Upstream
	nodeConn *nodeConn // is nil while no node is wanted
	released bool
	// round is the last one that the client's reads have joined. awaitsRound is set once it knows whom to wake.
	round       *readquorum.Round
	awaitsRound bool
}

// nodeConn is one attempt to use a node. Its events count only while it is its transport's.
type nodeConn struct {
	transport *transport
	ctx       context.Context
	cancel    context.CancelFunc
	node      *members.Node
	// answered, unless it is nil, is closed when the node sends anything.
	answered chan struct{}
	// These are set once the node is connected.
	socket  *socket
	opened  time.Time
	listens bool // is what the node has been told
}

// socket returns nil unless a node is connected.
func (t *transport) socket() *socket {
	if t.nodeConn == nil {
		return nil
	}
	return t.nodeConn.socket
}

// flush sends the output, and tells the directory whether the client has become a listener.
func (t *transport) flush() {
	if t.socket() == nil {
		return
	}
	n := t.nodeConn
	n.socket.flush()
	// A node that has yet to resume a subscriber must not attract other listeners, because it may refuse them all.
	if n.listens != (t.upstream.Listens() && !t.upstream.Interrupted()) {
		n.listens = !n.listens
		n.node.SetListening(n, n.listens)
	}
}

func (t *transport) ended() bool { return t.released && (t.socket() == nil || t.socket().closed) }

func (t *transport) ToNode(b []byte)              { t.nodeConn.socket.out.Append(b) }
func (t *transport) Blame()                       { t.nodeConn.node.Blame() }
func (t *transport) Misplaced(p relay.Place) bool { return t.shard.Misplaced(t.nodeConn.node, p) }

func (t *transport) Admits(hello *link.Hello) bool {
	admitted := t.nodeConn.node.Admits(hello)
	if !admitted {
		t.nodeConn.socket.retireShared()
	}
	return admitted
}

func (t *transport) Connect(r relay.Route) {
	n := &nodeConn{transport: t}
	n.ctx, n.cancel = context.WithCancel(context.Background())
	t.nodeConn = n
	t.conn.proxy.wg.Go(func() { n.connect(r) })
}

func (t *transport) Disconnect() {
	if n := t.nodeConn; n != nil {
		n.leave()
		if n.socket != nil {
			n.socket.close()
		}
	}
	t.nodeConn = nil
}

func (t *transport) Release() {
	t.released = true
	if node := t.socket(); node != nil {
		t.nodeConn.leave()
		node.closeWhenSent()
	} else {
		t.Disconnect()
	}
}

func (n *nodeConn) leave() {
	n.cancel()
	if n.node != nil {
		n.node.Detach(n)
	}
}

// connect tries nodes until one accepts, or the upstream is left.
func (n *nodeConn) connect(r relay.Route) {
	for ; ; r.Failures++ {
		// The first failure is the loss of the node, which calls for haste.
		if r.Failures > 1 && !tick.Sleep(n.ctx, members.Jitter(min(dialPauseMin<<min(r.Failures-2, 16), dialPauseMax))) {
			return
		}
		if n.attempt(r) || n.ctx.Err() != nil {
			return
		}
	}
}

// attempt reports whether it has connected. It picks the node only when its turn has come, so a crowd does not watch an
// election, and does not dial a node that was chosen long ago.
func (n *nodeConn) attempt(r relay.Route) bool {
	at := n.transport.shard
	if !at.dials.enter(n.ctx, r.Urgency) {
		return false
	}
	defer at.dials.leave()
	node, err := at.Pick(n.ctx, r)
	if err != nil {
		return false
	}
	n.transport.conn.handle(func(time.Time) { n.turnTo(node) })
	nc, err := n.open(node, r)
	if err != nil {
		if n.ctx.Err() == nil {
			node.Shun()
		}
		node.Detach(n)
		return false
	}
	answered := make(chan struct{})
	n.transport.conn.handle(func(now time.Time) {
		n.answered = answered
		n.adopt(now, nc)
	})
	// A stream opens at once, so a crowd of waits would all be ahead of the next SETTLE if its turn ended here.
	if _, shared := nc.(*mux.Stream); shared && r.Urgency == relay.Waiting {
		select {
		case <-answered:
		case <-n.ctx.Done():
		case <-time.After(turnTimeMax):
		}
	}
	return true
}

func (n *nodeConn) noteAnswer() {
	if n.answered != nil {
		close(n.answered)
		n.answered = nil
	}
}

// open returns a stream if the node takes one, and otherwise a dedicated connection.
func (n *nodeConn) open(node *members.Node, r relay.Route) (net.Conn, error) {
	p := n.transport.conn.proxy
	if !p.cfg.Dedicated && node.Shares(r) {
		if stream, err := n.transport.conn.loop.pool.Open(n.ctx, node); err != pool.ErrRefused {
			return stream, err
		}
	}
	return p.dial(n.ctx, node)
}

// turnTo registers before the dial, so that one which hangs is abandoned with its node.
func (n *nodeConn) turnTo(node *members.Node) {
	if n.ctx.Err() == nil {
		n.node = node
		node.Attach(n)
	}
}

func (n *nodeConn) adopt(now time.Time, nc net.Conn) {
	if n.ctx.Err() != nil {
		n.transport.conn.proxy.wg.Go(func() { _ = nc.Close() })
		return
	}
	n.opened = now
	n.socket = newSocket(n.transport.conn, n.transport, nc)
	n.transport.upstream.Connected()
}

func (n *nodeConn) explainEnd(end error) {
	n.transport.conn.proxy.noteEnd(n.node.Addr(), end)
	how := n.node.Explain(n.ctx, n.opened)
	if how == relay.Dismissed && isBroken(end) { // A node closes in an orderly way, so this was the network.
		how = relay.Closed
	}
	n.lose(how)
}

// Abandon implements members.User.
func (n *nodeConn) Abandon() { n.lose(relay.Abandoned) }

// lose tells the session that its node is gone. That closes a subscriber which cannot be resumed, and must then wait
// for holdPops.
func (n *nodeConn) lose(how relay.Loss) {
	c := n.transport.conn
	report := func(now time.Time) {
		if n.ctx.Err() == nil {
			if how == relay.Abandoned {
				n.socket.retireShared()
			}
			c.proxy.counts.losses.Add(1)
			n.transport.upstream.NodeLost(now, how)
		}
	}
	c.handle(func(now time.Time) {
		// A node that cannot keep its caches up to date closes them all, which is no CLIENT KILL.
		if how == relay.Dismissed && n.transport.upstream.CarriesCache() && n.node.HasDismissedListeners() {
			how = relay.Closed
		}
		// A healthy shard closes all its subscribers when it has missed messages or is removed.
		table := c.proxy.cluster.Table.Load()
		killed := how == relay.Dismissed && (!table.Routed || table.Has(n.transport.shard) && !n.node.DismissesListeners())
		if killed || n.ctx.Err() != nil || !n.transport.upstream.EndsAsSubscriber() {
			report(now)
			return
		}
		c.proxy.wg.Go(func() {
			c.proxy.holdPops()
			c.handle(report)
		})
	})
}
