// Package pool keeps a shared connection ready to each node, and opens streams on it (docs/adr/0075). Its methods are
// safe for concurrent use.
package pool

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/mux"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/netio/sockio"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const (
	reviewPeriod = time.Second
	// silenceMax ends a connection that a firewall has forgotten. It leaves time to settle its writes before a library
	// gives them up.
	silenceMax = 1500 * time.Millisecond
	// upgradeTimeout bounds the command that turns streams on.
	upgradeTimeout = time.Second
	// closeTimeout is how long the last frames may take when the Pool ends.
	closeTimeout = 100 * time.Millisecond
)

// ErrRefused says that a node takes connections, but no shared one at the moment. A dedicated one will tell why.
var ErrRefused = errors.New("the node has not turned streams on")

// Config configures a Pool for nodes of type N.
type Config[N comparable] struct {
	// Nodes returns the nodes whose connections are kept, and for each whether a missing one should be made.
	Nodes func() map[N]bool
	Dial  func(context.Context, N) (net.Conn, error)
	// CertificatesChanged reports whether Dial has got other certificates since the last call.
	CertificatesChanged func() bool
	// Runs reports whether a node has just answered on another connection.
	Runs func(N) bool
	// Ended is told why a connection has ended.
	Ended func(N, error)
	// Poll, unless it is nil, makes an event loop read a connection until stop is called.
	Poll func(*mux.Conn) (stop func())
}

// Pool has the shared connections of one event loop.
type Pool[N comparable] struct {
	cfg  Config[N]
	ctx  context.Context
	wg   sync.WaitGroup
	open atomic.Int64

	mu      sync.Mutex
	current map[N]*attempt
}

// attempt is one dial, which all who want the node wait for. Once done is closed, it has a connection or an error.
type attempt struct {
	done chan struct{}
	conn *mux.Conn
	err  error
}

// New returns a Pool that lasts as long as ctx. The caller must call Run.
func New[N comparable](ctx context.Context, cfg Config[N]) *Pool[N] {
	return &Pool[N]{cfg: cfg, ctx: ctx, current: make(map[N]*attempt)}
}

// Run looks after the connections. It returns when the Pool has ended, and all of them are closed.
func (p *Pool[N]) Run() {
	for tick.Wait(p.ctx, reviewPeriod) {
		p.review()
	}
	p.mu.Lock() // No attempt begins after this.
	clear(p.current)
	p.mu.Unlock()
	p.wg.Wait()
}

// Len returns the number of connections, including the retired ones.
func (p *Pool[N]) Len() int64 { return p.open.Load() }

// Open returns a new stream to a node. It waits only if there is no connection yet.
func (p *Pool[N]) Open(ctx context.Context, node N) (*mux.Stream, error) {
	a := p.connect(node)
	if a == nil {
		return nil, net.ErrClosed
	}
	select {
	case <-a.done:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if a.err != nil {
		return nil, a.err
	}
	return a.conn.Open()
}

func (a *attempt) ended() bool {
	select {
	case <-a.done:
		return true
	default:
		return false
	}
}

// spent reports whether another attempt is due. A refusal holds until the next review.
func (a *attempt) spent() bool {
	return a.ended() && a.err != ErrRefused && (a.err != nil || a.conn.Retired())
}

// connect returns the current attempt at a node, or nil if the Pool has ended.
func (p *Pool[N]) connect(node N) *attempt {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ctx.Err() != nil {
		return nil
	}
	a := p.current[node]
	if a == nil || a.spent() {
		a = &attempt{done: make(chan struct{})}
		p.current[node] = a
		p.wg.Go(func() {
			a.conn, a.err = p.dial(node)
			close(a.done)
			if a.err == nil {
				p.cfg.Ended(node, p.serve(a.conn))
			}
		})
	}
	return a
}

var upgradeCommand = respclient.AppendCommand(nil, "REDOUBT", "LINK", "STREAMS", fmt.Sprint(mux.Version))

func (p *Pool[N]) dial(node N) (*mux.Conn, error) {
	nc, err := p.cfg.Dial(p.ctx, node)
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(p.ctx, func() { _ = nc.Close() })()
	const accepted = "+OK\r\n"
	reply := make([]byte, len(accepted)) // Frames may follow at once, so no more is read.
	_ = nc.SetDeadline(time.Now().Add(upgradeTimeout))
	if _, err = nc.Write(upgradeCommand); err == nil {
		_, err = io.ReadFull(nc, reply)
	}
	if err != nil || string(reply) != accepted {
		_ = nc.Close()
		if errors.Is(err, os.ErrDeadlineExceeded) {
			// After a refusal, clients would stay on dedicated connections, which are poor at noticing silence.
			return nil, mux.ErrSilent
		}
		return nil, ErrRefused
	}
	_ = nc.SetDeadline(time.Time{})
	runs := func() bool { return p.cfg.Runs(node) }
	return mux.New(nc, mux.Config{Polled: p.cfg.Poll != nil, SilenceMax: silenceMax, PeerRuns: runs}), nil
}

func (p *Pool[N]) serve(conn *mux.Conn) error {
	p.open.Add(1)
	defer p.open.Add(-1)
	if p.cfg.Poll != nil {
		defer p.cfg.Poll(conn)()
	}
	running, ended := context.WithCancel(context.Background())
	defer ended()
	defer context.AfterFunc(p.ctx, func() {
		conn.Retire()
		tick.Sleep(running, closeTimeout)
		conn.Close()
	})()
	return conn.Run()
}

// review retires the connections that new streams should not use, and makes those that are missing.
func (p *Pool[N]) review() {
	nodes := p.cfg.Nodes()
	outdated := p.cfg.CertificatesChanged()
	p.mu.Lock()
	for node, a := range p.current {
		if _, kept := nodes[node]; !kept || outdated || (a.ended() && !a.sound()) {
			delete(p.current, node)
			p.wg.Go(a.retire)
		}
	}
	p.mu.Unlock()
	for node, wanted := range nodes {
		if wanted {
			p.connect(node)
		}
	}
}

// sound reports whether an attempt that has ended has a connection as good as a new one.
func (a *attempt) sound() bool {
	return a.err == nil && !a.conn.Retired() && !sockio.Expired(sockio.TLSState(a.conn.NetConn()), time.Now())
}

func (a *attempt) retire() {
	<-a.done
	if a.err == nil {
		a.conn.Retire()
	}
}
