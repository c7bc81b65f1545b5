// Package resolve connects to nodes by name without depending on the name server. Elections, probes and status requests
// have timeouts of a fraction of a second, and a slow or failing lookup says nothing about the node that they are for.
// Every connection therefore asks anew, because nodes move, but uses the last answer if a new one is late or negative.
// A stale address is harmless, since the handshake verifies who answers.
package resolve

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/network"
)

const (
	// answerWait is how long after its start a lookup is waited for if there is an earlier answer.
	answerWait    = 50 * time.Millisecond
	lookupTimeout = 30 * time.Second
	// hostsMax limits the remembered names. At the limit an arbitrary one is forgotten.
	hostsMax = 4096
)

// ErrUnresolved means that no address is known for a name, so no connection was attempted.
var ErrUnresolved = errors.New("the name is not resolved")

// Resolver remembers the addresses of host names. It is safe for concurrent use.
type Resolver struct {
	// Lookup is the name server. It must return when the owner of the Resolver closes.
	Lookup func(ctx context.Context, host string) ([]string, error)
	// Spawn runs a lookup, which may outlive the caller that needed it. It returns false if the owner is closed.
	Spawn func(func()) bool
	// Network, if set, replaces TCP.
	Network network.Network

	mu    sync.Mutex
	hosts map[string]*host
}

// host is guarded by Resolver.mu.
type host struct {
	ips     []string // the last answer, beginning with the address that last accepted a connection; never modified
	running *lookup  // or nil
}

type lookup struct {
	began time.Time
	done  chan struct{}
	err   error // set before done is closed
}

// Dial connects to addr, at whichever address of its host answers. If the name has never been resolved, it waits
// for that as long as ctx allows.
func (r *Resolver) Dial(ctx context.Context, addr string) (net.Conn, error) {
	return r.dial(ctx, addr, true)
}

// DialKnown is like Dial, but never waits long for the name server. It returns ErrUnresolved instead.
func (r *Resolver) DialKnown(ctx context.Context, addr string) (net.Conn, error) {
	return r.dial(ctx, addr, false)
}

func (r *Resolver) dial(ctx context.Context, addr string, patient bool) (net.Conn, error) {
	d := net.Dialer{KeepAlive: -1}
	name, port, err := net.SplitHostPort(addr)
	if _, notIP := netip.ParseAddr(name); err != nil || name == "" || notIP == nil {
		return network.Dial(ctx, r.Network, &d, addr)
	}
	ips, err := r.resolve(ctx, name, patient)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnresolved, err)
	}
	conn, ip, err := network.DialAny(ctx, r.Network, &d, ips, port)
	if err == nil {
		r.prefer(name, ip)
	}
	return conn, err
}

var errLate = errors.New("the name server has not answered yet")

// resolve returns at least one address, or an error.
func (r *Resolver) resolve(ctx context.Context, name string, patient bool) ([]string, error) {
	h, l, known := r.begin(name)
	var late <-chan time.Time
	if known || !patient {
		late = time.After(time.Until(l.began.Add(answerWait)))
	}
	err := errLate
	select {
	case <-l.done:
		err = l.err
	case <-late:
	case <-ctx.Done():
		err = ctx.Err()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(h.ips) > 0 {
		return h.ips, nil
	}
	return nil, err
}

// begin starts a lookup unless one is running, and reports whether there is an earlier answer.
func (r *Resolver) begin(name string) (h *host, l *lookup, known bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	h = r.hostLocked(name)
	if l = h.running; l == nil {
		l = &lookup{began: time.Now(), done: make(chan struct{})}
		if r.Spawn(func() { r.run(name, h, l) }) {
			h.running = l
		} else {
			l.err = net.ErrClosed
			close(l.done)
		}
	}
	return h, l, len(h.ips) > 0
}

func (r *Resolver) hostLocked(name string) *host {
	if h := r.hosts[name]; h != nil {
		return h
	}
	if r.hosts == nil {
		r.hosts = make(map[string]*host)
	}
	for other := range r.hosts {
		if len(r.hosts) < hostsMax {
			break
		}
		delete(r.hosts, other)
	}
	r.hosts[name] = new(host)
	return r.hosts[name]
}

func (r *Resolver) run(name string, h *host, l *lookup) {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	ips, err := r.Lookup(ctx, name)
	if err == nil && len(ips) == 0 {
		err = &net.DNSError{Err: "no addresses", Name: name, IsNotFound: true}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil {
		if len(h.ips) > 0 {
			ips = moveToFront(ips, h.ips[0])
		}
		h.ips = ips
	}
	h.running, l.err = nil, err
	close(l.done)
}

func (r *Resolver) prefer(name, ip string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if h := r.hosts[name]; h != nil {
		h.ips = moveToFront(h.ips, ip)
	}
}

// moveToFront does not modify ips.
func moveToFront(ips []string, ip string) []string {
	i := slices.Index(ips, ip)
	if i <= 0 {
		return ips
	}
	return slices.Concat(ips[i:i+1], ips[:i], ips[i+1:])
}
