package resp

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/resp/internal/callstats"
	"github.com/redoubtdb/redoubt/resp/internal/checks"
	"github.com/redoubtdb/redoubt/resp/internal/commands/replcmd"
	"github.com/redoubtdb/redoubt/resp/internal/events"
	"github.com/redoubtdb/redoubt/resp/internal/inflow"
	"github.com/redoubtdb/redoubt/resp/internal/longread"
	"github.com/redoubtdb/redoubt/resp/internal/reads"
	"github.com/redoubtdb/redoubt/resp/internal/role"
	"github.com/redoubtdb/redoubt/resp/internal/routing"
	"github.com/redoubtdb/redoubt/resp/internal/scripts"
	"github.com/redoubtdb/redoubt/resp/internal/users"
	"github.com/redoubtdb/redoubt/resp/internal/writes"
	"github.com/redoubtdb/redoubt/resp/listen"
	"github.com/redoubtdb/redoubt/resp/pause"
	"github.com/redoubtdb/redoubt/resp/pubsub"
	"github.com/redoubtdb/redoubt/resp/rename"
	"github.com/redoubtdb/redoubt/resp/replication"
	"github.com/redoubtdb/redoubt/resp/sentinel"
	"github.com/redoubtdb/redoubt/resp/stats"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Options configures a Server. Config, Backend, Table and EntryBytesMax are required.
type Options struct {
	Config  *config.Config
	Backend Backend
	// Table must come from BuildTable.
	Table *command.Table
	// EntryBytesMax is the most bytes that one log entry may take. WriteBytesMax, if higher, is the limit of a command or
	// transaction, which the backend then spreads over several entries.
	EntryBytesMax, WriteBytesMax int
	// MemoryLimit is the memory that the process may use, in bytes. It bounds replies. Default the machine's memory.
	MemoryLimit int64
	// OnLargeRead, if not nil, is called when a read that may need large buffers begins, and when it ends.
	OnLargeRead func(running bool)
	// Users come from auth.ConfiguredUsers and may be nil. They seed a cluster that has no users yet.
	Users *acl.Users
	// OnUsersFile, if not nil, gets the users of the ACL file after ACL LOAD and ACL SAVE.
	OnUsersFile func(*acl.Users)
	// TLS serves tls-port.
	TLS    *tls.Config
	Logger *slog.Logger
	// NoEventLoops gives every connection a goroutine, as TLS connections always have.
	NoEventLoops bool
	// Now is the wall clock of TIME, TTL on followers and idle times. Default time.Now.
	Now func() time.Time
}

// Server serves RESP clients. Its methods may be called from any goroutine.
type Server struct {
	cfg             *config.Config
	backend         Backend
	table           *command.Table
	limits          writes.Limits
	requestBytesMax int64 // see requestBytesMax
	tls             *tls.Config
	log             *slog.Logger
	now             func() time.Time
	noLoops         bool
	live            liveSettings
	timeouts        timeouts

	stats   *stats.Counters
	pauses  pause.State
	started time.Time

	mu        sync.Mutex
	listeners []net.Listener
	rejecting chan struct{} // semaphore of rejectConn
	conns     map[int64]*conn
	loops     []*eventLoop
	closed    bool
	wg        sync.WaitGroup // counts connections and background goroutines
	// ctx ends when Close begins, which stops background work. closeDeadline is then the deadline for all writes to
	// clients.
	ctx           context.Context
	cancel        context.CancelFunc
	closeDeadline atomic.Pointer[time.Time]
	nextID        atomic.Int64
	// clientBuffers is the size of all clients' buffers. clientMemoryDefault is its limit if maxmemory-clients is 0.
	clientBuffers       atomic.Int64
	clientMemoryDefault int64
	evicting            atomic.Bool
	replyQuota          *wire.Quota // nil if the memory of the node is unknown
	// inflow and longReads make large writes and long reads take turns.
	inflow    *inflow.Control
	longReads *longread.Limiter
	hub       *pubsub.Hub
	events    *events.Router
	roles     *role.View
	router    *routing.Router
	reads     *reads.Confirmer
	calls     *callstats.Recorder
	checks    checks.Checker
	hangups   hangupWatcher
	backlog   *replication.Backlog
	scripts   *scripts.Node
	users     *users.Registry
	renames   *rename.Map // nil without rename-command
	// sentinelHub has the subscriptions of the Sentinel port.
	sentinelHub *pubsub.Hub
	familyState
}

// timeouts are constant in production. Tests change them, so that a stalled machine cannot decide their outcome.
type timeouts struct{ closeGrace, reject, abortFailover, slotHold time.Duration }

// liveSettings are handles for the settings on the hot path.
type liveSettings struct {
	timeout, maxclients, bulkMax, queryMax, clientsMax, maxmemory config.Live
}

// NewServer returns a server that does not listen yet.
func NewServer(o Options) *Server {
	s := &Server{
		limits: writes.Limits{EntryBytesMax: o.EntryBytesMax, WriteBytesMax: max(o.EntryBytesMax, o.WriteBytesMax)},
		cfg:    o.Config, backend: o.Backend, table: o.Table, tls: o.TLS, log: o.Logger, now: o.Now, noLoops: o.NoEventLoops,
		conns: make(map[int64]*conn), rejecting: make(chan struct{}, rejectsMax),
		clientMemoryDefault: defaultClientMemory(),
	}
	s.replyQuota, s.requestBytesMax = s.newReplyQuota(o.MemoryLimit), requestBytesMax(o)
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.stats = stats.NewCounters(s.backend.KeyCounters, s.cfg.Live("latency-tracking"))
	if s.log == nil {
		s.log = slog.New(slog.DiscardHandler)
	}
	if s.now == nil {
		s.now = time.Now
	}
	s.started = s.now()
	s.timeouts = timeouts{closeGracePeriod, rejectTimeout, replcmd.AbortTimeout, slotHoldTimeout}
	s.live = liveSettings{
		timeout: s.cfg.Live("timeout"), maxclients: s.cfg.Live("maxclients"),
		bulkMax: s.cfg.Live("proto-max-bulk-len"), queryMax: s.cfg.Live("client-query-buffer-limit"),
		clientsMax: s.cfg.Live("maxmemory-clients"), maxmemory: s.cfg.Live("maxmemory"),
	}
	s.inflow, s.longReads = s.newInflow(), newLongReads(o)
	peers := sentinel.NewPeers()
	s.events = events.NewRouter(s.backend, s.cfg, peers.HandleHello)
	s.hub, s.sentinelHub = s.events.Hub, s.events.SentinelHub
	s.backlog = replication.NewBacklog(s.backend, s.cfg, s.stats, s.log)
	s.calls = callstats.NewRecorder(s.stats, s.cfg, s.now)
	s.renames, _ = rename.Parse(s.cfg, s.table) // The owner has validated them.
	s.users = users.New(users.Config{
		Backend: s.backend, Settings: s.cfg, Table: s.table, Renames: s.renames, EntryBytesMax: o.EntryBytesMax,
		Logger: s.log, Now: s.now, Seed: o.Users, OnFile: o.OnUsersFile,
	})
	s.roles, s.reads = role.NewView(s.backend, s.cfg, s.now), reads.NewConfirmer(s.backend, s.cfg)
	s.router = routing.New(s.backend, s.roles, s.cfg)
	s.scripts = scripts.NewNode(scripts.Config{
		Backend: s.backend, Commands: nodeCommands{s}, Table: s.table, Roles: s.roles, Users: s.users,
		Pauses: &s.pauses, Hub: s.hub, BusyAfter: s.cfg.Live("busy-reply-threshold"), Logger: s.log,
	})
	s.checks = checks.Checker{
		Backend: s.backend, Settings: s.cfg, Users: s.users, Roles: s.roles, Router: s.router, Scripts: s.scripts,
		Handles: handles,
	}
	s.familyState.init(s, peers)
	return s
}

// Listen opens the RESP ports that the settings name. An address that is taken is an error.
func (s *Server) Listen() (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.listeners, err = listen.Open(s.cfg, s.tls, s.log)
	return err
}

// Serve accepts connections on what Listen opened. It returns at once.
func (s *Server) Serve() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.noLoops {
		s.loops = startLoops(s)
	}
	s.backend.OnUsers(s.users.Update)
	s.cfg.OnChange("requirepass", func(_, _ string) error {
		if !s.users.Default().NodePass {
			return errors.New("the default user has its own cluster-wide passwords: change them with ACL SETUSER")
		}
		return nil
	})
	s.events.Start()
	s.resetSlotStats()
	s.cfg.OnChange(callstats.SlotStatsSetting, func(_, _ string) error { s.resetSlotStats(); return nil })
	s.hangups.start(s)
	for _, l := range s.listeners {
		s.wg.Go(func() { listen.Accept(l, s.log, s.admit) })
	}
	s.wg.Go(func() { s.users.Watch(s.ctx, func() { s.enforceACL(nil) }) })
	s.wg.Go(s.watchSlots)
	s.wg.Go(s.cron)
	s.wg.Go(func() { s.sentinels.PublishEvents(s.ctx) })
	s.wg.Go(func() { s.sentinels.Announce(s.ctx) })
}

// forEachConn runs f on every connection.
func (s *Server) forEachConn(f func(*conn)) {
	s.mu.Lock()
	all := slices.AppendSeq(make([]*conn, 0, len(s.conns)), maps.Values(s.conns))
	s.mu.Unlock()
	for _, c := range all {
		f(c)
	}
}

// closeIdle applies the setting timeout to connections in event loops. The others use a read deadline.
func (s *Server) closeIdle() {
	limit := s.live.timeout.Duration()
	if limit <= 0 {
		return
	}
	s.forEachConn(func(c *conn) {
		if c.ev.loop != nil {
			c.closeIdle(limit)
		}
	})
}

// closeGracePeriod is how long Close lets clients read their replies, and lets scripts and peer requests finish.
const closeGracePeriod = time.Second

// Close stops accepting, lets every connection answer what it has read, and waits for them to close. After timeout it
// kills the remaining ones. It may be called more than once.
func (s *Server) Close(timeout time.Duration) {
	s.mu.Lock()
	s.closed = true
	listeners := s.listeners
	s.mu.Unlock()
	end := time.Now().Add(min(timeout, s.timeouts.closeGrace))
	s.closeDeadline.CompareAndSwap(nil, &end)
	s.cancel()
	listen.Close(listeners)
	s.pauses.Close()
	s.forEachConn(func(c *conn) {
		c.setWriteTimeout(0)
		c.closeWhenAnswered()
	})
	done := make(chan struct{})
	go func() { s.wg.Wait(); close(done) }()
	graceOver, deadline := time.After(s.timeouts.closeGrace), time.After(timeout)
	for open := true; open; {
		select {
		case <-done:
			open = false
		case <-graceOver:
			s.forEachConn(func(c *conn) {
				if c.cancel(); c.out.Active.Load() { // The client is not reading.
					c.out.Close()
					c.kill()
				}
			})
		case <-deadline:
			s.forEachConn(func(c *conn) { c.kill() })
		}
	}
	s.mu.Lock()
	loops := s.loops
	s.loops = nil
	s.mu.Unlock()
	for _, l := range loops {
		l.close()
	}
	s.hangups.close()
}

// background runs f on a goroutine that Close waits for, so f must return soon after s.ctx ends. It returns false,
// without running f, if the server is closed.
func (s *Server) background(f func()) bool {
	s.mu.Lock() // orders wg with Close
	defer s.mu.Unlock()
	if !s.closed {
		s.wg.Go(f)
	}
	return !s.closed
}
