package proxy

import (
	"net"
	"runtime"
	"slices"
	"sync"

	"github.com/redoubtdb/redoubt/internal/app/proxy/members"
	"github.com/redoubtdb/redoubt/internal/app/proxy/pool"
	"github.com/redoubtdb/redoubt/internal/app/proxy/readquorum"
	"github.com/redoubtdb/redoubt/internal/base/netio/mux"
	"github.com/redoubtdb/redoubt/internal/base/netio/sockio"
	"github.com/redoubtdb/redoubt/resp/netpoll"
)

// eventLoop reads many sockets on one goroutine. Its clients share its connections to the nodes.
type eventLoop struct {
	poller *netpoll.Poller // is nil if no socket can be polled
	pool   *pool.Pool[*members.Node]
	batch  mux.Batch

	mu      sync.Mutex
	readers map[int64]func(peerClosed bool)
	lastID  int64
	// busy is set while the loop serves sockets. It then flushes the Confirmers of unflushed.
	busy      bool
	unflushed []*readquorum.Confirmer
}

// startLoops starts an event loop for every two cores.
func (p *Proxy) startLoops() {
	if p.cfg.Dial.Network != nil { // A simulated network has no sockets to poll.
		p.startLoop(nil)
		return
	}
	for range min(max(runtime.GOMAXPROCS(0)/2, 1), loopsMax) {
		poller, _ := netpoll.New() // Not every system has one.
		p.startLoop(poller)
	}
}

func (p *Proxy) startLoop(poller *netpoll.Poller) {
	l := &eventLoop{poller: poller, readers: make(map[int64]func(bool))}
	cfg := pool.Config[*members.Node]{
		Nodes: p.atlas.Sharing, Dial: p.dial, CertificatesChanged: p.cfg.Dial.Files.Changes(), Runs: (*members.Node).Runs,
		Ended: func(n *members.Node, cause error) { p.noteEnd(n.Addr(), cause) },
	}
	if p.cfg.Dedicated {
		cfg.Nodes = func() map[*members.Node]bool { return nil }
	}
	if poller != nil {
		cfg.Poll = l.addShared
		p.wg.Go(l.run)
	}
	l.pool = pool.New(p.running, cfg)
	p.loops = append(p.loops, l)
	p.wg.Go(func() {
		l.pool.Run()
		if poller != nil {
			_ = poller.Close()
		}
	})
}

func (p *Proxy) sharedConns() (n int64) {
	for _, l := range p.loops {
		n += l.pool.Len()
	}
	return n
}

// run returns when the poller is closed.
func (l *eventLoop) run() {
	inRound := false
	onEvent := func(id int64, peerClosed bool) {
		if !inRound {
			inRound = true
			l.batch.Begin()
		}
		l.mu.Lock()
		l.busy = true
		read := l.readers[id]
		l.mu.Unlock()
		if read != nil {
			read(peerClosed)
		}
	}
	for l.poller.Wait(true, onEvent) == nil {
		if inRound {
			inRound = false
			l.batch.End()
			l.flushConfirmers()
		}
	}
}

// flushLater is readquorum.Config.Defer.
func (l *eventLoop) flushLater(c *readquorum.Confirmer) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.busy && !slices.Contains(l.unflushed, c) {
		l.unflushed = append(l.unflushed, c)
	}
	return l.busy
}

func (l *eventLoop) flushConfirmers() {
	l.mu.Lock()
	due := l.unflushed
	l.unflushed = due[:0] // Nothing is added before the loop is busy again.
	l.busy = false
	l.mu.Unlock()
	for _, c := range due {
		c.Flush()
	}
}

// poll is readquorum.Config.Poll.
func (l *eventLoop) poll(nc net.Conn, read func(peerClosed bool)) (stop func()) {
	id := l.add(nc, read)
	if id == 0 {
		return nil
	}
	return func() { l.remove(id) }
}

// add has read called whenever a socket gets input. It returns an id for remove, or 0 if nc cannot be polled.
func (l *eventLoop) add(nc net.Conn, read func(peerClosed bool)) int64 {
	if _, ok := nc.(sockio.Stream); !ok || l.poller == nil {
		return 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lastID++
	if l.poller.Add(netpoll.SocketOf(nc), l.lastID) != nil {
		return 0
	}
	l.readers[l.lastID] = read
	return l.lastID
}

func (l *eventLoop) remove(id int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.readers, id)
}

func (l *eventLoop) addShared(conn *mux.Conn) (remove func()) {
	id := l.add(conn.NetConn(), conn.OnReadable)
	if id == 0 {
		conn.Close()
	}
	return func() { l.remove(id) }
}
