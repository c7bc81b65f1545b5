package simtest

import (
	"bytes"
	"fmt"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/transport"
)

// peers implements cluster.Peers over the simulated network.
type peers struct{ e *endpoint }

var _ cluster.Peers = peers{}

func (p peers) Handle(method byte, h func(peer transport.Identity, req []byte) ([]byte, error)) {
	if p.e.outer != nil && method >= transport.ShardMethodMin {
		peers{p.e.outer}.Handle(method, h)
	}
	p.e.handlersMu.Lock()
	defer p.e.handlersMu.Unlock()
	p.e.handlers[method] = h
}

func (p peers) HandleFast(method byte, h func(peer transport.Identity, req, dst []byte) ([]byte, error)) {
	p.Handle(method, func(peer transport.Identity, req []byte) ([]byte, error) { return h(peer, req, nil) })
}

// probeInterval is the delay before CheckListening starts another attempt in parallel.
const probeInterval = 50 * time.Millisecond

func (p peers) CheckListening(addr string, timeout time.Duration) error {
	attempts := int(timeout / probeInterval)
	ended := make(chan error, attempts)
	for range attempts {
		to := p.e.net.listener(addr)
		if to == nil || p.e.net.isRejected(p.e.id, to.id) {
			return errRefused
		}
		p.e.net.spawn(func() {
			limit := time.After(timeout)
			err := p.e.net.transmit(p.e, to, time.Now(), limit)
			if err == nil {
				err = p.e.net.transmit(to, p.e, time.Now(), limit)
			}
			ended <- err
		})
		select {
		case err := <-ended:
			return err
		case <-time.After(probeInterval):
		}
	}
	return errTimeout
}

type callResult struct {
	resp []byte
	peer transport.Identity
	err  error
}

// callTimeout applies to calls without a deadline.
const callTimeout = 3 * time.Second

func (p peers) Go(target transport.Target, method byte, req []byte, deadline time.Time, done func([]byte, transport.Identity, error)) {
	if target.Shard && p.e.outer != nil {
		p.e = p.e.outer
	}
	req = bytes.Clone(req)
	p.e.net.spawn(func() {
		timeout := p.e.clock.Until(deadline)
		if deadline.IsZero() {
			timeout = callTimeout
		}
		limit := time.NewTimer(timeout)
		defer limit.Stop()
		to, err := p.e.dial(target, time.Now(), limit.C)
		if err != nil {
			done(nil, transport.Identity{}, err)
			return
		}
		a := p.exchange(to, method, req, limit.C)
		done(a.resp, a.peer, a.err)
	})
}

// exchange runs the remote handler and carries its response back. After a timeout the handler keeps running, and its
// response is dropped.
func (p peers) exchange(to *endpoint, method byte, req []byte, limit <-chan time.Time) callResult {
	to.handlersMu.Lock()
	h := to.handlers[method]
	to.handlersMu.Unlock()
	if h == nil {
		return callResult{err: fmt.Errorf("simulated network: no handler for method %d", method)}
	}
	if late, yes := p.e.net.shouldDuplicate(); yes {
		second := bytes.Clone(req)
		p.e.net.deliverDuplicate(to, late, func() { _, _ = h(p.e.identity(), second) })
	}
	handled := make(chan callResult, 1)
	self := p.e.identity()
	p.e.net.spawn(func() {
		resp, err := h(self, req)
		noteCall(p.e, to, method, req, resp)
		if err != nil {
			err = &transport.RemoteError{Text: err.Error()}
		}
		handled <- callResult{bytes.Clone(resp), to.identity(), err}
	})
	select {
	case a := <-handled:
		if to.isStopped() {
			return callResult{err: errLost}
		}
		if err := p.e.net.transmit(to, p.e, time.Now(), limit); err != nil {
			return callResult{err: err}
		}
		return a
	case <-p.e.connection(to):
		return callResult{err: errLost}
	case <-limit:
		return callResult{err: errTimeout}
	case <-to.stopped:
		return callResult{err: errLost}
	case <-p.e.stopped:
		return callResult{err: errStopped}
	}
}
