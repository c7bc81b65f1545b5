// Package httpapi serves commands over HTTP, in the form that the clients of Upstash speak (docs/adr/0066).
//
// It only translates. Each HTTP connection gets an ordinary RESP session in memory, opened with the connection's own
// address and certificate, and that session decides who may run what. A node and the proxy both supply such sessions.
//
// A request that has begun to run is always answered with a status, because clients repeat one whose connection breaks.
package httpapi

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/netio/reject"
	"github.com/redoubtdb/redoubt/internal/base/netio/sockio"
)

// The limits, which docs/build/HTTP.md lists.
const (
	headerBytesMax = 64 << 10 // includes the path
	bodyBytesMax   = 16 << 20
	commandsMax    = 1 << 16
	replyBytesMax  = 64 << 20 // of all commands of a request, in RESP
)

// timeouts are constant in production. Tests shorten them.
type timeouts struct {
	header, request time.Duration // for a client to send its header, and its whole request
	write           time.Duration // for a client to read writePieceBytes
	idle            time.Duration // between two requests of a connection
	heartbeat       time.Duration // between the comments on an idle stream
	// hangUp is how long a request may run if its client has hung up, which may only have closed its sending side.
	hangUp time.Duration
	notice time.Duration // for net/http to report a hang-up that has arrived
	close  time.Duration // for the last replies to be sent
}

// idleTimeout is above the 10 minutes for which load balancers keep a connection. If the server closed it first, a
// request that is just being sent would fail.
const idleTimeout = 11 * time.Minute

var timeoutsDefault = timeouts{
	header: 10 * time.Second, request: 30 * time.Second, write: 30 * time.Second, idle: idleTimeout,
	heartbeat: 15 * time.Second, hangUp: 250 * time.Millisecond, notice: 50 * time.Millisecond, close: time.Second,
}

// Peer is the client of an HTTP connection.
type Peer struct {
	Remote, Local net.Addr
	TLS           *tls.ConnectionState // nil without TLS
}

// Accounts is all that a login depends on. Two equal values accept the same tokens.
type Accounts struct {
	// Users are resolved.
	Users *acl.Users
	// CertificateField is the setting tls-auth-clients-user.
	CertificateField string
	ProtectedMode    bool
}

// Options configures a Server. Its functions are called from many goroutines.
type Options struct {
	// Connect opens a session, as an end of a pipe that has no buffer. The text of its error is a reply for the client.
	Connect func(Peer) (net.Conn, error)
	// Full reports that no further connection may be accepted.
	Full func() bool
	// Accounts returns the cluster's accounts as they are now, or an error reply. A session that has logged in under
	// equal accounts is spared another login. If it is nil, every request logs in.
	Accounts func(context.Context) (Accounts, error)
	// Index returns the position of the log. It must not wait, and may be nil.
	Index func() uint64
	// MemoryMax limits the bytes that large requests and their replies hold together.
	MemoryMax int64
	Table     *command.Table
	Log       *slog.Logger
}

// Server serves the API. Its methods are safe for concurrent use.
type Server struct {
	o         Options
	timeouts  timeouts
	http      *http.Server
	memory    atomic.Int64 // counts against memoryMax
	memoryMax atomic.Int64
	dropped   atomic.Int64
	// plainToken is the hash of the last token that had a colon, and yet was the default user's password.
	plainToken   atomic.Pointer[[sha256.Size]byte]
	secretTokens secretTokens

	clients     sync.Map // the *client of each net.Conn
	connections atomic.Int64
	served      sync.WaitGroup // counts connections too, so that Close can wait
}

// New returns a Server without listeners.
func New(o Options) *Server { return newServer(o, timeoutsDefault) }

// SetMemoryMax replaces Options.MemoryMax.
func (s *Server) SetMemoryMax(bytes int64) { s.memoryMax.Store(bytes) }

func newServer(o Options, t timeouts) *Server {
	s := &Server{o: o, timeouts: t}
	s.SetMemoryMax(o.MemoryMax)
	s.http = &http.Server{
		Handler: http.HandlerFunc(s.handle), ConnContext: s.addClient, ConnState: s.removeClient,
		MaxHeaderBytes: headerBytesMax, ReadHeaderTimeout: t.header, ReadTimeout: t.request, IdleTimeout: t.idle,
		ErrorLog: slog.NewLogLogger(o.Log.Handler(), slog.LevelDebug), DisableGeneralOptionsHandler: true,
		Protocols: new(http.Protocols),
	}
	s.http.Protocols.SetHTTP1(true) // A session serves one request at a time.
	return s
}

// Serve serves a listener until it is closed. From then on, connections end after their current request.
func (s *Server) Serve(l net.Listener) {
	_ = s.http.Serve(&limitedListener{Listener: l, full: s.o.Full})
	s.http.SetKeepAlivesEnabled(false)
}

// Close sends the last replies, and closes all connections. The owner should end the sessions first, so that the
// requests in flight learn their outcomes. It may be called more than once.
func (s *Server) Close() {
	ctx, cancel := context.WithTimeout(context.Background(), s.timeouts.close)
	defer cancel()
	_ = s.http.Shutdown(ctx)
	_ = s.http.Close()
	s.served.Wait()
}

// Connections returns the number of open HTTP connections.
func (s *Server) Connections() int64 { return s.connections.Load() }

// Dropped returns the number of messages at which a stream has ended, because no event could carry them.
func (s *Server) Dropped() int64 { return s.dropped.Load() }

// client is one HTTP connection. It belongs to that connection's goroutine.
type client struct {
	nc      net.Conn
	peer    Peer
	session *session // nil until a request has logged in
}

func (c *client) endSession() {
	if c.session != nil {
		_ = c.session.conn.Close()
		c.session = nil
	}
}

type clientKey struct{}

func (s *Server) addClient(ctx context.Context, nc net.Conn) context.Context {
	c := &client{nc: nc, peer: Peer{Remote: nc.RemoteAddr(), Local: nc.LocalAddr()}}
	s.clients.Store(nc, c)
	s.connections.Add(1)
	s.served.Add(1)
	return context.WithValue(ctx, clientKey{}, c)
}

func (s *Server) removeClient(nc net.Conn, state http.ConnState) {
	if state != http.StateClosed {
		return
	}
	c, _ := s.clients.LoadAndDelete(nc)
	c.(*client).endSession()
	s.connections.Add(-1)
	s.served.Done()
}

// withCheapCalls spares the reads and writes of a socket the scheduler. net/http knows TLS only by its type.
func withCheapCalls(nc net.Conn) net.Conn {
	if _, secure := nc.(*tls.Conn); secure {
		return nc
	}
	return sockio.Wrap(nc)
}

// limitedListener turns connections away while the owner is full.
type limitedListener struct {
	net.Listener
	full     func() bool
	rejecter reject.Rejecter
}

func (l *limitedListener) Accept() (net.Conn, error) {
	for {
		nc, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if !l.full() {
			return withCheapCalls(nc), nil
		}
		l.rejecter.Reject(nc, Unavailable("ERR max number of clients reached"), reject.Timeout)
	}
}
