package peerport

import (
	"bytes"
	"context"
	"time"

	"github.com/redoubtdb/redoubt/transport"
)

// The methods of the peer port. cluster/internal/peerrpc has the others.
const (
	// methodBinds asks a node whether it serves clients at an address: ip:port as text -> one byte, 1 if it does. An
	// empty request only tries the connection.
	methodBinds = 37
	// methodCallBack has a joining node try the caller's peer port: its address -> why that fails, or nothing.
	methodCallBack = 38
	// methodIssued asks a node whether a challenge is its own: nonce, a space, challenge -> one byte, 1 if it is.
	methodIssued = 39
)

func (p *Port) call(ctx context.Context, to transport.Target, method byte, req []byte, limit time.Duration) ([]byte, error) {
	a := p.exchange(ctx, to, method, req, limit)
	return a.resp, a.err
}

type answer struct {
	resp []byte
	peer transport.Identity
	err  error
}

func (p *Port) exchange(ctx context.Context, to transport.Target, method byte, req []byte, limit time.Duration) answer {
	answered := make(chan answer, 1)
	p.transport.Go(to, method, req, time.Now().Add(limit), func(resp []byte, peer transport.Identity, err error) {
		answered <- answer{bytes.Clone(resp), peer, err}
	})
	select {
	case a := <-answered:
		return a
	case <-ctx.Done():
		return answer{err: ctx.Err()}
	}
}
