package route

import (
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/proxy/relay"
)

// Transport is an Upstream's means to reach the nodes of its shard. relay.Ports describes the methods.
type Transport interface {
	relay.Voters
	ToNode(b []byte)
	Connect(r relay.Route)
	Disconnect()
	Misplaced(p relay.Place) bool
	Admits(hello *link.Hello) bool
	Blame()
	// Release sends what has been written, and ends the Transport for good.
	Release()
}

// Upstream is an application's connection to one shard. The caller reports the events of its Transport to it.
type Upstream struct {
	router *Router
	shard  Shard
	// helper holds the Upstream unless that is the Router's current one. The first Upstream has none until it is left.
	helper *relay.Session
	// subrequests are those that helper has yet to answer, and outbox has the commands that it has yet to get.
	subrequests []*subrequest
	outbox      relay.Buffer
	// lastReplied is the call of the present scatter for which this shard has last sent a reply, or nil.
	lastReplied *splitCall
	// wrote is set if the application may have written here.
	wrote bool
	// dismissed is set when a node has closed the connection on purpose, and closed when the upstream has ended for
	// good.
	dismissed, closed bool
}

// session returns the holder of the Upstream.
func (u *Upstream) session() *relay.Session {
	if u == u.router.current {
		return u.router.main
	}
	return u.helper
}

// Connected reports the connection that Transport.Connect has asked for.
func (u *Upstream) Connected(loopback bool) {
	u.setMode()
	u.session().Connected(loopback)
}

// FromNode takes bytes from the connected node.
func (u *Upstream) FromNode(now time.Time, b []byte) {
	u.router.lastHeard = u
	u.session().FromNode(now, b)
	u.router.proceed(now)
}

// NodeLost reports the end of the node's connection.
func (u *Upstream) NodeLost(now time.Time, how relay.Loss) {
	r := u.router
	// An application that is busy at other shards looks idle at this one.
	if how == relay.Dismissed && (!r.table.Has(u.shard) || (len(r.upstreams) > 1 && u.mayHaveIdled())) {
		how = relay.Closed
	}
	u.dismissed = how == relay.Dismissed
	u.session().NodeLost(now, how)
	r.proceed(now)
}

func (u *Upstream) mayHaveIdled() bool {
	r := u.router
	return u.shard.ClosesIdle() && (u != r.lastHeard || u != r.current || r.Subscribes())
}

// Subscribes is that of relay.Session, for this shard.
func (u *Upstream) Subscribes() bool { return u.session().Subscribes() }

// EndsAsSubscriber is that of Router, for this shard.
func (u *Upstream) EndsAsSubscriber() bool { return u.Subscribes() && !u.router.main.Tracks() }

// CarriesCache reports whether the application only has to empty its cache when this shard's node is lost.
func (u *Upstream) CarriesCache() bool { return u.router.main.CarriesCache() && !u.Subscribes() }

// Listens is that of relay.Session, for this shard.
func (u *Upstream) Listens() bool { return u.session().Listens() }

// aheadBytesMax is how many replies may wait for an earlier one of another shard.
const aheadBytesMax = 8 << 20

// Ahead reports whether the node should not be read for now, because its replies could only be kept.
func (u *Upstream) Ahead() bool {
	if u.session().HoldsReplies() {
		return true
	}
	f := u.router.fanOut
	return f != nil && f.bytes >= aheadBytesMax && f.awaited != nil && f.awaited != u.shard
}

func (u *Upstream) setMode() {
	r := u.router
	switch {
	case !r.table.Routed:
		u.session().SetMode(relay.Plain)
	case r.subscriber.events && u != r.subscriber.upstream:
		u.session().SetMode(relay.Events)
	default:
		u.session().SetMode(relay.Sharded)
	}
}

// upstreamPorts are the relay.Ports of an Upstream, whichever Session holds it.
type upstreamPorts struct {
	Transport
	upstream *Upstream
}

func (p *upstreamPorts) Led() bool { return p.upstream.shard.Led() }
func (p *upstreamPorts) Wake()     { p.upstream.router.ports.Wake() }

func (p *upstreamPorts) ToClient(b []byte) {
	if r := p.upstream.router; p.upstream == r.current {
		r.ports.ToClient(b)
	} else if len(b) > 0 && !relay.Reply(b).IsError() { // An idle helper's last words answer no command.
		r.push(p.upstream, b)
	}
}

func (p *upstreamPorts) Close() {
	p.upstream.closed = true
	p.Release()
	if r := p.upstream.router; p.upstream == r.current {
		r.close()
	}
}

// waitingPorts are the relay.Ports of the Session during a fan-out. It then uses no Transport.
type waitingPorts struct {
	Transport
	router *Router
}

func (p waitingPorts) Led() bool         { return true }
func (p waitingPorts) Wake()             { p.router.ports.Wake() }
func (p waitingPorts) ToClient(b []byte) { p.router.ports.ToClient(b) }
func (p waitingPorts) Close()            { p.router.close() }
