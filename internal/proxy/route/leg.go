package route

import (
	"time"

	"github.com/redoubtdb/redoubt/internal/base/link"
	"github.com/redoubtdb/redoubt/internal/proxy/relay"
)

// Line is a Leg's means to reach the nodes of its shard. relay.Ports describes the methods.
type Line interface {
	ToNode(b []byte)
	Connect(r relay.Route)
	Disconnect()
	Misplaced(p relay.Place) bool
	Admits(hello *link.Hello) bool
	Blame()
	// Release sends what has been written, and ends the Line for good.
	Release()
}

// Leg is an application's connection to one shard. The caller reports the events of its Line to it.
type Leg struct {
	router *Router
	shard  Shard
	// helper holds the line unless the Leg is the Router's current one. The first Leg has none until it is left.
	helper *relay.Session
	// errands are those that helper has yet to answer, and outbox has the commands that it has yet to get.
	errands []*errand
	outbox  relay.Buffer
	// wrote is set if the application may have written here.
	wrote bool
	// dismissed is set when a node has closed the connection on purpose, and closed when the line has ended for good.
	dismissed, closed bool
}

// session returns the holder of the Leg's line.
func (l *Leg) session() *relay.Session {
	if l == l.router.current {
		return l.router.main
	}
	return l.helper
}

// Connected reports the connection that Line.Connect has asked for.
func (l *Leg) Connected(loopback bool) {
	l.setMode()
	l.session().Connected(loopback)
}

// FromNode takes bytes from the connected node.
func (l *Leg) FromNode(now time.Time, b []byte) {
	l.router.lastHeard = l
	l.session().FromNode(now, b)
	l.router.proceed(now)
}

// NodeLost reports the end of the node's connection.
func (l *Leg) NodeLost(now time.Time, how relay.Loss) {
	r := l.router
	// An application that is busy at other shards looks idle at this one.
	if how == relay.Dismissed && (!r.table.Has(l.shard) || (len(r.legs) > 1 && l.mayHaveIdled())) {
		how = relay.Closed
	}
	l.dismissed = how == relay.Dismissed
	l.session().NodeLost(now, how)
	r.proceed(now)
}

func (l *Leg) mayHaveIdled() bool {
	r := l.router
	return l.shard.ClosesIdle() && (l != r.lastHeard || l != r.current || r.Subscribes())
}

// Subscribes is that of relay.Session, for this shard.
func (l *Leg) Subscribes() bool { return l.session().Subscribes() }

// Listens is that of relay.Session, for this shard.
func (l *Leg) Listens() bool { return l.session().Listens() }

// aheadBytesMax is how many replies may wait for an earlier one of another shard.
const aheadBytesMax = 8 << 20

// Ahead reports whether the node should not be read for now, because its replies could only be kept.
func (l *Leg) Ahead() bool {
	j := l.router.job
	return j != nil && j.bytes >= aheadBytesMax && j.awaited != nil && j.awaited != l.shard
}

func (l *Leg) setMode() {
	r := l.router
	switch {
	case !r.table.Routed:
		l.session().SetMode(relay.Plain)
	case r.subscriber.events && l != r.subscriber.leg:
		l.session().SetMode(relay.Events)
	default:
		l.session().SetMode(relay.Sharded)
	}
}

// legPorts are the relay.Ports of a Leg's line, whichever Session holds it.
type legPorts struct {
	Line
	leg *Leg
}

func (p *legPorts) Led() bool { return p.leg.shard.Led() }
func (p *legPorts) Wake()     { p.leg.router.ports.Wake() }

func (p *legPorts) ToClient(b []byte) {
	if r := p.leg.router; p.leg == r.current {
		r.ports.ToClient(b)
	} else if len(b) > 0 && !relay.Reply(b).IsError() { // An idle helper's last words answer no command.
		r.push(p.leg, b)
	}
}

func (p *legPorts) Close() {
	p.leg.closed = true
	p.Release()
	if r := p.leg.router; p.leg == r.current {
		r.close()
	}
}

// waitingPorts are the relay.Ports of the Session during a job. It then uses no Line.
type waitingPorts struct {
	Line
	router *Router
}

func (p waitingPorts) Led() bool         { return true }
func (p waitingPorts) Wake()             { p.router.ports.Wake() }
func (p waitingPorts) ToClient(b []byte) { p.router.ports.ToClient(b) }
func (p waitingPorts) Close()            { p.router.close() }
