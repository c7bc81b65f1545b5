package route

import (
	"time"

	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// Transport is the means by which an Upstream reaches the nodes of its shard. All methods but Release are described at
// relay.Ports.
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

// Upstream is an application's connection to one shard. The caller reports the events of the Upstream's Transport by
// calling Connected, FromNode and NodeLost.
type Upstream struct {
	router *Router
	shard  Shard
	// helper is the relay.Session that holds the Upstream whenever the application's Session does not. For a Router's
	// first Upstream, helper is nil until the application's Session leaves that Upstream for the first time.
	helper *relay.Session
	// subrequests are the subrequests that helper has not answered yet, the oldest first. outbox collects their
	// commands during a step of the fan-out, and is handed to helper when that step ends.
	subrequests []*subrequest
	outbox      relay.Buffer
	// lastReplied is the call of the present scatter to which this shard's latest reply belongs, or nil. An invalidation
	// that arrives while the scatter still holds that reply is sent again after the reply (see Router.invalidate).
	lastReplied *splitCall
	// wrote marks a shard that WAIT must ask. It is set once a write that was steered to this shard may have changed
	// data, or a fan-out has sent a write here.
	wrote bool
	// dismissed is set if the Upstream's last connection ended because the node closed it on purpose, as for CLIENT
	// KILL.
	//
	// closed is set once the Upstream has ended for good.
	dismissed, closed bool
}

// session returns the relay.Session that holds the Upstream now: the application's Session, or the helper.
func (u *Upstream) session() *relay.Session {
	if u == u.router.current {
		return u.router.main
	}
	return u.helper
}

// Connected reports the connection that Transport.Connect has asked for.
func (u *Upstream) Connected() {
	u.setMode()
	u.session().Connected()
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
	// relay.Dismissed means that the node has closed the connection on purpose, as for CLIENT KILL. The proxy then
	// closes the application's connection too. That would be wrong in two cases, which therefore count as an ordinary
	// loss (relay.Closed):
	//
	//   - The shard has been removed from the cluster.
	//   - The node may have closed the connection for being idle, while the application was busy at other shards.
	if how == relay.Dismissed && (!r.table.Has(u.shard) || (len(r.upstreams) > 1 && u.mayHaveIdled())) {
		how = relay.Closed
	}
	u.dismissed = how == relay.Dismissed
	u.session().NodeLost(now, how)
	r.proceed(now)
}

func (u *Upstream) mayHaveIdled() bool {
	r := u.router
	return u.shard.ClosesIdle() && !u.Subscribes() && (u != r.lastHeard || u != r.current || r.Subscribes())
}

// Subscribes reports whether the application has subscriptions at this shard.
func (u *Upstream) Subscribes() bool { return u.session().Subscribes() }

// EndsAsSubscriber reports whether the application has subscriptions at this shard that cannot be resumed, and has no
// cache. The caller may then delay reporting the loss of this shard's node (see Router.EndsAsSubscriber).
func (u *Upstream) EndsAsSubscriber() bool {
	return u.Subscribes() && !u.session().Resumable() && !u.router.main.Tracks()
}

// CarriesCache reports whether the application has a cache, and can stay connected when this shard's node is lost. The
// proxy then tells the application to empty its cache, because invalidations may have been missed. CarriesCache
// returns false if the application also has subscriptions at this shard, because those may have to end.
func (u *Upstream) CarriesCache() bool { return u.router.main.CarriesCache() && !u.Subscribes() }

// Listens reports whether the application gets messages or invalidations from this shard.
func (u *Upstream) Listens() bool { return u.session().Listens() }

// Interrupted reports whether the application's subscriptions at this shard are waiting for a node to resume them.
func (u *Upstream) Interrupted() bool { return u.session().Interrupted() }

// aheadBytesMax is how many bytes a scatter may keep while it waits for a reply from one shard. Beyond that, the proxy
// stops reading from the other shards.
const aheadBytesMax = 8 << 20

// Ahead reports whether the caller should stop reading from this Upstream's node for now, because further replies would
// only pile up in memory. That happens in two cases:
//
//   - The proxy is asking the shard's voting nodes whether this node is still the leader. It holds the node's replies
//     back until it knows, and has many of them already (see relay.Session.HoldsReplies).
//   - A scatter waits for an earlier reply from another shard, and already keeps at least aheadBytesMax bytes.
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

// upstreamPorts implements relay.Ports for an Upstream. It stays with the Upstream, whether the application's Session
// or the helper holds that.
type upstreamPorts struct {
	Transport
	upstream *Upstream
}

func (p *upstreamPorts) Led() bool { return p.upstream.shard.Led() }
func (p *upstreamPorts) Wake()     { p.upstream.router.ports.Wake() }

func (p *upstreamPorts) ToClient(b []byte) {
	if r := p.upstream.router; p.upstream == r.current {
		r.ports.ToClient(b)
	} else if len(b) > 0 && !relay.Reply(b).IsError() {
		// A helper's messages go to the application. Its errors are dropped: an idle helper may send an error before it
		// closes, and the application would take that error for the reply to its next command.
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

// waitingPorts are the relay.Ports that the application's Session uses during a fan-out. All Upstreams are then held by
// helpers, and the Session holds a placeholder that leads to no shard (see Router.releaseUpstream). Through these
// ports, the Session can still write to the application and close its connection. The embedded Transport is nil,
// because the Session talks to no node meanwhile.
type waitingPorts struct {
	Transport
	router *Router
}

func (p waitingPorts) Led() bool         { return true }
func (p waitingPorts) Wake()             { p.router.ports.Wake() }
func (p waitingPorts) ToClient(b []byte) { p.router.ports.ToClient(b) }
func (p waitingPorts) Close()            { p.router.close() }
