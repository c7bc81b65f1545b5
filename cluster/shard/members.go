package shard

import (
	"context"
	"slices"
	"sync"

	"github.com/redoubtdb/redoubt/cluster"
)

// Members describes the nodes of one shard.
type Members struct {
	Shard string
	// Status is the answer of the shard's leader if Told is set. Otherwise the leader is out of reach or of an older
	// release, and Status has only the names and client addresses of the last known members.
	Status cluster.ClusterStatus
	Told   bool
}

// OtherMembers asks the leaders of the other shards for the status of their members. Unlike Status, it makes each
// leader wait for its members that are down.
func (m *Manager) OtherMembers(ctx context.Context) []Members {
	state := m.machine.Slots()
	if state == nil {
		return nil
	}
	ids := state.Others()
	all := make([]Members, len(ids))
	var wg sync.WaitGroup
	for i, id := range ids {
		wg.Go(func() { all[i] = m.membersOf(ctx, id) })
	}
	wg.Wait()
	return all
}

func (m *Manager) membersOf(ctx context.Context, shard string) Members {
	patience := unreachableAfter
	if _, unreachable := m.dir.summary(); slices.Contains(unreachable, shard) {
		patience = catchUpTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var st cluster.ClusterStatus
	if m.ask(ctx, shardRequest{shard, methodMemberStatus, nil, &st}) == nil {
		return Members{Shard: shard, Status: st, Told: true}
	}
	known := Members{Shard: shard}
	if info := m.dir.info(shard); info != nil {
		for _, n := range info.Nodes {
			known.Status.Members = append(known.Status.Members, cluster.MemberStatus{ID: n.Name, RespAddr: n.RespAddr})
		}
	}
	return known
}

func (m *Manager) handleMemberStatus(ctx context.Context, _ request[struct{}]) (cluster.ClusterStatus, error) {
	return m.node.ClusterStatus(ctx), nil
}
