package resp

import (
	"context"
	"crypto/tls"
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
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/netio/network"
	"github.com/redoubtdb/redoubt/internal/base/netio/reject"
	"github.com/redoubtdb/redoubt/resp/internal/clients/clientid"
	"github.com/redoubtdb/redoubt/resp/internal/clients/hangup"
	"github.com/redoubtdb/redoubt/resp/internal/clients/httpport"
	"github.com/redoubtdb/redoubt/resp/internal/clients/streams"
	"github.com/redoubtdb/redoubt/resp/internal/commands/replcmd"
	"github.com/redoubtdb/redoubt/resp/internal/features/elsewhere"
	"github.com/redoubtdb/redoubt/resp/internal/features/events"
	"github.com/redoubtdb/redoubt/resp/internal/features/scripts"
	"github.com/redoubtdb/redoubt/resp/internal/features/users"
	"github.com/redoubtdb/redoubt/resp/internal/limits/clientmem"
	"github.com/redoubtdb/redoubt/resp/internal/limits/pacing"
	"github.com/redoubtdb/redoubt/resp/internal/limits/pause"
	"github.com/redoubtdb/redoubt/resp/internal/observe/audit"
	"github.com/redoubtdb/redoubt/resp/internal/observe/callstats"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
	"github.com/redoubtdb/redoubt/resp/internal/request/catchup"
	"github.com/redoubtdb/redoubt/resp/internal/request/checks"
	"github.com/redoubtdb/redoubt/resp/internal/request/reads"
	"github.com/redoubtdb/redoubt/resp/internal/request/routing"
	"github.com/redoubtdb/redoubt/resp/internal/request/writes"
	"github.com/redoubtdb/redoubt/resp/listen"
	"github.com/redoubtdb/redoubt/resp/rename"
	"github.com/redoubtdb/redoubt/resp/replication"
	"github.com/redoubtdb/redoubt/resp/sentinel"
	"github.com/redoubtdb/redoubt/resp/stats"
)

// Options configures a Server. Config, Backend, Table and EntryBytesMax are required.
type Options struct {
	Config  *config.Config
	Backend Backend
	// Table must come from BuildTable.
	Table *command.Table
	// EntryBytesMax is the most bytes that one log entry may take. WriteBytesMax, if higher, is the limit of a command
	// or transaction, which the backend then spreads over several entries.
	EntryBytesMax, WriteBytesMax int
	// MemoryLimit is the memory that the process may use, in bytes. It bounds replies. Default the machine's memory.
	MemoryLimit int64
	// OnLargeRead, if not nil, is called when a read that may need large buffers begins, and when it ends.
	OnLargeRead func(running bool)
	// Users come from auth.ConfiguredUsers and may be nil. They seed a cluster that has no users yet.
	Users *acl.Users
	// OnUsersFile, if not nil, gets the users of the ACL file after ACL LOAD and ACL SAVE.
	OnUsersFile func(*acl.Users)
	// Cluster is nil for a server that stands alone.
	Cluster Cluster
	// AwaitsRestore, if not nil, reports that the cluster serves no data before its first restore. It must be cheap.
	AwaitsRestore func() bool
	// TLS serves the client ports whose settings begin with tls.
	TLS    *tls.Config
	Logger *slog.Logger
	// NoEventLoops gives every connection a goroutine.
	NoEventLoops bool
	// Network, if set, replaces TCP. Simulations use it. Its connections cannot be polled, so it implies NoEventLoops.
	Network network.Network
	// Now is the wall clock of TIME, TTL on followers and idle times. Default time.Now.
	Now func() time.Time
}

// Server serves RESP clients. Its methods may be called from any goroutine.
type Server struct {
	cfg      *config.Config
	backend  Backend
	standIn  replication.StandIn // the backend, if it is one
	table    *command.Table
	renames  *rename.Map // nil without rename-command
	limits   writes.Limits
	log      *slog.Logger
	now      func() time.Time
	live     liveSettings
	timeouts timeouts

	life lifeCycle
	// ctx ends when Close begins, which stops background work.
	ctx context.Context

	checks  checks.Checker
	users   *users.Registry
	roles   *role.View
	router  *routing.Router
	reads   *reads.Confirmer
	scripts *scripts.Node
	pauses  pause.State
	hangups *hangup.Watcher
	events  *events.Router
	backlog *replication.Backlog
	memory  memoryState
	stats   *stats.Counters
	calls   *callstats.Recorder
	familyState
}

// lifeCycle is what Listen and Serve start, and Close ends.
type lifeCycle struct {
	started  time.Time
	tls      *tls.Config
	network  network.Network
	noLoops  bool
	ids      *clientid.Source
	rejecter reject.Rejecter
	denied   atomic.Int32 // counts the connections of serveDenied
	pacer    *pacing.Pacer
	http     *httpport.Port
	// elsewhere knows the subscribers of the other members.
	elsewhere *elsewhere.Directory
	streams   *streams.Host
	cancel    context.CancelFunc // ends Server.ctx
	// closeDeadline is the deadline for all writes to clients once Close has begun.
	closeDeadline atomic.Pointer[time.Time]

	mu        sync.Mutex
	listeners []net.Listener
	conns     map[int64]*conn
	loops     []*eventLoop
	closed    bool
	wg        sync.WaitGroup // counts connections and background goroutines
}

// timeouts are constant in production. Tests change them, so that a stalled machine cannot decide their outcome.
type timeouts struct{ closeGrace, reject, abortFailover, slotHold, departure time.Duration }

// liveSettings are handles for the settings on the hot path.
type liveSettings struct {
	timeout, maxclients, bulkMax, queryMax config.Live
}

// NewServer returns a server that does not listen yet.
func NewServer(o Options) *Server {
	s := &Server{cfg: o.Config, backend: o.Backend, table: o.Table, log: o.Logger, now: o.Now}
	s.standIn, _ = o.Backend.(replication.StandIn)
	s.limits = writes.Limits{EntryBytesMax: o.EntryBytesMax, WriteBytesMax: max(o.EntryBytesMax, o.WriteBytesMax)}
	s.life = lifeCycle{
		tls: o.TLS, network: o.Network, noLoops: o.NoEventLoops || o.Network != nil,
		conns: make(map[int64]*conn), ids: clientid.NewSource(),
	}
	s.ctx, s.life.cancel = context.WithCancel(context.Background())
	s.stats = stats.NewCounters(s.backend.KeyCounters, s.cfg.Live("latency-tracking"))
	if s.log == nil {
		s.log = slog.New(slog.DiscardHandler)
	}
	if s.now == nil {
		s.now = time.Now
	}
	s.life.started = s.now()
	s.timeouts = timeouts{closeGracePeriod, reject.Timeout, replcmd.AbortTimeout, slotHoldTimeout, killTimeout}
	s.live = liveSettings{
		timeout: s.cfg.Live("timeout"), maxclients: s.cfg.Live("maxclients"),
		bulkMax: s.cfg.Live("proto-max-bulk-len"), queryMax: s.cfg.Live("client-query-buffer-limit"),
	}
	s.memory.Budget = clientmem.New(clientmem.Config{
		Settings: s.cfg, MemoryLimit: o.MemoryLimit, EntryBytesMax: o.EntryBytesMax, OnLargeRead: o.OnLargeRead,
		DatasetBytes: func() int64 { return s.backend.MemoryInfo().Used }, Clients: s.evictable,
	})
	s.life.pacer = pacing.New()
	s.life.streams = streams.NewHost(s.memory.Budget, s.log)
	s.hangups = hangup.NewWatcher(s.backend, s.background)
	peers := sentinel.NewPeers()
	s.events = events.NewRouter(s.backend, s.cfg, s.log, peers.HandleHello)
	s.life.elsewhere = elsewhere.New(s.backend, s.events.Hub)
	if s.cfg.HasStandalonePort() {
		s.events.KeepHistory(int64(link.KeptBytesMax(o.MemoryLimit)), s.now)
	}
	s.backlog = replication.NewBacklog(s.backend, s.cfg, s.stats, s.log)
	if s.standIn != nil {
		s.standIn.UseStream(s.backlog.Stream())
	}
	s.calls = callstats.NewRecorder(s.stats, s.cfg, s.now)
	s.calls.Audit = audit.New(s.backend, s.table, s.log, s.now)
	s.calls.Writes = s.backend.WriteTimes
	s.renames, _ = rename.Parse(s.cfg, s.table) // The owner has validated them.
	s.users = users.New(users.Config{
		Backend: s.backend, Settings: s.cfg, Table: s.table, Renames: s.renames, EntryBytesMax: o.EntryBytesMax,
		Logger: s.log, Now: s.now, Seed: o.Users, OnFile: o.OnUsersFile, Cluster: o.Cluster,
		Barrier: catchup.New(s.ctx, s.backend),
	})
	s.roles = role.NewView(s.backend, s.cfg, s.now)
	s.reads = reads.NewConfirmer(s.backend, s.cfg)
	s.router = routing.New(s.backend, s.roles, s.cfg)
	s.scripts = scripts.NewNode(scripts.Config{
		Backend: s.backend, Commands: nodeCommands{s}, Table: s.table, Roles: s.roles, Users: s.users,
		Pauses: &s.pauses, Hub: s.events.Hub, BusyAfter: s.cfg.Live("busy-reply-threshold"), Logger: s.log,
		Members: s.otherMembers(), Elsewhere: s.life.elsewhere,
	})
	s.checks = checks.Checker{
		Backend: s.backend, Settings: s.cfg, Users: s.users, Roles: s.roles, Router: s.router, Scripts: s.scripts,
		Handles: handles, AwaitsRestore: o.AwaitsRestore,
	}
	s.life.http = httpport.New(s.ctx, httpport.Config{
		Backend: s.backend, Settings: s.cfg, Users: s.users, Table: s.table, Log: s.log, MemoryLimit: o.MemoryLimit,
		Attach: s.attach, Full: s.full, Lock: &s.life.mu, Counters: s.stats,
	})
	s.familyState.init(s, peers)
	return s
}

// Listen opens the RESP ports that the settings name. An address that is taken is an error.
func (s *Server) Listen() (err error) {
	s.life.mu.Lock()
	defer s.life.mu.Unlock()
	s.life.listeners, err = listen.OpenOn(s.life.network, s.cfg, s.life.tls, s.log)
	return err
}

// AddListeners has the server serve and close further listeners. It may be called between Listen and Serve.
func (s *Server) AddListeners(more ...net.Listener) {
	s.life.mu.Lock()
	defer s.life.mu.Unlock()
	s.life.listeners = append(s.life.listeners, more...)
}

// Serve accepts connections on what Listen opened. It returns at once.
func (s *Server) Serve() {
	s.life.mu.Lock()
	defer s.life.mu.Unlock()
	if !s.life.noLoops {
		s.life.loops = startLoops(s)
	}
	s.backend.OnUsers(s.users.Update)
	s.cfg.OnChange("requirepass", func(_, _ string) error { s.users.UpdateOwn(); return nil })
	s.events.Start()
	s.resetSlotStats()
	s.cfg.OnChange(callstats.SlotStatsSetting, func(_, _ string) error { s.resetSlotStats(); return nil })
	if s.life.network == nil {
		if err := s.hangups.Start(); err != nil {
			s.log.Warn("cannot detect disconnects of blocked clients", "err", err)
		}
	}
	for _, l := range s.life.listeners {
		s.life.wg.Go(func() { s.accept(l) })
	}
	s.life.wg.Go(func() { s.users.Watch(s.ctx, func() { s.enforceACL(nil) }) })
	s.life.wg.Go(s.watchSlots)
	s.life.wg.Go(s.cron)
	s.life.wg.Go(func() { s.events.Watch(s.ctx) })
	if s.cfg.HasStandalonePort() && s.life.tls != nil {
		s.life.wg.Go(func() { s.life.streams.WatchCertificates(s.ctx, s.life.tls, s.now) })
	}
	if s.cfg.HasStandalonePort() {
		s.life.wg.Go(func() { s.life.elsewhere.Run(s.ctx) })
		s.life.wg.Go(func() { s.roles.DismissWhenCutOff(s.ctx, s.closeClients) })
		s.life.wg.Go(func() { s.events.TellPositions(s.ctx) })
	}
	s.life.wg.Go(func() { s.roles.DismissBlockedWhenRemoved(s.ctx, s.closeClients) })
	s.life.wg.Go(func() { s.sentinels.PublishEvents(s.ctx) })
	s.life.wg.Go(func() { s.sentinels.Announce(s.ctx) })
}

// forEachConn runs f on every connection.
func (s *Server) forEachConn(f func(*conn)) {
	s.life.mu.Lock()
	all := slices.AppendSeq(make([]*conn, 0, len(s.life.conns)), maps.Values(s.life.conns))
	s.life.mu.Unlock()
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
	s.life.mu.Lock()
	s.life.closed = true
	listeners := s.life.listeners
	s.life.mu.Unlock()
	end := time.Now().Add(min(timeout, s.timeouts.closeGrace))
	s.life.closeDeadline.CompareAndSwap(nil, &end)
	s.life.cancel()
	if s.cfg.StandsIn() {
		hangUpOnQueued(listeners)
	}
	listen.Close(listeners)
	s.pauses.Close()
	s.forEachConn(func(c *conn) {
		c.setWriteTimeout(0)
		c.closeWhenAnswered()
	})
	done := make(chan struct{})
	go func() { s.life.wg.Wait(); close(done) }()
	graceOver, deadline := time.After(s.timeouts.closeGrace), time.After(timeout)
	for open := true; open; {
		select {
		case <-done:
			open = false
		case <-graceOver:
			s.forEachConn(func(c *conn) {
				c.cancel()
				if c.sock.Out.Active.Load() { // The client is not reading.
					c.sock.Out.Close()
					c.kill()
				}
			})
		case <-deadline:
			s.forEachConn((*conn).closeNow)
		}
	}
	s.life.mu.Lock()
	loops := s.life.loops
	s.life.loops = nil
	s.life.mu.Unlock()
	for _, l := range loops {
		l.close()
	}
	s.life.http.Close()
	s.hangups.Close()
	s.calls.Audit.Flush()
}

// background runs f on a goroutine that Close waits for, so f must return soon after s.ctx ends. It returns false,
// without running f, if the server is closed.
func (s *Server) background(f func()) bool {
	s.life.mu.Lock() // orders wg with Close
	defer s.life.mu.Unlock()
	if !s.life.closed {
		s.life.wg.Go(f)
	}
	return !s.life.closed
}
