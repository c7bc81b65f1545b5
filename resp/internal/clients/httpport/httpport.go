// Package httpport joins package httpapi to a node: it gives the API sessions, the node's users, and a share of
// maxclients (docs/adr/0066). Any goroutine may use a Port.
package httpport

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/middle/httpapi"
	"github.com/redoubtdb/redoubt/resp/internal/clients/socket"
	"github.com/redoubtdb/redoubt/resp/internal/features/users"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
	"github.com/redoubtdb/redoubt/resp/internal/request/catchup"
	"github.com/redoubtdb/redoubt/resp/stats"
)

const (
	// Large requests may hold memoryMax bytes, or the process's limit divided by memoryDivisor if that is less.
	memoryMax     = 512 << 20
	memoryDivisor = 8
	// catchUpRoundsMax is how often a request waits for a node that is behind its leader, as a login does.
	catchUpRoundsMax = 4
)

var errStopping = errors.New("CLUSTERDOWN the request was not executed: the node is stopping")

// Backend is the Raft node. resp.Backend describes the methods.
type Backend interface {
	catchup.Backend
	Leading() bool
	AppliedIndex() uint64
}

// Config configures a Port.
type Config struct {
	Backend  Backend
	Settings *config.Config
	Users    *users.Registry
	Table    *command.Table
	Log      *slog.Logger
	Counters *stats.Counters
	// MemoryLimit is the memory that the process may use, in bytes, or 0 if it has no limit.
	MemoryLimit int64
	// Attach starts a session, or returns the reply that refuses it.
	Attach func(*socket.Pipe) error
	// Full reports that maxclients is reached. It is called with Lock held.
	Full func() bool
	Lock sync.Locker
}

// Port serves the HTTP API of a node.
type Port struct {
	*httpapi.Server
	c Config
	// barrier is not that of logins, which a stranger's wrong passwords slow down.
	barrier  *catchup.Barrier
	sessions atomic.Int64
}

// New returns a Port of a server that stops when serving ends.
func New(serving context.Context, c Config) *Port {
	p := &Port{c: c, barrier: catchup.New(serving, c.Backend)}
	p.Server = httpapi.New(httpapi.Options{
		Connect: p.connect, Full: p.full, Accounts: p.accounts, Table: c.Table, Log: c.Log, Index: c.Backend.AppliedIndex,
	})
	p.SetMemoryLimit(c.MemoryLimit)
	return p
}

// SetMemoryLimit replaces Config.MemoryLimit.
func (p *Port) SetMemoryLimit(bytes int64) {
	p.SetMemoryMax(min(cmp.Or(bytes/memoryDivisor, memoryMax), memoryMax))
}

// Sessionless returns the number of HTTP connections without a session. They count against maxclients too, because each
// takes a file descriptor.
func (p *Port) Sessionless() int64 { return max(p.Connections()-p.sessions.Load(), 0) }

// full counts a connection that has arrived, as rejected or as accepted.
func (p *Port) full() bool {
	p.c.Lock.Lock()
	defer p.c.Lock.Unlock()
	if p.c.Full() {
		p.c.Counters.Rejected.Add(1)
		return true
	}
	p.c.Counters.Connections.Add(1)
	return false
}

func (p *Port) connect(peer httpapi.Peer) (net.Conn, error) {
	client, server := socket.NewPipe(peer.Remote)
	server.Local = peer.Local
	server.TLS = peer.TLS
	server.OnClose = func() { p.sessions.Add(-1) }
	p.sessions.Add(1)
	if err := p.c.Attach(server); err != nil {
		_ = server.Close()
		if err.Error() != users.ErrProtected {
			err = errStopping
		}
		return nil, err
	}
	return client, nil
}

// accounts makes a follower catch up first, so that no request passes with a password whose change was acknowledged.
func (p *Port) accounts(ctx context.Context) (httpapi.Accounts, error) {
	for round := 1; !p.c.Backend.Leading() && p.barrier.Wait(ctx); round++ {
		if round == catchUpRoundsMax {
			return httpapi.Accounts{}, errors.New(role.ErrLoading)
		}
	}
	return httpapi.Accounts{
		Users:            p.c.Users.Accounts().Logins,
		CertificateField: p.c.Settings.String("tls-auth-clients-user"),
		ProtectedMode:    p.c.Settings.Bool("protected-mode"),
	}, nil
}
