package tracking

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/resp/internal/clients/output"
)

// Conn is a client's connection. Its methods are called under the Table's lock, from any goroutine.
type Conn interface {
	output.Receiver
	ID() int64
	Closed() bool
	// AcceptsInvalidation reports whether the client's protocol can carry one now.
	AcceptsInvalidation(redirected bool) bool
	// TracksReads reports whether the current command's keys are to be tracked. It is only called while the
	// connection's owner waits for that command.
	TracksReads() bool
}

// Table holds the tracked keys and prefixes of all clients of a node.
type Table struct {
	maxKeys  config.Live
	delivery func() output.Delivery
	active   atomic.Bool // set while any client is tracking

	mu      sync.Mutex // guards the rest, and the fields of each Client
	clients map[command.Reply]*Client
	keys    map[string]trackedClients
	items   int // number of pairs of key and client
	prefixes
}

// Client is the tracking state of one connection. Its owner may read the options without a lock.
type Client struct {
	reply                        command.Reply // identifies the connection in events
	c                            Conn
	redirect                     Conn // nil without REDIRECT
	Bcast, OptIn, OptOut, noloop bool
	broken                       bool // an invalidation was lost because redirect has closed
	ended                        bool
	hasRead                      bool                // a key has been tracked for it
	keys                         map[string]struct{} // keys that it may have cached
	prefixes                     map[string]struct{}
	prefixBytes                  int
	OnRead                       func(*command.Call) // for command.ReadOptions
}

// trackedClients is the set of clients that may have cached a key. The common case of one client needs no map.
type trackedClients struct {
	one  *Client
	more map[*Client]struct{}
}

func (h *trackedClients) len() int {
	if h.one == nil {
		return len(h.more)
	}
	return 1 + len(h.more)
}

func (h *trackedClients) each(f func(*Client)) {
	if h.one != nil {
		f(h.one)
	}
	for client := range h.more {
		f(client)
	}
}

func (h *trackedClients) add(client *Client) {
	if h.len() == 0 {
		h.one = client
		return
	}
	if h.more == nil {
		h.more = make(map[*Client]struct{}, 1)
	}
	h.more[client] = struct{}{}
}

func (h *trackedClients) remove(client *Client) (was bool) {
	if h.one == client {
		h.one = nil
		return true
	}
	_, was = h.more[client]
	delete(h.more, client)
	return was
}

// NewTable returns an empty table. maxKeys is tracking-table-max-keys.
func NewTable(maxKeys config.Live, delivery func() output.Delivery) *Table {
	return &Table{
		maxKeys: maxKeys, delivery: delivery,
		clients: make(map[command.Reply]*Client), keys: make(map[string]trackedClients),
	}
}

// Enable starts tracking for a connection, or changes its options. Before the connection reads again, the caller must
// have subscribed to command.EventTracking.
func (t *Table) Enable(c Conn, reply command.Reply, o *Options) *Client {
	t.mu.Lock()
	defer t.mu.Unlock()
	client := t.clients[reply]
	if client == nil {
		client = &Client{c: c, reply: reply, keys: make(map[string]struct{}), prefixes: make(map[string]struct{})}
		client.OnRead = func(call *command.Call) { t.read(client, call) }
		t.clients[reply] = client
		t.active.Store(true)
	}
	client.redirect, client.broken = o.Redirect, false
	client.Bcast, client.OptIn, client.OptOut, client.noloop = o.Bcast, o.OptIn, o.OptOut, o.NoLoop
	for _, p := range o.added() {
		t.addPrefix(client, p)
	}
	return client
}

// keysPerLockMax limits the keys removed under one hold of the lock, because applying the log waits for it.
const keysPerLockMax = 1000

// Disable ends tracking for a client, and reports whether it was the last one.
func (t *Table) Disable(client *Client) (last bool) {
	t.mu.Lock()
	client.ended = true
	delete(t.clients, client.reply)
	for p := range client.prefixes {
		t.dropPrefix(client, p)
	}
	last = len(t.clients) == 0
	t.active.Store(!last)
	t.mu.Unlock()
	for t.untrack(client) {
	}
	return last
}

// untrack removes a batch of a disabled client's keys, and reports whether more remain.
func (t *Table) untrack(client *Client) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := 0
	for key := range client.keys {
		if n++; n > keysPerLockMax {
			return true
		}
		delete(client.keys, key)
		if h := t.keys[key]; h.remove(client) {
			t.put(key, h)
			t.items--
		}
	}
	return false
}

func (t *Table) put(key string, h trackedClients) {
	if h.len() == 0 {
		delete(t.keys, key)
		return
	}
	t.keys[key] = h
}

// read tracks the keys of a call. The state machine calls it.
func (t *Table) read(client *Client, call *command.Call) {
	refs, err := call.Spec.FindKeys(call.Args)
	if err != nil {
		return // The call has no keys.
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, ref := range refs {
		t.track(client, call.Args[ref.Pos])
	}
	t.evict(len(refs) + keysPerLockMax)
}

func (t *Table) track(client *Client, key []byte) {
	if _, found := client.keys[string(key)]; found || client.ended {
		return
	}
	client.hasRead = true
	name := string(key)
	h := t.keys[name]
	h.add(client)
	t.keys[name], client.keys[name] = h, struct{}{}
	t.items++
}

// evict invalidates a batch of keys while the table exceeds tracking-table-max-keys, and reports whether it still does.
func (t *Table) evict(some int) bool {
	limit := int(t.maxKeys.Int())
	if limit == 0 || len(t.keys) <= limit {
		return false
	}
	d := t.delivery()
	for key := range t.keys {
		if some--; some < 0 || len(t.keys) <= limit {
			break
		}
		t.invalidate(&d, key, nil)
	}
	return len(t.keys) > limit
}

// Shrink evicts keys after tracking-table-max-keys was lowered.
func (t *Table) Shrink() {
	for again := true; again; {
		t.mu.Lock()
		again = t.evict(keysPerLockMax)
		t.mu.Unlock()
	}
}

// HandleEvent takes an event of the class command.EventTracking. Broadcast must follow the last one of an entry.
func (t *Table) HandleEvent(d *output.Delivery, e *command.Event) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch e.Class {
	case command.EventChange:
		t.note(e)
		t.invalidate(d, e.Key, e.By)
	case command.EventFlush:
		t.flushed(d)
	case command.EventRead:
		if client := t.clients[e.By]; client != nil && client.c.TracksReads() { // Its owner is waiting for this entry.
			t.track(client, []byte(e.Key))
			t.evict(1 + keysPerLockMax)
		}
	}
}

// invalidate sends an invalidation for a changed key to the clients that have cached it, and stops tracking it for
// them. A client that asked for NOLOOP gets none for its own write and stays tracked, because it may have cached what
// it wrote.
func (t *Table) invalidate(d *output.Delivery, key string, by command.Reply) {
	h, found := t.keys[key]
	if !found {
		return
	}
	var stay trackedClients
	inv := output.Invalidation{Keys: []string{key}, Bytes: int64(len(key))}
	h.each(func(client *Client) {
		if client.noloop && client.is(by) {
			stay.add(client)
			return
		}
		t.send(d, client, &inv)
		delete(client.keys, key)
	})
	t.items -= h.len() - stay.len()
	t.put(key, stay)
}

// is reports whether a Reply is the connection's.
func (client *Client) is(by command.Reply) bool { return by == client.reply }

// flushed tells all clients to drop their caches. As in Redis that includes those with NOLOOP.
func (t *Table) flushed(d *output.Delivery) {
	var inv output.Invalidation
	for _, client := range t.clients {
		t.send(d, client, &inv)
		client.keys = make(map[string]struct{})
	}
	t.keys, t.items = make(map[string]trackedClients), 0
}

// InvalidateAll tells one client to drop its whole cache.
func (t *Table) InvalidateAll(client *Client) {
	t.mu.Lock()
	defer t.mu.Unlock()
	d := t.delivery()
	t.send(&d, client, &output.Invalidation{})
}

// InvalidateDependents tells every client that may have cached something to drop its whole cache.
func (t *Table) InvalidateDependents() {
	t.mu.Lock()
	defer t.mu.Unlock()
	d := t.delivery()
	for _, client := range t.clients {
		if client.isDependent() {
			t.send(&d, client, &output.Invalidation{})
		}
	}
}

// isDependent reports whether the client relies on invalidations.
func (c *Client) isDependent() bool { return c.hasRead || c.Bcast || c.redirect != nil }

// EachDependent calls f for the connections that rely on invalidations, and for those that get them on their behalf. It
// leaves out one that has only turned tracking on, as libraries do for their connections to Sentinels too. f must not
// call the Table.
func (t *Table) EachDependent(f func(Conn)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, client := range t.clients {
		if client.redirect != nil {
			f(client.redirect)
		}
		if client.isDependent() {
			f(client.c)
		}
	}
}

// send queues an invalidation for a connection, or for the one that it redirects them to.
func (t *Table) send(d *output.Delivery, client *Client, inv *output.Invalidation) {
	to := client.c
	switch {
	case client.ended:
		return
	case client.redirect == nil:
	case client.redirect.Closed():
		client.broken = true
		inv = &output.Invalidation{Broken: client.redirect.ID()}
	default:
		to = client.redirect
		redirected := *inv
		redirected.Redirected = true
		inv = &redirected
	}
	if to.AcceptsInvalidation(inv.Redirected) {
		d.Send(to, output.Push{Invalidation: inv})
	}
}

// Stats are for INFO and CLIENT LIST.
type Stats struct{ Clients, Keys, Items, Prefixes int }

// Stats counts what the table holds.
func (t *Table) Stats() Stats {
	t.mu.Lock()
	defer t.mu.Unlock()
	return Stats{len(t.clients), len(t.keys), t.items, len(t.prefixes.named)}
}

// Describe returns a connection's tracking flags and redir field for CLIENT LIST.
func (t *Table) Describe(reply command.Reply) (letters string, redirect int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	client := t.clients[reply]
	if client == nil {
		return "", -1
	}
	letters = "t"
	if client.broken {
		letters += "R"
	}
	if client.Bcast {
		letters += "B"
	}
	return letters, client.RedirectID()
}

// RedirectID returns the id of the connection that gets the invalidations, or 0 without REDIRECT.
func (client *Client) RedirectID() int64 {
	if client.redirect == nil {
		return 0
	}
	return client.redirect.ID()
}

// Info returns the fields of CLIENT TRACKINGINFO. client is nil if tracking is off.
func (t *Table) Info(client *Client, caching bool) (flags []string, redirect int64, prefixes []string) {
	if client == nil {
		return []string{"off"}, -1, nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, f := range []struct {
		name string
		set  bool
	}{
		{"on", true}, {"bcast", client.Bcast},
		{"optin", client.OptIn}, {"caching-yes", client.OptIn && caching},
		{"optout", client.OptOut}, {"caching-no", client.OptOut && caching},
		{"noloop", client.noloop}, {"broken_redirect", client.broken},
	} {
		if f.set {
			flags = append(flags, f.name)
		}
	}
	return flags, client.RedirectID(), slices.Sorted(maps.Keys(client.prefixes))
}

// Active reports whether any client tracks. It takes no lock.
func (t *Table) Active() bool { return t.active.Load() }
