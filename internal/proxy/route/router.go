package route

import (
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/internal/proxy/relay"
)

// Ports are a Router's means to act. Their methods must not block or call the Router, and must copy what they keep.
type Ports interface {
	ToClient(b []byte)
	// NewTransport returns a Transport to a shard, whose events go to upstream.
	NewTransport(shard Shard, upstream *Upstream) Transport
	// Wake asks for a call of Tick soon. Any goroutine may call it.
	Wake()
	// EndSubscriber asks for a call of Leave, once no blocking pop of any application is under way.
	EndSubscriber()
	// Close sends what has been written, and closes the application's connection.
	Close()
}

// Router is one application's connection. It is not safe for concurrent use, nor are its Upstreams.
type Router struct {
	cluster *Cluster
	ports   Ports
	table   *Table

	main      *relay.Session
	upstreams []*Upstream
	// current is the Upstream that main holds. It is nil exactly while there is a fan-out.
	current   *Upstream
	fanOut    *fanOut
	lastHeard *Upstream
	// parked, unless it is nil, keeps a transaction and its watch during a fan-out, which must not use it.
	parked *Upstream
	// told is what the shards have last been told ahead of any command.
	told     news
	pipeline changeCounter

	txn        transaction
	subscriber subscriber
	// sought has the scripts that were looked for since the last reply.
	sought map[placedScript]bool
	args   [][]byte // is scratch space
	// mustLeave is set when the Session is to be told to leave, which cannot be done while it steers.
	mustLeave, closed bool
	// unroutable is set once the Session has been told to leave because it cannot go on with shards.
	unroutable bool
}

// New returns the Router of an application that has just connected, and asks for a connection to a node.
func New(cluster *Cluster, ports Ports, client relay.Client) *Router {
	r := &Router{cluster: cluster, ports: ports, table: cluster.Table.Load()}
	first := r.addUpstream(r.table.liveHome())
	r.current = first.upstream
	r.main = relay.New(cluster.Shared, first.upstream.shard.Relay(), first, client)
	r.main.SetRouter(steering{r})
	return r
}

// FromClient takes bytes that the application has sent.
func (r *Router) FromClient(now time.Time, b []byte) {
	if r.main.PendingCount() == 0 {
		r.pipeline = changeCounter{}
	}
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
		r.main.Leave(now) // The Session knows only the subscriptions of its own upstream.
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
	for _, u := range r.upstreams {
		if u != r.current {
			u.helper.Tick(now)
		}
	}
	r.main.Tick(now)
	r.proceed(now)
}

// Deadline returns when Tick must be called, or the zero time.
func (r *Router) Deadline() time.Time {
	deadline := r.main.Deadline()
	if r.fanOut == nil {
		return deadline
	}
	for _, u := range r.upstreams {
		deadline = earliest(deadline, u.helper.Deadline())
	}
	return earliest(deadline, r.fanOut.restsUntil)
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
	for _, u := range r.upstreams {
		if u != r.current {
			size += u.helper.Memory()
		}
	}
	if r.fanOut != nil {
		size += r.fanOut.bytes
	}
	return size
}

// EndsAsSubscriber reports whether the application has subscriptions and no cache. Such an application can learn a
// little later that its node is lost, whereas a cache would serve old values meanwhile.
func (r *Router) EndsAsSubscriber() bool { return r.Subscribes() && !r.main.Tracks() }

// Subscribes reports whether the application has subscriptions at any shard.
func (r *Router) Subscribes() bool { return slices.ContainsFunc(r.upstreams, (*Upstream).Subscribes) }

// Pops reports whether a blocking pop has been sent, and may yet bring an element.
func (r *Router) Pops() bool { return r.main.Pops() }

// Backlog returns the size of the input that waits.
func (r *Router) Backlog() int { return r.main.Backlog() }

// AwaitsReply reports whether a complete command of the application has no reply yet, and needs no further input to get
// its reply.
func (r *Router) AwaitsReply() bool { return r.main.PendingCount() > 0 && !r.main.Gathers() }

// Lags reports whether the application is in the middle of a transaction, or of something else that may take long.
func (r *Router) Lags(now time.Time) bool { return r.main.Lags(now) || r.main.InTransaction() }

// Abort closes the Router at once.
func (r *Router) Abort() { r.main.Abort() }

// Reject closes the Router with an error for the next command, unless that has been sent. It reports whether it has.
func (r *Router) Reject(text string) bool { return r.main.Reject(text) }

// Truncate reports that the rest of the input is dropped. Its first command gets an error, and the Router closes.
func (r *Router) Truncate(now time.Time, text string) {
	r.main.Truncate(now, text)
	r.proceed(now)
}

// close follows the end of the Session.
func (r *Router) close() {
	r.closed = true
	for _, u := range r.upstreams {
		if u != r.current {
			u.helper.Abort()
		}
	}
	r.fanOut = nil // The helpers have reported to it, and its replies need not wait for the socket to close.
	r.ports.Close()
}

func (r *Router) addUpstream(shard Shard) *upstreamPorts {
	u := &Upstream{router: r, shard: shard}
	r.upstreams = append(r.upstreams, u)
	return &upstreamPorts{r.ports.NewTransport(shard, u), u}
}

// upstreamAt returns the Upstream of a shard, which it adds if there is none.
func (r *Router) upstreamAt(shard Shard) *Upstream {
	for _, u := range r.upstreams {
		if u.shard == shard && !u.closed && u != r.parked {
			return u
		}
	}
	ports := r.addUpstream(shard)
	ports.upstream.helper = r.main.NewHelper(shard.Relay(), ports, ports.upstream.done)
	return ports.upstream
}

// moveTo gives the Session the upstream to a shard.
func (r *Router) moveTo(shard Shard) {
	if r.current == nil || r.current.shard != shard {
		r.releaseUpstream()
		r.current = r.upstreamAt(shard)
		r.main.Swap(r.current.helper)
	}
	r.current.setMode()
}

// releaseUpstream leaves the Session with the upstream that leads nowhere. The current Upstream's helper has that
// meanwhile.
func (r *Router) releaseUpstream() {
	u := r.current
	if u == nil {
		return
	}
	if u.helper == nil {
		u.helper = r.main.NewHelper(nil, waitingPorts{router: r}, u.done)
	}
	r.main.Swap(u.helper)
	r.current = nil
}

// parkTransaction precedes a fan-out in the middle of a transaction that watches keys.
func (r *Router) parkTransaction() {
	if r.main.Queuing() && r.main.Watching() {
		r.main.KeepQueue()
		r.parked = r.current
	}
}

// endFanOut gives the Session an upstream again.
func (r *Router) endFanOut() {
	r.fanOut = nil
	for _, u := range r.upstreams {
		u.lastReplied = nil
	}
	parked := r.parked
	r.parked = nil
	if parked == nil || parked.closed {
		r.moveTo(r.anyShard())
		return
	}
	r.upstreams = slices.DeleteFunc(r.upstreams, func(u *Upstream) bool {
		standsIn := u != parked && u.shard == parked.shard
		if standsIn {
			u.helper.Abort()
		}
		return standsIn
	})
	r.moveTo(parked.shard)
}

// news are the changes that cannot wait until a shard gets its next command.
type news struct {
	// login and cache are the Session's Login and CacheRevision.
	login, cache int
	table        *Table
}

// tellAllShards passes a new login or CLIENT TRACKING on to the shards, and the present ones to a new shard.
func (r *Router) tellAllShards() {
	latest := news{r.main.Login(), r.main.CacheRevision(), r.table}
	if latest == r.told {
		return
	}
	r.told = latest
	for _, o := range r.table.Owners {
		if latest.login != 0 || r.main.Broadcasts() {
			r.upstreamAt(o.Shard)
		}
	}
	for _, u := range r.upstreams {
		needsNews := latest.login != 0 || r.main.Broadcasts() || u.Listens()
		if needsNews && u != r.current && !u.closed && r.table.Has(u.shard) {
			u.setMode()
			u.helper.CatchUp()
		}
	}
}

// updateTable takes the newest Table, and ends an application whose promises it breaks.
func (r *Router) updateTable() {
	table := r.cluster.Table.Load()
	if table == r.table {
		return
	}
	before := r.table
	r.table = table
	// A shard that releases a slot empties the cache itself, but the new owner may answer a write of that slot sooner.
	if r.main.CarriesCache() && !table.Equal(before) {
		r.main.Invalidate()
	}
	if r.missesMessages(before) {
		r.endSubscriber()
	}
}

// proceed carries out what follows from an event. The Sessions' callbacks only take notes, so none is entered twice.
func (r *Router) proceed(now time.Time) {
	for !r.closed {
		r.pruneUpstreams()
		switch {
		case r.mustLeave:
			r.mustLeave = false
			r.main.Leave(now)
		case r.table.Routed && r.main.Unroutable() && !r.unroutable:
			r.unroutable = true
			r.main.Leave(now)
		case r.fanOut == nil:
			r.tellAllShards()
			return
		case !r.fanOut.proceed(now):
			return
		}
	}
}

// pruneUpstreams forgets the Upstreams that have closed, and closes those at removed shards once nothing is in doubt
// there.
func (r *Router) pruneUpstreams() {
	if u := r.current; u != nil && !r.table.Has(u.shard) && r.main.Idle() {
		r.moveTo(r.table.liveHome())
	}
	if len(r.upstreams) == 1 && r.current != nil {
		return
	}
	r.upstreams = slices.DeleteFunc(r.upstreams, func(u *Upstream) bool {
		switch {
		case u == r.current:
			return false
		case u.closed:
			r.mustLeave = r.mustLeave || u.dismissed || u.Subscribes() || r.main.Broadcasts() && r.table.Has(u.shard)
		case len(u.subrequests) == 0 && !u.Subscribes() && !r.table.Has(u.shard):
			u.helper.Abort()
		}
		return u.closed
	})
}

// reset follows RESET, which has reached only the current Upstream.
func (r *Router) reset() {
	for _, u := range r.upstreams {
		if u != r.current {
			u.helper.Abort()
		}
	}
	r.upstreams = []*Upstream{r.current}
	r.subscriber = subscriber{}
	r.told = news{}
}
