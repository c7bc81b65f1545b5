package transport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"
)

// dial establishes an authenticated connection. It gives up after timeout, or when ctx or the transport is done.
func (t *Transport) dial(ctx context.Context, to Target, purpose byte, timeout time.Duration) (*stream, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	defer context.AfterFunc(t.ctx, cancel)()
	s, err := t.connect(ctx, to, purpose, t.cfg.CurrentSecret())
	refusal, refused := errors.AsType[*peerRefusal](err)
	if alternate := t.cfg.AlternateSecret(); refused && errors.Is(refusal, ErrAuth) && len(alternate) > 0 {
		s, err = t.connect(ctx, to, purpose, alternate)
	}
	if err != nil && t.ctx.Err() != nil {
		err = ErrClosed
	}
	if err != nil {
		return nil, fmt.Errorf("dial %s: %w", to, err)
	}
	t.resetBackoff(to)
	return s, nil
}

// Handshake performs a handshake with the node at addr and disconnects. Its purpose is to show Verify that node's
// identity.
func (t *Transport) Handshake(ctx context.Context, addr string) error {
	s, err := t.dial(ctx, Target{Addr: addr}, purposeCalls, t.cfg.HandshakeTimeout)
	if err != nil {
		return err
	}
	return s.Close()
}

// connect chooses between TLS and plain text. If TLS is optional, it begins with the form that it has last turned to at
// that address.
func (t *Transport) connect(ctx context.Context, to Target, purpose byte, secret []byte) (*stream, error) {
	attempt := func(secure bool) (*stream, error) {
		return t.open(ctx, &stream{t: t, purpose: purpose, secure: secure}, to, secret)
	}
	if !t.cfg.TLS.isOptional() {
		return attempt(t.cfg.TLS != nil)
	}
	secure := !t.plain.comesFirst(to.Addr)
	s, err := attempt(secure)
	if !isWrongForm(err) {
		return s, err
	}
	t.plain.setFirst(to.Addr, secure)
	return attempt(!secure)
}

// open connects and authenticates a stream that has only its purpose and its form.
func (t *Transport) open(ctx context.Context, s *stream, to Target, secret []byte) (*stream, error) {
	if t.cfg.Shuns != nil && t.cfg.Shuns(to.Addr) {
		return nil, dialError(fmt.Errorf("this node may be a clone, and does not call %s", to.Addr))
	}
	raw, err := t.names.Dial(ctx, to.Addr)
	if err != nil {
		return nil, dialError(err)
	}
	setSocketOptions(raw)
	deadline, _ := ctx.Deadline()
	_ = raw.SetDeadline(deadline)                              // fails only if the connection is closed
	stop := context.AfterFunc(ctx, func() { _ = raw.Close() }) // interrupts the handshake
	s.raw = raw
	s, err = t.clientHandshake(ctx, s, to, secret)
	if !stop() && (err == nil || errors.Is(err, net.ErrClosed)) {
		err = dialError(ctx.Err()) // the context closed the connection
	}
	if err == nil {
		err = t.register(s)
	}
	if err != nil {
		_ = raw.Close()
		return nil, err
	}
	return s, nil
}

// clientHandshake runs the dialing side of TLS and of our handshake.
func (t *Transport) clientHandshake(ctx context.Context, s *stream, to Target, secret []byte) (*stream, error) {
	var layer *TLSConfig
	if s.secure {
		layer = t.cfg.TLS
	}
	conn, binding, err := layer.dial(ctx, s.raw, to.Addr)
	if err != nil {
		return nil, err
	}
	s.Conn = conn
	hs := handshake{rw: conn, secret: secret, binding: binding, self: t.self(), verify: func(peer Identity) error {
		peer.DialedAt = to.Addr
		if err := s.verify(peer); err != nil {
			return err
		}
		return to.check(peer)
	}}
	hs.sparesTLS = t.cfg.TLS != nil && !s.secure
	hs.keyFiles, hs.requiresKey = t.cfg.KeyFiles, t.requiresKey()
	if s.peer, err = hs.dial(s.purpose); err != nil {
		isOther := hs.claimed.NodeID != "" && to.check(hs.claimed) != nil
		if errors.Is(err, ErrAuth) && isOther && hs.claimed.ClusterID != hs.self.ClusterID {
			err = fmt.Errorf("%w; %w", err, ErrStranger)
		}
		return nil, err
	}
	return s, s.finishHandshake()
}
