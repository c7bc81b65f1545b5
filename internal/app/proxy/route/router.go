package route

import (
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
)

// Ports are the means by which a Router acts on the outside world. Their methods must not block or call the Router, and
// must copy any bytes that they keep.
type Ports interface {
	ToClient(b []byte)
	// NewTransport returns a Transport to a shard. The events of that Transport must be reported to upstream.
	NewTransport(shard Shard, upstream *Upstream) Transport
	// Wake asks for a call of Tick soon. Any goroutine may call it.
	Wake()
	// EndSubscriber asks the proxy to close the connection of this application, which has subscriptions, by calling
	// Router.Leave. The proxy must delay that call until none of its applications has a blocking pop, such as BLPOP, at
	// a node.
	//
	// The reason is that some workers of job queues subscribe on one connection, and wait for jobs with a blocking pop
	// on another. Such a worker closes all its connections when its subscription ends. If a node popped a job for the
	// worker at that moment, the job would be lost.
	EndSubscriber()
	// Close sends what has been written, and closes the application's connection.
	Close()
}

// Router serves one application's connection, and decides which shards get its commands. Neither a Router nor its
// Upstreams are safe for concurrent use.
type Router struct {
	cluster *Cluster
	ports   Ports
	table   *Table

	main      *relay.Session // is the application's Session
	upstreams []*Upstream
	// current is the Upstream that main holds. It is nil exactly while there is a fan-out.
	current   *Upstream
	fanOut    *fanOut
	lastHeard *Upstream // is the Upstream whose node has sent something most recently
	// parked is an Upstream that the present fan-out must not use, and is usually nil. A fan-out may have to load a
	// script in the middle of a transaction. If that transaction watches keys, it stays open at its node, and parked is
	// the Upstream to that node (see parkTransaction). The node would queue any subrequest as part of the transaction,
	// instead of running it.
	parked *Upstream
	// told identifies the login, the CLIENT TRACKING and the Table that tellAllShards has dealt with already, so that
	// tellAllShards acts only on a change.
	told     news
	pipeline changeCounter

	txn        transaction
	subscriber subscriber
	// sought has the scripts that the Router has tried to find and load at a shard since the application last got a reply.
	// They are not looked for again, or a script that no shard has would be sought for ever.
	sought map[placedScript]bool
	args   [][]byte // is a buffer that targetOf reuses
	// mustLeave is set if the application's connection is to be closed after its pipeline. proceed then calls the
	// Session's Leave. Code that runs within a call from the Session must not call Leave itself, and sets this flag
	// instead.
	//
	// closed is set once the Session has closed.
	mustLeave, closed bool
	// unroutable is set once the Session has been told to leave because its connection cannot work with shards (see
	// relay.Session.Unroutable). For example, the application may have turned CLIENT TRACKING on in RESP2 while the
	// cluster had no shards yet. The flag keeps proceed from telling the Session again.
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

// CheckUnread is that of relay.Session.
func (r *Router) CheckUnread(now time.Time) bool { return r.main.CheckUnread(now) }

// ClientTimedOut is that of relay.Session.
func (r *Router) ClientTimedOut(now time.Time) { r.main.ClientTimedOut(now) }

// TrackOutput is that of relay.Session.
func (r *Router) TrackOutput() { r.main.TrackOutput() }

// HasUnsentPops is that of relay.Session.
func (r *Router) HasUnsentPops() bool { return r.main.HasUnsentPops() }

// Unsent is that of relay.Session.
func (r *Router) Unsent(bytes int) { r.main.Unsent(bytes) }

// Undelivered is that of relay.Session.
func (r *Router) Undelivered() { r.main.Undelivered() }

// HoldPops stops sending blocking pops to any shard until ReleasePops is called (see relay.Session.HoldPops).
func (r *Router) HoldPops(now time.Time) {
	r.main.HoldPops(now)
	r.proceed(now)
}

// ReleasePops undoes one call of HoldPops.
func (r *Router) ReleasePops(now time.Time) {
	r.main.ReleasePops(now)
	r.proceed(now)
}

// Drain is called when the proxy stops. It asks the Router to close once the application's pipeline or transaction has
// ended. A recently opened connection gets some more time, because the application may be using it to serve one web
// request, and would not connect again. patience is how long an application that never pauses is still served.
// relay.Session.Drain has the details.
func (r *Router) Drain(now time.Time, patience time.Duration) {
	if r.table.Routed && r.Subscribes() && !r.main.InTransaction() {
		// The Session's Drain usually grants an application extra time to finish its work. A subscriber must not get
		// that time, because it might be missing messages meanwhile. But the Session sees only the subscriptions at the
		// current Upstream, and would overlook those at other shards. So the Router calls Leave first. Drain grants no
		// extra time to a Session that is leaving already.
		r.main.Leave(now)
	}
	r.main.Drain(now, patience)
	r.proceed(now)
}

// Leave asks the Router to close once the application's pipeline has ended.
func (r *Router) Leave(now time.Time) {
	r.mustLeave = true
	r.proceed(now)
}

// Tick tells the Router the time. It must be called at the time that Deadline returns, after Ports.Wake, and when the
// Cluster has a new Table.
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
	for _, u := range r.upstreams {
		if u != r.current && (r.fanOut != nil || u.Interrupted()) {
			deadline = earliest(deadline, u.helper.Deadline())
		}
	}
	if r.fanOut == nil {
		return deadline
	}
	return earliest(deadline, r.fanOut.restsUntil)
}

// earliest returns the earlier of two times, where the zero time stands for "never".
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

// EndsAsSubscriber reports whether the application has subscriptions and no cache. If the node of such an application
// is lost, the caller may delay reporting the loss until no blocking pop, such as BLPOP, is at a node.
//
// The delay protects the workers of job queues. The loss of the node ends a worker's subscription, and the worker may
// then close all its connections. A job that was popped for it at that moment would be lost (see Ports.EndSubscriber).
// For an application with a cache, the loss must be reported at once, because the application would serve old values
// during the delay.
func (r *Router) EndsAsSubscriber() bool { return r.Subscribes() && !r.main.Tracks() }

// Subscribes reports whether the application has subscriptions at any shard.
func (r *Router) Subscribes() bool { return slices.ContainsFunc(r.upstreams, (*Upstream).Subscribes) }

// Pops reports whether a blocking pop has been sent, and may yet bring an element.
func (r *Router) Pops() bool { return r.main.Pops() }

// HeldLogin is that of relay.Session.
func (r *Router) HeldLogin() relay.HeldLogin { return r.main.HeldLogin() }

// Backlog returns the size of the input that waits for replies. While that is large, the caller should stop reading
// from the application. relay.Session.Backlog has the details.
func (r *Router) Backlog() int { return r.main.Backlog() }

// AwaitsReply reports whether the application has sent a complete command that has no reply yet. There is one
// exception. When a long pipeline is still arriving, the Session may wait briefly for more of it before sending
// anything. During that wait, AwaitsReply returns false.
func (r *Router) AwaitsReply() bool { return r.main.PendingCount() > 0 && !r.main.Gathers() }

// Lags reports whether the application is in the middle of something that may take long to finish: a transaction, a
// long pipeline, an incomplete command, or a command that has already waited for a while. When the proxy stops, it
// begins with such applications.
func (r *Router) Lags(now time.Time) bool { return r.main.Lags(now) || r.main.InTransaction() }

// Abort closes the Router at once.
func (r *Router) Abort() { r.main.Abort() }

// Reject answers the application's oldest unanswered command with an error and closes the Router. It does nothing and
// returns false if there is no such command, or if the command may already be at a node.
func (r *Router) Reject(text string) bool { return r.main.Reject(text) }

// Truncate reports that the caller has dropped the rest of the application's input. The Router answers the complete
// commands that it already has, then sends an error with the given text, and closes.
func (r *Router) Truncate(now time.Time, text string) {
	r.main.Truncate(now, text)
	r.proceed(now)
}

// close is called when the application's Session has closed. It closes all helpers and the application's connection.
func (r *Router) close() {
	r.closed = true
	for _, u := range r.upstreams {
		if u != r.current {
			u.helper.Abort()
		}
	}
	// The helpers needed the fan-out while they were closing, to report their subrequests. Dropping it now frees its
	// replies, even if the socket takes long to close.
	r.dropFanOut()
	r.ports.Close()
}

// dropFanOut lets go of the fan-out, so Memory no longer counts the fan-out's bytes. An Upstream's lastReplied points
// into the array of all calls of a scatter. If that pointer stayed, no reply of the scatter could be freed.
func (r *Router) dropFanOut() {
	r.fanOut = nil
	for _, u := range r.upstreams {
		u.lastReplied = nil
	}
}

func (r *Router) addUpstream(shard Shard) *upstreamPorts {
	u := &Upstream{router: r, shard: shard}
	r.upstreams = append(r.upstreams, u)
	return &upstreamPorts{r.ports.NewTransport(shard, u), u}
}

// upstreamAt returns the Upstream to a shard. It adds a new Upstream if the shard has none, or only one that is closed,
// or that is reserved for an open transaction (Router.parked).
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

// moveTo makes the Session hold the Upstream to a shard, which becomes the current Upstream.
func (r *Router) moveTo(shard Shard) {
	if r.current == nil || r.current.shard != shard {
		r.releaseUpstream()
		r.current = r.upstreamAt(shard)
		r.main.Swap(r.current.helper)
	}
	r.current.setMode()
}

// releaseUpstream hands the current Upstream over to its helper, so that no Upstream is current afterwards.
//
// A Session cannot simply give its connection away. It can only swap connections with a helper. So each Router has one
// placeholder, which is a dummy connection that leads to no shard (waitingPorts). The first call of releaseUpstream
// creates the placeholder. After each call, the Session holds the placeholder. moveTo later swaps the placeholder for
// an Upstream, and the helper of that Upstream then keeps the placeholder until the next call.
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

// parkTransaction is called before a fan-out that loads a script, which may happen in the middle of a transaction.
// Usually the transaction is then discarded at its node and queued again later. But DISCARD would also end a WATCH. So
// if keys are watched, the transaction stays open, and its Upstream is parked, which means that the fan-out must not
// use that Upstream.
func (r *Router) parkTransaction() {
	if r.main.Queuing() && r.main.Watching() {
		r.main.KeepQueue()
		r.parked = r.current
	}
}

// endFanOut gives the Session an Upstream again. If an Upstream was reserved for an open transaction (Router.parked),
// the Session gets that Upstream back, and any second Upstream that the fan-out has opened to the same shard is closed.
func (r *Router) endFanOut() {
	r.dropFanOut()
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

// news identifies the application's login, its CLIENT TRACKING and the Table. tellAllShards compares two values of this
// type to find out whether any of the three has changed.
type news struct {
	// login changes with each login of the application, and is 0 without one. cache changes with each CLIENT TRACKING.
	login, cache int
	table        *Table
}

// tellAllShards sends the application's login and its CLIENT TRACKING to shards right away. Without it, a shard would
// get them only with its next command. It acts only if the login, the CLIENT TRACKING or the Table has changed since
// its last call. Which shards are told depends on the application:
//
//   - If the application has logged in, every shard is told. The password might change later, and a helper could then
//     no longer log in.
//   - If the application uses BCAST, every shard is told. The application must hear of changes even at a shard to which
//     it sends nothing.
//   - Otherwise only the shards from which the application already gets messages or invalidations are told.
//
// The current Upstream is always left out, because the Session keeps it up to date.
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

// updateTable switches to the Cluster's newest Table. If the routing has changed, it empties the application's cache.
// If the change would make a subscriber miss messages, it has the application's connection closed.
func (r *Router) updateTable() {
	table := r.cluster.Table.Load()
	if table == r.table {
		return
	}
	before := r.table
	r.table = table
	// A shard that gives up a slot tells the application to empty its cache. But that message may arrive after the new
	// owner has already answered a write to the slot, and the cache would be stale in between. So the Router empties
	// the cache as soon as it learns of the change.
	if r.main.CarriesCache() && !table.Equal(before) {
		r.main.Invalidate()
	}
	if r.missesMessages(before) {
		r.endSubscriber()
	}
}

// proceed is called after an event, and does the work that the event has made due, such as the next step of a fan-out.
// The callbacks from the Sessions only record what has happened and leave that work to proceed. Otherwise a Session
// could be called while one of its own methods is still running.
func (r *Router) proceed(now time.Time) {
	for !r.closed {
		r.pruneUpstreams()
		r.endBrokenSubscriber()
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

// pruneUpstreams forgets the Upstreams that have closed. It also closes and forgets an Upstream whose shard has been
// removed from the cluster, once that Upstream has neither subrequests nor subscriptions.
//
// If pruneUpstreams finds an Upstream closed already, it has the application's connection closed too in three cases:
//
//   - The node has closed the Upstream on purpose, as for CLIENT KILL.
//   - The Upstream had subscriptions, so the application would miss messages.
//   - The application uses BCAST and the shard still belongs to the cluster, so the application would miss
//     invalidations.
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

// reset is called when the application's RESET has succeeded. Only the current Upstream has got that command, so reset
// closes all other Upstreams, which still have the old login, settings and subscriptions.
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
