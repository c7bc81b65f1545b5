package proxy

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/proxy/atlas"
	"github.com/redoubtdb/redoubt/internal/app/proxy/handover"
	"github.com/redoubtdb/redoubt/internal/app/proxy/members"
	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/app/proxy/route"
)

const (
	// loopsMax limits the event loops. There is one for every two cores.
	loopsMax = 8
	// silenceMargin is how much of the timeout is left when the only node is given up, so that the application hears of
	// it in time.
	silenceMargin = 300 * time.Millisecond
)

// These errors are returned by Connect. Their texts are replies for the client.
var (
	ErrClosed = errors.New("CLUSTERDOWN the proxy is stopping")
	ErrFull   = errors.New("ERR max number of clients reached")
)

// Proxy is a running proxy. Its methods are safe for concurrent use.
type Proxy struct {
	cfg         Config
	shared      *relay.Shared
	cluster     *route.Cluster
	atlas       *atlas.Atlas
	sockets     *handover.Sockets
	listeners   []net.Listener // for applications
	web         *http.Server
	webListener net.Listener
	api         httpAPI
	loops       []*eventLoop
	// started is closed when the loops run and the sockets are open.
	started chan struct{}
	// lastPopHold has the time of the last hold of pops. Whoever has taken it out makes the next one.
	lastPopHold chan time.Time
	// accepting ends with Shutdown or Close, and running with Close.
	accepting, running         context.Context
	stopAccepting, stopRunning context.CancelFunc
	// replaced is closed when another process has taken over.
	replaced  chan struct{}
	closeOnce sync.Once
	wg        sync.WaitGroup

	// idle is members.Config.Idle.
	idle atomic.Pointer[string]

	clients, memory atomic.Int64
	// evicting lets one goroutine at a time close clients. evictionDue is set while one is about to begin.
	evicting    sync.Mutex
	evictionDue atomic.Bool
	counts      struct{ accepted, rejected, evicted, losses, cancelled, uncancelled atomic.Int64 }

	// mu guards conns. A conn's lock may be held while it is taken, but not the other way round.
	mu    sync.Mutex
	conns map[*conn]struct{}
	// served counts conns too, and admitting the goroutines that may add some, so that Shutdown can wait.
	served, admitting sync.WaitGroup
}

// Start opens the listeners and serves in the background. It succeeds even if no node answers yet, unless it has
// to take over from another proxy.
func Start(cfg Config) (*Proxy, error) {
	sockets := handover.NewSockets(cfg.Activated)
	cfg.Listen = slices.Concat(cfg.Listen, sockets.Besides(slices.Concat(cfg.Listen, []string{cfg.HTTP, cfg.HTTPAPI})))
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	p := &Proxy{
		cfg: cfg, sockets: sockets, conns: make(map[*conn]struct{}),
		started: make(chan struct{}), replaced: make(chan struct{}),
	}
	p.lastPopHold = make(chan time.Time, 1)
	p.lastPopHold <- time.Time{}
	p.shared = &relay.Shared{
		Table: cfg.Table, Timeout: cfg.Timeout, Log: cfg.Log, Order: cfg.order(),
		WholeReplyBytesMax:   int(cfg.MemoryMax / wholeReplyShare),
		DropCertificateLogin: cfg.Dial.Files.Cert != "" && cfg.ShareCert != ShareLogin,
	}
	p.cluster = &route.Cluster{Shared: p.shared}
	p.running, p.stopRunning = context.WithCancel(context.Background())
	p.accepting, p.stopAccepting = context.WithCancel(context.Background())
	p.idle.Store(new(encodeIdle(nil)))
	stateFile, remembered := openStateFile(cfg)
	p.atlas = atlas.New(p.running, atlas.Config{
		Cluster: p.cluster, NewShard: p.newShard, Changed: p.reroute, About: cfg.about(stateFile != nil),
		Members: members.Config{
			Seeds: cfg.Nodes, Dial: cfg.Dial, SilenceMax: cfg.Timeout - silenceMargin, NoteLinks: p.noteLinks,
			Cluster: cfg.Cluster, Splits: cfg.Split, SlowPipelines: &p.shared.SlowPipelines, Log: cfg.Log,
			Remembered: remembered, Idle: &p.idle,
		},
	})
	p.wg.Go(p.atlas.Run)
	p.wg.Go(p.listIdle)
	p.startLoops()
	if err := p.openSockets(); err != nil {
		p.Close()
		return nil, err
	}
	close(p.started)
	if stateFile != nil { // A proxy that has failed to take over leaves the files of the running one alone.
		p.wg.Go(func() { p.remember(stateFile, remembered) })
	}
	if cfg.Dedicated {
		cfg.Log.Warn(dedicatedWarning)
	}
	for _, l := range p.listeners {
		cfg.Log.Info("serving applications", "addr", l.Addr().String())
		p.admitting.Go(func() { p.accept(l) })
	}
	if l := p.api.listener; l != nil {
		cfg.Log.Info("serving the HTTP API", "addr", l.Addr().String())
		p.wg.Go(func() { p.api.Serve(l) })
	}
	return p, nil
}

// noteLinks is told of a node that shows its links. That node has taken the proxy's login, so it will show the shards
// too.
func (p *Proxy) noteLinks() {
	p.shared.NoteLinks()
	p.shared.Routes.Store(true)
}

// Addrs returns the addresses of the listeners, in the order of Config.Listen.
func (p *Proxy) Addrs() (addrs []net.Addr) {
	for _, l := range p.listeners {
		addrs = append(addrs, l.Addr())
	}
	return addrs
}

// Connect returns a connection in memory on behalf of a client at peer, such as that of an HTTP request. All that holds
// for a client of a listener holds for it, but a command that has not run is refused instead of being closed on. A peer
// that is neither a loopback address nor a Unix socket counts as remote.
func (p *Proxy) Connect(peer net.Addr) (net.Conn, error) {
	if !p.reserve() {
		return nil, ErrFull
	}
	near, far := net.Pipe()
	client := clientAt(peer)
	client.AlwaysAnswered, client.HangsUpLate = true, true
	if err := p.serve(far, client); err != nil {
		return nil, err
	}
	return near, nil
}

// reserve counts a new client, unless there are too many.
func (p *Proxy) reserve() bool {
	if p.clients.Add(1) > int64(p.cfg.ClientsMax) {
		p.clients.Add(-1)
		p.counts.rejected.Add(1)
		return false
	}
	return true
}

// serve takes over a connection that has been reserved.
func (p *Proxy) serve(nc net.Conn, client relay.Client) error {
	serial := p.counts.accepted.Add(1)
	c := &conn{proxy: p, loop: p.loops[int(serial)%len(p.loops)]}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !p.add(c) {
		p.clients.Add(-1)
		_ = nc.Close()
		return ErrClosed
	}
	c.begin(p.cluster, nc, client)
	return nil
}

func (p *Proxy) add(c *conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.accepting.Err() != nil {
		return false
	}
	p.conns[c] = struct{}{}
	p.served.Add(1)
	return true
}

func (p *Proxy) remove(c *conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.conns, c)
	p.clients.Add(-1)
	p.served.Done()
}

func (p *Proxy) allConns() []*conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Collect(maps.Keys(p.conns))
}

func (p *Proxy) dial(ctx context.Context, node *members.Node) (net.Conn, error) {
	nc, err := node.Dial(ctx)
	if err != nil && ctx.Err() == nil {
		p.shared.NoteFailedDial(time.Now(), err)
	}
	return nc, err
}
