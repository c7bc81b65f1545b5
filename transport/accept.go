package transport

import (
	"container/list"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"time"
)

// acceptLoop accepts connections until the transport is closed. It backs off on errors such as running out of file
// descriptors.
func (t *Transport) acceptLoop(ln net.Listener) {
	var backoff time.Duration
	for {
		raw, err := ln.Accept()
		if err == nil {
			backoff = 0
			t.startHandshake(raw)
			continue
		}
		if t.ctx.Err() != nil {
			return
		}
		backoff = min(max(2*backoff, acceptBackoffMin), acceptBackoffMax)
		t.cfg.Logger.Warn("cannot accept a node connection", "err", err, "retry_in", backoff)
		select {
		case <-t.ctx.Done():
			return
		case <-time.After(backoff):
		}
	}
}

// startHandshake starts to serve a new connection. At PendingMax it evicts the oldest unfinished handshake, since a
// legitimate one takes only milliseconds.
func (t *Transport) startHandshake(raw net.Conn) {
	setSocketOptions(raw)
	var evicted net.Conn
	t.mu.Lock()
	if t.closed {
		evicted = raw
	} else {
		if t.pending.Len() >= t.cfg.PendingMax {
			evicted = t.pending.Remove(t.pending.Front()).(net.Conn)
		}
		elem := t.pending.PushBack(raw)
		t.wg.Go(func() { t.serveConn(raw, elem) })
	}
	t.mu.Unlock()
	if evicted != nil {
		_ = evicted.Close()
	}
}

// serveConn authenticates and then serves an inbound connection. elem is its element in t.pending.
func (t *Transport) serveConn(raw net.Conn, elem *list.Element) {
	s, err := t.serverHandshake(raw, elem)
	t.mu.Lock()
	t.pending.Remove(elem) // does nothing if it was promoted or evicted
	t.mu.Unlock()
	if err != nil {
		if !errors.Is(err, errSilent) {
			t.refusals.log(raw.RemoteAddr(), err)
		}
		if s != nil {
			_ = s.Close()
		}
		_ = raw.Close()
		return
	}
	switch s.purpose {
	case purposeRaft:
		t.queueRaftStream(s)
	case purposeAppend, purposeInstall:
		t.serveRaftStream(s)
	default:
		t.serveCalls(s)
	}
}

// serverHandshake runs the accepting side of TLS and of our handshake. If it fails after promote, it returns the stream
// along with the error, and the caller must close it.
func (t *Transport) serverHandshake(raw net.Conn, elem *list.Element) (*stream, error) {
	ctx, cancel := context.WithTimeout(t.ctx, t.cfg.HandshakeTimeout)
	defer cancel()
	deadline, _ := ctx.Deadline()
	_ = raw.SetDeadline(deadline) // fails only if the connection is closed
	secret := t.cfg.CurrentSecret()
	conn, binding, err := t.cfg.TLS.accept(ctx, raw, len(secret) > 0)
	if err != nil {
		if errors.Is(err, ErrAuth) {
			linger(raw)
		}
		return nil, err
	}
	var s *stream
	hs := handshake{rw: conn, secret: secret, alternate: t.cfg.AlternateSecret(), binding: binding, self: t.self()}
	hs.sparesTLS = t.cfg.TLS != nil && binding == nil
	hs.keyFiles, hs.requiresKey = t.cfg.KeyFiles, t.requiresKey()
	hs.verify = func(peer Identity) error { return s.verify(peer) }
	hs.onShard = func() { // Hundreds of shards may dial a new leader at once, and must not evict its followers.
		t.mu.Lock()
		defer t.mu.Unlock()
		t.pending.MoveToFront(elem)
	}
	hs.admit = func(peer Identity, purpose byte) error {
		s = &stream{Conn: conn, raw: raw, t: t, peer: peer, purpose: purpose, inbound: true, secure: binding != nil}
		return t.promote(s, elem)
	}
	if err := hs.accept(); err != nil {
		if isAny(err, ErrAuth, ErrRefused, errVersion) {
			linger(raw)
		}
		return s, err
	}
	return s, s.finishHandshake()
}

// promote moves a connection from the pending list to the authenticated streams.
func (t *Transport) promote(s *stream, elem *list.Element) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return ErrClosed
	}
	if err := s.checkKey(); err != nil {
		return err
	}
	q := s.quota()
	if q.inbound >= q.connsMax {
		return fmt.Errorf("%w: this node has %d connections already (ConnsMax)", ErrRefused, q.inbound)
	}
	t.pending.Remove(elem)
	t.streams[s] = struct{}{}
	q.inbound++
	return nil
}

// linger gives the peer a moment to read a refusal. Closing with unread bytes would reset the connection and could
// discard the refusal. All errors are ignored.
func linger(raw net.Conn) {
	if tc, ok := raw.(*net.TCPConn); ok {
		_ = tc.CloseWrite()
	}
	_ = raw.SetReadDeadline(time.Now().Add(lingerTimeout))
	_, _ = io.CopyN(io.Discard, raw, lingerBytesMax)
}

// refusalLog logs at most one refused connection per interval, along with the number it suppressed.
type refusalLog struct {
	logger *slog.Logger

	mu         sync.Mutex
	last       time.Time
	suppressed int
}

func (l *refusalLog) log(from net.Addr, err error) {
	if errors.Is(err, ErrClosed) || errors.Is(err, ErrStarting) {
		return
	}
	l.mu.Lock()
	now := time.Now()
	if now.Sub(l.last) < refusalLogInterval {
		l.suppressed++
		l.mu.Unlock()
		return
	}
	n := l.suppressed
	l.last, l.suppressed = now, 0
	l.mu.Unlock()
	l.logger.Warn("refused a node connection", "from", from.String(), "err", err, "more_since_last", n)
}
