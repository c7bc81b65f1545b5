package transport

// This file keeps the names of release 0.1.0 for the programs that use them.

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// Deprecated: Use [Transport.Handshake].
func (t *Transport) Meet(ctx context.Context, addr string) error { return t.Handshake(ctx, addr) }

// MaybeSent reports whether the peer may have executed a call that ended with err.
//
// Deprecated: Use [NeverSent].
func MaybeSent(err error) bool {
	if NeverSent(err) {
		return false
	}
	_, remote := errors.AsType[*RemoteError](err)
	return err == nil || remote || isAny(err, ErrLost, ErrTimeout, context.Canceled)
}

// Call calls the node at addr, and returns its response and identity. It waits until ctx ends, or for
// Config.CallTimeout if ctx has no deadline. A canceled call counts against Config.CallsMax until it is answered or
// times out.
//
// Deprecated: Use [Transport.Go].
func (t *Transport) Call(ctx context.Context, addr string, method byte, req []byte) ([]byte, Identity, error) {
	if err := ctx.Err(); err != nil {
		return nil, Identity{}, fmt.Errorf("%w before the call was sent", err)
	}
	type result struct {
		resp []byte
		peer Identity
		err  error
	}
	done := make(chan result, 1)
	deadline, _ := ctx.Deadline()
	t.Go(Target{Addr: addr}, method, req, deadline, func(resp []byte, peer Identity, err error) {
		done <- result{slices.Clone(resp), peer, err}
	})
	select {
	case r := <-done:
		return r.resp, r.peer, r.err
	case <-ctx.Done():
	}
	err := ctx.Err()
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("%w: %w", ErrTimeout, err)
	}
	return nil, Identity{}, fmt.Errorf("call %s: %w", addr, err)
}
