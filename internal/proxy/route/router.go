package route

import (
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/internal/proxy/relay"
)

// Ports are a Router's means to act. Their methods must not block or call the Router, and must copy what they keep.
type Ports interface {
	ToClient(b []byte)
	// NewLine returns a Line to a shard, whose events go to leg.
	NewLine(shard Shard, leg *Leg) Line
	// Wake asks for a call of Tick soon. Any goroutine may call it.
	Wake()
	// EndSubscriber asks for a call of Leave, once no blocking pop of any application is under way.
	EndSubscriber()
	// Close sends what has been written, and closes the application's connection.
	Close()
}

// Router is one application's connection. It is not safe for concurrent use, nor are its Legs.
type Router struct {
	cluster *Cluster
	ports   Ports
	table   *Table

	main *relay.Session
	legs []*Leg
	// current is the Leg whose line main holds. It is nil exactly while there is a job.
	current   *Leg
	job       *job
	lastHeard *Leg

	txn        transaction
	subscriber subscriber
	// sought has the scripts that were looked for since the last reply.
	sought map[placedScript]bool
	args   [][]byte // is scratch space
	// mustLeave is set when the Session is to be told to leave, which cannot be done while it steers.
	mustLeave, closed bool
}

// New returns the Router of an application that has just connected, and asks for a connection to a node.
func New(cluster *Cluster, ports Ports, client relay.Client) *Router {
	r := &Router{cluster: cluster, ports: ports, table: cluster.Table.Load()}
	first := r.addLeg(r.table.liveHome())
	r.current = first.leg
	r.main = relay.New(cluster.Shared, first.leg.shard.Relay(), first, client)
	r.main.SetRouter(steering{r})
	return r
}

// FromClient takes bytes that the application has sent.
func (r *Router) FromClient(now time.Time, b []byte) {
	r.main.FromClient(now, b)
	r.proceed(now)
}

// ClientHungUp reports that the application sends no more.
func (r *Router) ClientHungUp(now time.Time) {
	r.main.ClientHungUp(now)
	r.proceed(now)
}

// HoldPops keeps blocking pops from all shards until ReleasePops.
func (r *Router) HoldPops(now time.Time) {
	r.main.HoldPops(now)
	r.proceed(now)
}

// ReleasePops undoes one call of HoldPops.
func (r *Router) ReleasePops(now time.Time) {
	r.main.ReleasePops(now)
	r.proceed(now)
}

// Drain asks the Router to close once the application's pipeline, transaction or web request has ended.
func (r *Router) Drain(now time.Time, patience time.Duration) {
	if r.table.Routed && r.Subscribes() && !r.main.InTransaction() {
		r.main.Leave(now) // The Session knows only the subscriptions of its own line.
	}
	r.main.Drain(now, patience)
	r.proceed(now)
}

// Leave asks the Router to close once the application's pipeline has ended.
func (r *Router) Leave(now time.Time) {
	r.mustLeave = true
	r.proceed(now)
}

// Tick reports the time, or a new Table.
func (r *Router) Tick(now time.Time) {
	if r.closed {
		return
	}
	r.updateTable()
	for _, l := range r.legs {
		if l != r.current {
			l.helper.Tick(now)
		}
	}
	r.main.Tick(now)
	r.proceed(now)
}

// Deadline returns when Tick must be called, or the zero time.
func (r *Router) Deadline() time.Time {
	deadline := r.main.Deadline()
	if r.job == nil || r.closed {
		return deadline
	}
	for _, l := range r.legs {
		deadline = earliest(deadline, l.helper.Deadline())
	}
	return earliest(deadline, r.job.restsUntil)
}

// earliest ignores a time that is zero.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() || (!b.IsZero() && b.Before(a)) {
		return b
	}
	return a
}

// Memory returns the size of the buffers.
func (r *Router) Memory() int {
	size := r.main.Memory()
	for _, l := range r.legs {
		if l != r.current {
			size += l.helper.Memory()
		}
	}
	if r.job != nil && !r.closed {
		size += r.job.bytes
	}
	return size
}

// Subscribes reports whether the application has subscriptions at any shard, and no cache.
func (r *Router) Subscribes() bool { return slices.ContainsFunc(r.legs, (*Leg).Subscribes) }

// Pops reports whether a blocking pop has been sent, and may yet bring an element.
func (r *Router) Pops() bool { return r.main.Pops() }

// Backlog returns the size of the input that waits.
func (r *Router) Backlog() int { return r.main.Backlog() }

// Lags reports whether the application is in the middle of a transaction, or of something else that may take long.
func (r *Router) Lags(now time.Time) bool { return r.main.Lags(now) || r.main.InTransaction() }

// Abort closes the Router at once.
func (r *Router) Abort() { r.main.Abort() }

// Reject closes the Router with an error for the next command, unless that has been sent. It reports whether it has.
func (r *Router) Reject(text string) bool { return r.main.Reject(text) }

// close follows the end of the Session.
func (r *Router) close() {
	r.closed = true
	for _, l := range r.legs {
		if l != r.current {
			l.helper.Abort()
		}
	}
	r.ports.Close()
}

func (r *Router) addLeg(shard Shard) *legPorts {
	l := &Leg{router: r, shard: shard}
	r.legs = append(r.legs, l)
	return &legPorts{r.ports.NewLine(shard, l), l}
}

// legAt returns the Leg of a shard, which it adds if there is none.
func (r *Router) legAt(shard Shard) *Leg {
	for _, l := range r.legs {
		if l.shard == shard && !l.closed {
			return l
		}
	}
	ports := r.addLeg(shard)
	ports.leg.helper = r.main.NewHelper(shard.Relay(), ports, ports.leg.done)
	return ports.leg
}

// moveTo gives the Session the line to a shard.
func (r *Router) moveTo(shard Shard) {
	if r.current == nil || r.current.shard != shard {
		r.putLineBack()
		r.current = r.legAt(shard)
		r.main.Swap(r.current.helper)
	}
	r.current.setMode()
}

// putLineBack leaves the Session with the line that leads nowhere. The current Leg's helper has that meanwhile.
func (r *Router) putLineBack() {
	l := r.current
	if l == nil {
		return
	}
	if l.helper == nil {
		l.helper = r.main.NewHelper(nil, waitingPorts{router: r}, l.done)
	}
	r.main.Swap(l.helper)
	r.current = nil
}

// updateTable takes the newest Table, and ends an application whose promises it breaks.
func (r *Router) updateTable() {
	table := r.cluster.Table.Load()
	if table == r.table {
		return
	}
	before := r.table
	r.table = table
	if table.Routed && r.main.Unroutable() {
		r.mustLeave = true
	}
	if r.missesMessages(before) {
		r.endSubscriber()
	}
}

// proceed carries out what follows from an event. The Sessions' callbacks only take notes, so none is entered twice.
func (r *Router) proceed(now time.Time) {
	for !r.closed {
		r.pruneLegs()
		switch {
		case r.mustLeave:
			r.mustLeave = false
			r.main.Leave(now)
		case r.job == nil, !r.job.proceed(now):
			return
		}
	}
}

// pruneLegs forgets the Legs that have closed, and closes those at removed shards once nothing is in doubt there.
func (r *Router) pruneLegs() {
	if l := r.current; l != nil && !r.table.Has(l.shard) && r.main.Idle() {
		r.moveTo(r.table.liveHome())
	}
	if len(r.legs) == 1 && r.current != nil {
		return
	}
	r.legs = slices.DeleteFunc(r.legs, func(l *Leg) bool {
		switch {
		case l == r.current:
			return false
		case l.closed:
			r.mustLeave = r.mustLeave || l.dismissed || l.Listens()
		case len(l.errands) == 0 && !l.Listens() && !r.table.Has(l.shard):
			l.helper.Abort()
		}
		return l.closed
	})
}

// reset follows RESET, which has reached only the current Leg.
func (r *Router) reset() {
	for _, l := range r.legs {
		if l != r.current {
			l.helper.Abort()
		}
	}
	r.legs = []*Leg{r.current}
	r.subscriber = subscriber{}
}
