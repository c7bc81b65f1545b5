package transport

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// raftBacklogMax bounds the authenticated raft streams that wait for Accept; more are closed.
const raftBacklogMax = 64

// raftLayer is a raft.StreamLayer over a Transport. Closing it closes the raft streams, not the transport.
type raftLayer struct {
	t        *Transport
	incoming chan *stream
	ctx      context.Context // canceled by Close
	cancel   context.CancelFunc
	once     sync.Once
	// appends and installs, if set, serve an inbound stream of their kind until it ends. t.mu guards them.
	appends, installs func(*stream)
}

// RaftLayer returns the current raft layer. It opens a new one if there is none or the previous one was closed, so a
// process can replace its raft instance. Accept and Dial return only authenticated streams, and ErrClosed after Close.
// A dial timeout of 0 means Config.HandshakeTimeout.
func (t *Transport) RaftLayer() raft.StreamLayer {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.layer == nil {
		t.layer = &raftLayer{t: t, incoming: make(chan *stream, raftBacklogMax)}
		t.layer.ctx, t.layer.cancel = context.WithCancel(t.ctx)
	}
	return t.layer
}

// queueRaftStream queues an inbound stream for Accept. It holds the lock that the layer's Close takes, so no stream is
// left open in a closed layer.
func (t *Transport) queueRaftStream(s *stream) {
	t.mu.Lock()
	taken := false
	if l := t.layer; l != nil && l.ctx.Err() == nil {
		select {
		case l.incoming <- s:
			taken = true
		default:
		}
	}
	t.mu.Unlock()
	if !taken {
		t.cfg.Logger.Warn("closed a raft stream: raft is not accepting connections", "peer", s.peer.NodeID)
		_ = s.Close()
	}
}

// serveRaftStream serves an inbound append or install stream on the calling goroutine.
func (t *Transport) serveRaftStream(s *stream) {
	t.mu.Lock()
	var serve func(*stream)
	if l := t.layer; l != nil && l.ctx.Err() == nil {
		serve = l.appends
		if s.purpose == purposeInstall {
			serve = l.installs
		}
	}
	t.mu.Unlock()
	if serve == nil {
		t.cfg.Logger.Warn("closed a raft stream: raft is not running", "peer", s.peer.NodeID)
		_ = s.Close()
		return
	}
	serve(s)
}

func (l *raftLayer) serve(appends, installs func(*stream)) {
	l.t.mu.Lock()
	defer l.t.mu.Unlock()
	l.appends, l.installs = appends, installs
}

// Accept waits for the next inbound raft stream.
func (l *raftLayer) Accept() (net.Conn, error) {
	if l.ctx.Err() != nil {
		return nil, ErrClosed
	}
	select {
	case s := <-l.incoming:
		return s, nil
	case <-l.ctx.Done():
		return nil, ErrClosed
	}
}

// Dial connects to a peer's raft. The address may name the node, as Target.String does.
func (l *raftLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	s, err := l.dial(parseTarget(string(address)), purposeRaft, timeout)
	if err != nil {
		return nil, err
	}
	return s, nil
}

func (l *raftLayer) dial(to Target, purpose byte, timeout time.Duration) (*stream, error) {
	if timeout <= 0 {
		timeout = l.t.cfg.HandshakeTimeout
	}
	began := time.Now()
	s, err := l.t.dial(l.ctx, to, purpose, timeout)
	if l.ctx.Err() != nil {
		if err == nil {
			_ = s.Close() // it may have been registered too late for Close to see it
		}
		return nil, ErrClosed
	}
	if err != nil {
		return nil, err
	}
	s.dialTime = time.Since(began)
	return s, nil
}

// Close interrupts Accept and Dial, and closes all raft, append and install streams in both directions.
func (l *raftLayer) Close() error {
	l.once.Do(func() {
		t := l.t
		t.mu.Lock()
		l.cancel()
		if t.layer == l && !t.closed {
			t.layer = nil
		}
		var streams []*stream
		for s := range t.streams {
			if s.carriesRaft() {
				streams = append(streams, s)
			}
		}
		t.mu.Unlock()
		for _, s := range streams {
			_ = s.Close()
		}
	})
	return nil
}

// Addr returns the advertised address, which raft uses as the node's own.
func (l *raftLayer) Addr() net.Addr { return address(l.t.Addr()) }

type address string

func (address) Network() string  { return "tcp" }
func (a address) String() string { return string(a) }
