package proxy

import (
	"context"
	"net"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/link"
	"github.com/redoubtdb/redoubt/internal/base/mux"
	"github.com/redoubtdb/redoubt/internal/base/tick"
	"github.com/redoubtdb/redoubt/internal/proxy/members"
	"github.com/redoubtdb/redoubt/internal/proxy/pool"
	"github.com/redoubtdb/redoubt/internal/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/proxy/route"
)

const (
	// The pause before another node is tried doubles from dialPauseMin to dialPauseMax.
	dialPauseMin = 5 * time.Millisecond
	dialPauseMax = 320 * time.Millisecond
	// turnTimeMax is how long a stream that gets no answer keeps others from being opened.
	turnTimeMax = time.Second
)

// line is a conn's route.Line to one shard. The conn's lock guards it.
type line struct {
	conn     *conn
	shard    *shard
	leg      *route.Leg
	upstream *upstream // is nil while no node is wanted
	released bool
}

// upstream is one attempt to use a node. Its events count only while it is its line's.
type upstream struct {
	line   *line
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

// socket returns nil unless a node is connected.
func (l *line) socket() *socket {
	if l.upstream == nil {
		return nil
	}
	return l.upstream.socket
}

// flush sends the output, and tells the directory whether the line has become a listener.
func (l *line) flush() {
	if l.socket() == nil {
		return
	}
	u := l.upstream
	u.socket.flush()
	if u.listens != l.leg.Listens() {
		u.listens = !u.listens
		u.node.SetListening(u, u.listens)
	}
}

func (l *line) ended() bool { return l.released && (l.socket() == nil || l.socket().closed) }

func (l *line) ToNode(b []byte)              { l.upstream.socket.out.Append(b) }
func (l *line) Blame()                       { l.upstream.node.Blame() }
func (l *line) Misplaced(p relay.Place) bool { return l.shard.Misplaced(l.upstream.node, p) }

func (l *line) Admits(hello *link.Hello) bool {
	admitted := l.upstream.node.Admits(hello)
	if !admitted {
		l.upstream.socket.retireShared()
	}
	return admitted
}

func (l *line) Connect(r relay.Route) {
	u := &upstream{line: l}
	u.ctx, u.cancel = context.WithCancel(context.Background())
	l.upstream = u
	l.conn.proxy.wg.Go(func() { u.connect(r) })
}

func (l *line) Disconnect() {
	if u := l.upstream; u != nil {
		u.leave()
		if u.socket != nil {
			u.socket.close()
		}
	}
	l.upstream = nil
}

func (l *line) Release() {
	l.released = true
	if node := l.socket(); node != nil {
		l.upstream.leave()
		node.closeWhenSent()
	} else {
		l.Disconnect()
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
	at := u.line.shard
	if !at.dials.enter(u.ctx, r.Urgency) {
		return false
	}
	defer at.dials.leave()
	node, err := at.Pick(u.ctx, r)
	if err != nil {
		return false
	}
	u.line.conn.handle(func(time.Time) { u.turnTo(node) })
	nc, err := u.open(node, r)
	if err != nil {
		node.Detach(u)
		return false
	}
	answered := make(chan struct{})
	u.line.conn.handle(func(now time.Time) {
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
	p := u.line.conn.proxy
	if !p.cfg.Dedicated && node.Shares(r) {
		if stream, err := u.line.conn.loop.pool.Open(u.ctx, node); err != pool.ErrRefused {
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
		u.line.conn.proxy.wg.Go(func() { _ = nc.Close() })
		return
	}
	u.opened = now
	u.socket = newSocket(u.line.conn, u.line, nc)
	u.line.leg.Connected(remoteAddr(nc.LocalAddr()) == "")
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
	c := u.line.conn
	report := func(now time.Time) {
		if u.ctx.Err() == nil {
			if how == relay.Abandoned {
				u.socket.retireShared()
			}
			c.proxy.counts.losses.Add(1)
			u.line.leg.NodeLost(now, how)
		}
	}
	c.handle(func(now time.Time) {
		// A healthy shard closes its subscribers too, when it has missed messages or is removed.
		killed := how == relay.Dismissed && !c.proxy.cluster.Table.Load().Routed
		if killed || u.ctx.Err() != nil || !u.line.leg.Subscribes() {
			report(now)
			return
		}
		c.proxy.wg.Go(func() {
			c.proxy.holdPops()
			c.handle(report)
		})
	})
}
