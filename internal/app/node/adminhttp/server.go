package adminhttp

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/cluster/shard"
	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/node/activity"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/netio/sockio"
)

// Options configures a Server. All fields except TLS, LocalOnly and Logger are required.
type Options struct {
	Addr string // listen address
	// Listen, unless it is nil, replaces net.Listen.
	Listen func(network, addr string) (net.Listener, error)
	TLS    *tls.Config
	// LocalOnly gives other machines only what needs no login: the health checks, and the metrics if they are open.
	LocalOnly bool
	// Connect opens a connection to the node's RESP server that appears to come from the given client.
	Connect func(client net.Addr) (net.Conn, error)
	// Users returns the users that are in effect, and Databases the numbers of the databases that have keys.
	Users     func() *acl.Users
	Databases func() []int
	Health    func() Health
	Metrics   http.Handler
	History   History
	// Targets returns the HTTP ports of all members. It fails if the node cannot know them.
	Targets func(ctx context.Context) ([]link.TargetGroup, error)
	// Shards returns the status of all shards, which the caller owns, and OtherShards that of the other shards' members.
	Shards      func(ctx context.Context) slots.Status
	OtherShards func(ctx context.Context) []shard.Members
	// Activity asks all members, and returns reports that the caller owns.
	Activity func() []activity.Report
	// OpenMetrics serves the metrics and the targets without authentication, and Profiles enables pprof. Both may
	// change at any time.
	OpenMetrics, Profiles func() bool
	Logger                *slog.Logger
}

// History supplies the console's charts and events.
type History interface {
	// Run records until ctx ends. The Server calls it once, and Close waits for it.
	Run(ctx context.Context)
	// Window returns the newest span of time as JSON. It is called from any goroutine.
	Window(span time.Duration) ([]byte, error)
}

// Limits of the port.
const (
	connectionsMax  = 256
	headerBytesMax  = 16 << 10
	bodyBytesMax    = 4 << 10
	readTimeout     = 10 * time.Second
	idleTimeout     = 2 * time.Minute
	shutdownTimeout = time.Second
	writeTimeout    = 5 * time.Minute // long enough for a CPU profile
)

// Server serves the HTTP port. Its methods may be called from any goroutine.
type Server struct {
	o           Options
	http        http.Server
	listener    net.Listener
	conns       connections
	running     sync.WaitGroup
	stopHistory context.CancelFunc
	sessions    sessions
	backups     backups
	measuring   sync.Mutex // One measurement of the keys at a time bounds their memory and load.
}

// Listen opens the port and serves it.
func Listen(o Options) (*Server, error) {
	if o.Listen == nil {
		o.Listen = net.Listen
	}
	l, err := o.Listen("tcp", o.Addr)
	if err != nil {
		return nil, fmt.Errorf("http-port: %w", err)
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	ctx, cancel := context.WithCancel(context.Background())
	s := &Server{
		o: o, listener: l, stopHistory: cancel,
		sessions: sessions{open: make(map[string]*session)}, backups: backups{waiting: make(map[string]*download)},
	}
	if o.TLS != nil {
		l = sockio.NewTLSListener(l, o.TLS)
	}
	s.http = http.Server{
		Handler: s.handler(), ReadTimeout: readTimeout, WriteTimeout: writeTimeout, IdleTimeout: idleTimeout,
		MaxHeaderBytes: headerBytesMax, ConnState: s.conns.track, ErrorLog: slog.NewLogLogger(o.Logger.Handler(), slog.LevelDebug),
	}
	s.running.Go(func() { o.History.Run(ctx) })
	s.running.Go(func() {
		if err := s.http.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			s.o.Logger.Error("HTTP server stopped", "err", err)
		}
	})
	return s, nil
}

// Addr returns the listen address.
func (s *Server) Addr() string { return s.listener.Addr().String() }

// Close stops serving. Requests in progress get a second to finish.
func (s *Server) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
	defer cancel()
	err := s.http.Shutdown(ctx)
	if err != nil {
		err = s.http.Close()
	}
	s.stopHistory()
	s.running.Wait()
	return err
}
