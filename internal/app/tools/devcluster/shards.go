package devcluster

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/shardadmin"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// devShard is one Raft cluster. Without --shards it is the only one.
type devShard struct {
	nodes []*devNode
	fresh bool // the directory does not have this cluster yet
	// These are set while waiting for the cluster.
	id, leader string
	transfers  int // attempts to make the first node the leader
}

// nodeID names a node by its indexes. The first shard keeps the names that it has alone, so it can gain others later.
func nodeID(shard, node int) string {
	if shard == 0 {
		return fmt.Sprintf("n%d", node+1)
	}
	return fmt.Sprintf("s%dn%d", shard+1, node+1)
}

// connectShards waits until the shards of earlier runs serve, and then adds the new ones and gives them slots. It
// leaves the slots alone if there are no new shards, because the user may have moved them.
func (d *dev) connectShards(ctx context.Context, signals <-chan os.Signal) (*slots.Status, error) {
	var a *clusterclient.Admin
	var st *slots.Status
	connected := func() bool { a, st = d.reconnect(ctx); return st != nil }
	if err := d.await(signals, connected); err != nil || d.joined == len(d.shards) {
		return st, err
	}
	d.printf("Spreading the slots over %d shards ...", len(d.shards))
	var addrs []string
	for _, s := range d.shards[d.joined:] {
		addrs = append(addrs, s.leaderNode().respAddr)
	}
	growing, stop := signal.NotifyContext(ctx, stopSignals...)
	defer stop()
	if err := shardadmin.Grow(growing, a, addrs, readyTimeout); err != nil {
		select {
		case <-signals: // Otherwise it would count as the second signal, which kills the nodes.
			return nil, errInterrupted
		case <-time.After(clusterclient.PollInterval):
			return nil, err
		}
	}
	d.joined = len(d.shards)
	if err := d.writeDevPlan(); err != nil {
		return nil, err
	}
	err := d.await(signals, connected)
	return st, err
}

// reconnect returns the cluster and its status if all of its local shards answer. Otherwise it tells the cluster where
// they are, because their ports may have changed.
func (d *dev) reconnect(ctx context.Context) (*clusterclient.Admin, *slots.Status) {
	for _, via := range d.shards[:d.joined] {
		a := &clusterclient.Admin{Addr: via.leaderNode().respAddr}
		st, err := shardadmin.Status(ctx, a)
		if err != nil {
			continue // The user may have removed this shard.
		}
		for _, s := range d.shards {
			if known := clusterclient.FindShard(st, s.id); known != nil && known.Error != "" {
				// The next status shows whether it worked.
				_ = a.ChangeShards(ctx, slots.Request{Action: slots.ActionAdd, RaftAddr: s.leaderNode().raftAddr})
				return nil, nil
			}
		}
		return a, st
	}
	return nil, nil
}

// leaderNode returns the node that led when the shard became ready.
func (s *devShard) leaderNode() *devNode {
	return s.nodes[max(0, slices.IndexFunc(s.nodes, func(n *devNode) bool { return n.id == s.leader }))]
}

// welcomeShards prints the shards and some commands to try.
func (d *dev) welcomeShards(st *slots.Status) {
	d.printf("\nReady: %d shards of %s each. Data and logs are in %s.", len(d.shards), terminal.Count(d.o.Nodes, "node"), d.o.Dir)
	slot := slots.Of([]byte("greeting"))
	owner, other := d.shards[0], (*devShard)(nil)
	for _, s := range d.shards {
		known := clusterclient.FindShard(st, s.id)
		if known == nil {
			d.printf("\n  shard %s was removed from the cluster", shardadmin.Name(s.id))
			continue
		}
		d.printf("\n  shard %s, slots %s", shardadmin.Name(s.id), shardadmin.Ranges(known.Owned))
		d.printNodes(s)
		if known.Owned.Has(slot) {
			owner = s
		} else {
			other = cmp.Or(other, s)
		}
	}
	if d.proxy != nil {
		d.printf("\nApplications with a plain client can use %s, the proxy, which serves all shards.", devAddr(d.o.ProxyPort))
	}
	other = cmp.Or(other, owner)
	self, entry := terminal.ShellQuote(os.Args[0]), other.leaderNode()
	d.printf("\nTry:\nWith -c, redis-cli follows the redirection to the key's shard:\n  redis-cli -c -p %s SET greeting hello", entry.port())
	d.printf("  %s cluster shards --addr %s", self, entry.respAddr)
	d.printf("\nMove the key's slot:\n  %s cluster move-slots %d --to %s --addr %s", self, slot, shardadmin.Name(other.id), entry.respAddr)
	survivor := owner.nodes[max(0, slices.IndexFunc(owner.nodes, func(n *devNode) bool { return n != entry }))]
	if d.o.Nodes > 2 {
		d.printf("\nSee a failover. This kills %s, the leader of the key's new shard:\n  kill -9 %d", entry.id, entry.proc.Pid)
		d.printf("%s", awaitElection)
		d.printf("Nothing is lost:\n  redis-cli -c -p %s GET greeting", survivor.port())
	}
	d.printMonitors(survivor)
}
