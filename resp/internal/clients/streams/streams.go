// Package streams serves the connections that a proxy's clients share (docs/adr/0075). It gives each stream what a
// socket of its own would have: an address, and a handshake that was checked against the current certificates.
//
// Any goroutine may call its methods.
package streams

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/mux"
	"github.com/redoubtdb/redoubt/internal/base/netio/sockio"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/resp/internal/limits/clientmem"
)

// Host has a node's shared connections.
type Host struct {
	memory  *clientmem.Budget
	windows mux.Budget
	log     *slog.Logger

	mu    sync.Mutex
	conns map[*mux.Conn]*Shared
	addrs map[netip.AddrPort]bool // are those that streams have
}

// NewHost returns a Host without connections.
func NewHost(memory *clientmem.Budget, log *slog.Logger) *Host {
	return &Host{
		memory: memory, windows: mux.Budget{Bytes: memory.WindowBytes}, log: log,
		conns: make(map[*mux.Conn]*Shared), addrs: make(map[netip.AddrPort]bool),
	}
}

// Shared is a connection that has asked for streams.
type Shared struct {
	Conn net.Conn
	// TLS is nil without TLS. Accepted is a time before the handshake.
	TLS      *tls.ConnectionState
	Accepted time.Time
	// Poll, unless it is nil, makes an event loop read the connection.
	Poll func(*mux.Conn)
	// Admit gets each new stream, and must not block.
	Admit func(*Client)
}

// silenceMax is longer than a proxy waits, because a node cannot tell a lost connection from a proxy that stalls.
const silenceMax = 5 * time.Second

// Serve returns when the connection has ended. Once ctx ends, it does so with its last stream.
func (h *Host) Serve(ctx context.Context, shared *Shared) {
	accept := func(s *mux.Stream) {
		shared.Admit(&Client{Stream: s, TLS: shared.TLS, host: h, addr: h.claimAddr(s.RemoteAddr())})
	}
	conn := mux.New(shared.Conn, mux.Config{
		Accept: accept, Polled: shared.Poll != nil, Memory: &h.memory.Used, SilenceMax: silenceMax,
	})
	h.mu.Lock()
	h.conns[conn] = shared
	h.mu.Unlock()
	defer context.AfterFunc(ctx, conn.Retire)()
	if shared.Poll != nil {
		shared.Poll(conn)
	}
	switch err := conn.Run(); {
	case errors.Is(err, mux.ErrSilent):
		h.log.Warn("closing a proxy's connection that has fallen silent", "client", shared.Conn.RemoteAddr())
	case errors.Is(err, mux.ErrProtocol):
		h.log.Debug("closing a shared connection", "client", shared.Conn.RemoteAddr(), "err", err)
	}
	h.mu.Lock()
	delete(h.conns, conn)
	h.mu.Unlock()
}

// Len returns the number of shared connections.
func (h *Host) Len() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.conns)
}

func (h *Host) all() map[*mux.Conn]*Shared {
	h.mu.Lock()
	defer h.mu.Unlock()
	return maps.Clone(h.conns)
}

// stalledAfter is the time for one write from which a peer counts as not reading. A proxy that runs always reads.
const stalledAfter = 2 * time.Second

// Evictable returns the connections whose peers do not read. Ending their streams would not free their output.
func (h *Host) Evictable() (stalled []clientmem.Client) {
	for conn := range h.all() {
		if bytes, age := conn.Backlog(); age > stalledAfter {
			stalled = append(stalled, clientmem.Client{Bytes: int64(bytes), Evict: conn.Close})
		}
	}
	return stalled
}

// WatchCertificates retires the connections whose handshakes might no longer succeed, until ctx ends. config is that of
// the listeners, and now the clock of Shared.Accepted.
func (h *Host) WatchCertificates(ctx context.Context, config *tls.Config, now func() time.Time) {
	known := current(config)
	var changed time.Time
	for tick.Wait(ctx, time.Second) {
		if latest := current(config); latest != known {
			known = latest
			changed = now()
		}
		for conn, shared := range h.all() {
			if shared.TLS != nil && (shared.Accepted.Before(changed) || sockio.Expired(shared.TLS, now())) {
				conn.Retire()
			}
		}
	}
}

// current returns the configuration that a handshake would get, which is another after each change.
func current(config *tls.Config) *tls.Config {
	if config.GetConfigForClient != nil {
		config, _ = config.GetConfigForClient(new(tls.ClientHelloInfo))
	}
	return config
}

const (
	// portMax lies below the ports that kernels give to outgoing connections.
	portMax = 32767
	// portTriesMax fail only for a machine with about as many streams as ports. Two streams then share an address.
	portTriesMax = 64
)

// claimAddr returns the peer's address with a port that no other stream has, so that CLIENT KILL can name one. The port
// is random, because at the standalone port that command also reaches the other nodes.
func (h *Host) claimAddr(peer net.Addr) net.Addr {
	tcp, ok := peer.(*net.TCPAddr)
	if !ok {
		return peer
	}
	own := *tcp
	h.mu.Lock()
	defer h.mu.Unlock()
	for range portTriesMax {
		own.Port = 1 + rand.IntN(portMax)
		if !h.addrs[own.AddrPort()] {
			break
		}
	}
	h.addrs[own.AddrPort()] = true
	return &own
}

// Client is the connection of one client of a proxy.
type Client struct {
	*mux.Stream
	// TLS is that of the shared connection, or nil.
	TLS  *tls.ConnectionState
	host *Host
	addr net.Addr
}

func (c *Client) RemoteAddr() net.Addr { return c.addr }

// NoteLogin lets the client send further ahead.
func (c *Client) NoteLogin() { c.SetBudget(&c.host.windows) }

func (c *Client) Close() error {
	err := c.Stream.Close()
	if tcp, ok := c.addr.(*net.TCPAddr); ok && err == nil {
		c.host.mu.Lock()
		defer c.host.mu.Unlock()
		delete(c.host.addrs, tcp.AddrPort())
	}
	return err
}
