package shard

import (
	"context"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/transport"
)

// A node that has been away since before its cluster became a shard takes that cluster for a plain one. If it is then
// recovered, it serves all slots. Its own leader would have told it, but that may be lost, and so may the leaders of
// all other shards. So whoever has reason to expect a recovery reminds the nodes of the other shards that they are
// shards. They save that in their routing table, where the recovery finds it (docs/adr/0056).

// remindAfter is how long a node goes without a leader before it reminds others. Most elections take less.
const remindAfter = time.Second

// reminded is a node of another shard.
type reminded struct {
	shard string
	node  transport.Target
}

// remindLoop reminds each node once for as long as there is a reason to, until the manager is closed.
func (m *Manager) remindLoop() {
	var wg sync.WaitGroup
	defer wg.Wait()
	calls := workers[reminded]{}
	for tick.Wait(m.ctx, probePeriod) {
		var nodes []reminded
		for _, shard := range m.shardsToRemind() {
			for _, node := range targetsOf(m.dir.info(shard)) {
				nodes = append(nodes, reminded{shard, node})
			}
		}
		calls.reconcile(m.ctx, &wg, nodes, m.remind)
	}
}

// shardsToRemind returns the shards that may be about to be recovered. A leader knows which those are. A node without a
// leader may have outlived a site that all shards had their voters in.
func (m *Manager) shardsToRemind() []string {
	if s := m.machine.Slots(); s != nil && s.Removed {
		return nil
	}
	if m.node.Leading() {
		_, unreachable := m.dir.summary()
		return unreachable
	}
	if _, silence := m.node.LinkUp(); silence < remindAfter {
		return nil
	}
	return m.dir.others(m.node.ShardID())
}

// remind calls a node until it has answered or ctx ends. The addresses of this shard are enough to find all others.
func (m *Manager) remind(ctx context.Context, to reminded) {
	for {
		infos := []*slots.ShardInfo{m.dir.info(m.node.ShardID()), m.dir.info(to.shard)}
		_, err := m.askNode(ctx, shardRequest{to.shard, methodRemind, gossip{Infos: infos}, nil}, to.node)
		if err == nil || !tick.Wait(ctx, probePeriod) {
			return
		}
	}
}

// handleRemind ignores a reminder unless this node knows of no shards, because the sender's table may be out of date.
func (m *Manager) handleRemind(_ context.Context, req request[gossip]) (struct{}, error) {
	if m.dir.clusterID() == "" {
		m.dir.learn(req.Cluster, req.Body.Infos...)
	}
	return struct{}{}, nil
}
