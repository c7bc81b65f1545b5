package shard

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/transport"
)

const (
	// callTimeout applies to a call that may wait for a commit, and queryTimeout to one that does not.
	callTimeout  = 5 * time.Second
	queryTimeout = 2 * time.Second
	// deposedGrace is how long a call still waits for a node after another one has turned out to lead.
	deposedGrace = 250 * time.Millisecond
)

var (
	errNoAddress = errors.New("no address of the shard is known yet")
	// errForgotten is the error for a ShardInfo that WithoutAddresses has emptied.
	errForgotten = errors.New(`this shard may be a clone, and has forgotten where the other is; connect the two with "redoubt cluster add-shard"`)
	// The text of errWrongShard is part of the protocol between nodes: see isWrongShard.
	errWrongShard = errors.New("a node of another cluster answers at the address")
)

// contact says where a shard's leader was last seen.
type contact struct {
	leader atomic.Pointer[knownLeader]
	// wake makes the link to the shard get in touch now.
	wake chan struct{}
}

type knownLeader struct {
	at       transport.Target // zero if no leader was ever seen
	outdated chan struct{}
}

func (d *directory) contact(shard string) *contact {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.contactLocked(shard)
}

func (d *directory) contactLocked(shard string) *contact {
	c := d.contacts[shard]
	if c == nil {
		c = &contact{wake: make(chan struct{}, 1)}
		c.leader.Store(&knownLeader{outdated: make(chan struct{})})
		d.contacts[shard] = c
	}
	return c
}

func (c *contact) setLeader(at transport.Target) {
	if c.leader.Load().at != at {
		close(c.leader.Swap(&knownLeader{at, make(chan struct{})}).outdated)
	}
}

func targetOf(n *slots.Node) transport.Target {
	return transport.Target{NodeID: n.Name, Addr: n.RaftAddr, Shard: true}
}

// targetsOf returns the nodes of a ShardInfo, which may be nil.
func targetsOf(p *slots.ShardInfo) (targets []transport.Target) {
	if p != nil {
		for i := range p.Nodes {
			targets = append(targets, targetOf(&p.Nodes[i]))
		}
	}
	return targets
}

// call sends a request, once, to the last known leader of another shard. It waits until ctx ends, or for a few seconds
// if ctx has no deadline. After a failure the link to the shard looks for its leader again.
func (m *Manager) call(ctx context.Context, shard string, method byte, req []byte) ([]byte, error) {
	c := m.dir.contact(shard)
	to := c.leader.Load().at
	if to.Addr == "" {
		return nil, fmt.Errorf("%w: %w", transport.ErrBackoff, errNoAddress)
	}
	resp, err := m.send(ctx, shard, to, method, req)
	if err != nil {
		trySignal(c.wake)
	}
	return resp, err
}

// send calls one node, which must belong to the shard unless that is empty. It gives up early when another node becomes
// the leader, because a dead host lets a call run into its timeout.
func (m *Manager) send(ctx context.Context, shard string, to transport.Target, method byte, req []byte) ([]byte, error) {
	type result struct {
		resp []byte
		err  error
	}
	deadline, limited := ctx.Deadline()
	if !limited {
		deadline = time.Now().Add(callTimeout)
	}
	c, done := m.dir.contact(shard), make(chan result, 1)
	seen := c.leader.Load()
	m.cfg.Peers.Go(to, method, req, deadline, func(resp []byte, peer transport.Identity, err error) {
		// A connection keeps the identity of its handshake, and the node may have been empty then.
		if err == nil && shard != "" && peer.ClusterID != "" && slots.ShardID(peer.ClusterID) != shard {
			resp, err = nil, fmt.Errorf("%w %s", errWrongShard, to.Addr)
		}
		done <- result{slices.Clone(resp), err}
	})
	for deposed := (<-chan time.Time)(nil); ; {
		select {
		case r := <-done:
			return r.resp, r.err
		case <-seen.outdated:
			if seen = c.leader.Load(); seen.at != to {
				deposed = time.After(deposedGrace)
			}
		case <-deposed:
			return nil, fmt.Errorf("call %s: %w: another node leads now", to, transport.ErrLost)
		case <-ctx.Done():
			return nil, fmt.Errorf("call %s: %w", to, ctx.Err())
		case <-m.ctx.Done():
			return nil, command.ErrClosed
		}
	}
}
