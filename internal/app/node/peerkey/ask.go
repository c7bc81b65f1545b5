package peerkey

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/transport"
)

const (
	// method asks a node of any shard how far it is: the caller's key or nothing -> one byte, a stage. Release 1.2.0
	// lacks it.
	method = 127

	askInterval = time.Second
	askTimeout  = 2 * time.Second
)

// The stages of a node.
const (
	stageMayRollBack = 0
	stageReady       = 1 // It is final, and can prove itself to every other node.
	stageFinal       = 2
)

// answer serves method. A key is never part of the answer, since any process may call while the port is open. A node
// hands its key only to the address of a member.
func (g *Guard) answer(peer transport.Identity, key []byte) ([]byte, error) {
	if len(key) == keyBytes && !g.requires.Load() {
		if err := g.peers.keepHanded(peer, key); err != nil {
			return nil, err
		}
	}
	switch {
	case !g.cfg.Node.Final():
		return []byte{stageMayRollBack}, nil
	case g.settled.Load() || g.requires.Load():
		return []byte{stageReady}, nil
	}
	return []byte{stageFinal}, nil
}

// report is what one round has learnt of another node.
type report struct {
	to    transport.Target
	peer  transport.Identity
	stage byte
	err   error
}

// askOthers asks the nodes that are not known to be ready, and hands this node's key to those that cannot read it.
//
// A node counts as ready only when it has settled with all others, because the decision spreads: if A and B have
// exchanged keys and A closes its port, B follows, and so must already have the key of C.
func (g *Guard) askOthers(ctx context.Context, t Transport) error {
	others, settled := g.cfg.Node.Others()
	var ready, keyless []transport.Target
	var awaited []string
	for _, r := range ask(ctx, t, g.peers.get().unready(others), nil) {
		switch {
		case r.err != nil:
			awaited, settled = append(awaited, r.to.String()), false
		case r.stage == stageMayRollBack:
			settled = false
		// A peer that has handed its key over waits for this node's key in return.
		case !r.peer.ProvedKey, g.peers.get().Handed[nameOf(r.peer)] != nil:
			keyless = append(keyless, r.to)
		case r.stage == stageReady:
			ready = append(ready, r.to)
		}
	}
	if _, key := g.Own(); len(keyless) > 0 {
		if err := g.peers.keepOwn(key); err != nil {
			return err
		}
		for _, r := range ask(ctx, t, keyless, key) {
			exchanged := r.err == nil && key != nil && g.peers.get().Handed[nameOf(r.peer)] != nil
			settled = settled && exchanged
			if exchanged && r.stage == stageReady {
				ready = append(ready, r.to)
			}
		}
	}
	slices.Sort(awaited)
	g.awaited.Store(new(strings.Join(awaited, ", ")))
	g.settled.Store(settled)
	return g.peers.keepReady(others, ready)
}

// ask calls the nodes at once, and returns a report for each.
func ask(ctx context.Context, t Transport, nodes []transport.Target, key []byte) []report {
	answers := make(chan report, len(nodes))
	for _, to := range nodes {
		t.Go(to, method, key, time.Now().Add(askTimeout), func(resp []byte, peer transport.Identity, err error) {
			if err == nil && len(resp) != 1 {
				err = errors.New("the answer is no stage")
			}
			r := report{to: to, peer: peer, err: err}
			if err == nil {
				r.stage = resp[0]
			}
			answers <- r
		})
	}
	reports := make([]report, len(nodes))
	for i := range reports {
		select {
		case reports[i] = <-answers:
		case <-ctx.Done():
			reports[i].err = ctx.Err()
		}
	}
	return reports
}
