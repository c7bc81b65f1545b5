package shard

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/transport"
)

// Any node may come to lead, so before two clusters become shards of each other, every node of each that is up must
// have reached every such node of the other.

// peerNodes are the nodes of one shard that are up.
type peerNodes struct {
	Shard string       `json:"shard"`
	Nodes []slots.Node `json:"nodes"`
}

// checkReach returns the reason why this cluster and the one at addr cannot call each other.
func (m *Manager) checkReach(ctx context.Context, shard, addr string) error {
	var theirs peerNodes
	err := m.askAmong(ctx, shardRequest{shard, methodReach, m.ownNodes(), &theirs}, transport.Target{Addr: addr, Shard: true})
	if err == nil {
		_, err = m.handleReach(ctx, request[peerNodes]{Body: theirs})
	}
	if err != nil {
		return fmt.Errorf("the cluster at %s cannot become a shard: %w", addr, err)
	}
	return nil
}

func (m *Manager) ownNodes() peerNodes {
	self := m.node.ShardID()
	return peerNodes{self, slices.DeleteFunc(m.describe(&slots.Report{}).Nodes, func(n slots.Node) bool { return !n.Online })}
}

// handleReach has all nodes of this cluster dial those of another.
func (m *Manager) handleReach(ctx context.Context, req request[peerNodes]) (peerNodes, error) {
	own := m.ownNodes()
	return own, firstError(own.Nodes, func(n *slots.Node) error {
		to := targetOf(n)
		if n.Name == m.node.ID() {
			to = thisNode
		}
		resp, err := m.askNode(ctx, shardRequest{own.Shard, methodDial, req.Body, nil}, to)
		if err != nil {
			return transient{err}
		}
		return resp.err()
	})
}

func (m *Manager) handleDial(ctx context.Context, req request[peerNodes]) (none struct{}, err error) {
	return none, firstError(req.Body.Nodes, func(n *slots.Node) error {
		// Any response will do.
		if _, err := m.askNode(ctx, shardRequest{req.Body.Shard, methodStatus, nil, nil}, targetOf(n)); err != nil {
			return transient{fmt.Errorf("node %s at %s cannot reach the peer port %s; check raft-advertise and the firewall: %w",
				m.node.ID(), m.node.Self().RaftAddr, n.RaftAddr, err)}
		}
		return nil
	})
}

// firstError calls f for all nodes at once.
func firstError(nodes []slots.Node, f func(*slots.Node) error) error {
	errs := make([]error, len(nodes))
	var wg sync.WaitGroup
	for i := range nodes {
		wg.Go(func() { errs[i] = f(&nodes[i]) })
	}
	wg.Wait()
	return cmp.Or(errs...)
}
