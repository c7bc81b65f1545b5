package shard

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/transport"
)

// A shard that has lost all its disks may come back at its old addresses as a new, empty cluster. That one would serve
// the shard's keys as missing. So a leader keeps calling every address of a shard that does not answer. The calls tell
// an empty node that it is expected as a shard's, and the answers show at which addresses something else runs. The
// routing table leaves those out until the shard answers again.

// probePeriod is how often the addresses of a silent shard are called.
const probePeriod = 500 * time.Millisecond

// probeNodes calls all nodes of a shard at once in every probePeriod, until ctx ends. It starts late enough that a
// shard whose leader answers is not called.
func (m *Manager) probeNodes(ctx context.Context, shard string) {
	var calls sync.WaitGroup
	defer calls.Wait()
	for pause := probePeriod / 2; tick.Sleep(ctx, pause); pause = probePeriod {
		own := gossip{Infos: []*slots.ShardInfo{m.dir.info(m.node.ShardID())}} // It tells an empty node whom to ask.
		for _, to := range targetsOf(m.dir.info(shard)) {
			to.NodeID = "" // Clients would be served by a node of any name.
			calls.Go(func() {
				_, err := m.askNode(ctx, shardRequest{shard, methodGossip, own, nil}, to)
				if err == nil || isWrongShard(err) {
					m.dir.markForeign(shard, to.Addr, err != nil)
				}
			})
		}
	}
}

// isWrongShard reports whether the node that has answered is not of the shard. Errors of a call arrive as their text.
func isWrongShard(err error) bool {
	remote, ok := errors.AsType[*transport.RemoteError](err)
	return errors.Is(err, errWrongShard) || ok && remote.Text == errWrongShard.Error()
}

// foreignAddrs has, by shard, the sorted peer addresses at which a node answers that is not of that shard. It is
// replaced, never modified.
type foreignAddrs map[string][]string

func (f foreignAddrs) with(shard string, addrs []string) foreignAddrs {
	next := foreignAddrs{shard: addrs}
	for id, others := range f {
		if id != shard {
			next[id] = others
		}
	}
	maps.DeleteFunc(next, func(_ string, addrs []string) bool { return len(addrs) == 0 })
	return next
}

// hide returns a shard's ShardInfo without the nodes at whose addresses something else answers.
func (f foreignAddrs) hide(p *slots.ShardInfo) *slots.ShardInfo {
	if len(f[p.Shard]) == 0 {
		return p
	}
	hidden := *p
	hidden.Nodes = nil
	for _, n := range p.Nodes {
		if slices.Contains(f[p.Shard], n.RaftAddr) {
			hidden.Foreign = append(hidden.Foreign, n.RespAddr)
		} else {
			hidden.Nodes = append(hidden.Nodes, n)
		}
	}
	return &hidden
}

func (d *directory) foreignAddrs() foreignAddrs {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.foreign
}

// markForeign sets or clears the mark of one address.
func (d *directory) markForeign(shard, addr string, foreign bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	addrs := slices.Clone(d.foreign[shard])
	switch i, marked := slices.BinarySearch(addrs, addr); {
	case marked == foreign:
		return
	case foreign:
		addrs = slices.Insert(addrs, i, addr)
	default:
		addrs = slices.Delete(addrs, i, i+1)
	}
	d.foreign = d.foreign.with(shard, addrs)
	d.rebuildLocked()
}

// clearForeign drops the marks of a shard whose leader has answered, and so says itself where its nodes are.
func (d *directory) clearForeign(shard string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.foreign[shard]) > 0 {
		d.foreign = d.foreign.with(shard, nil)
		d.rebuildLocked()
	}
}
