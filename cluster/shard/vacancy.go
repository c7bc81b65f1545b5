package shard

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/transport"
)

// An empty node at the address of a lost shard begins no cluster while that shard may come back. The calls of
// probeNodes tell it which shard is missed and whom it can ask, and so it finds out when the shard has been removed,
// even if it was off at the time.

// Vacancy describes a shard that another one looks for at the address of an empty node.
type Vacancy struct {
	// Cluster is the id of the cluster of shards, and Shard that of the missing shard.
	Cluster string `json:"cluster"`
	Shard   string `json:"shard"`
	// Addrs are sorted peer addresses of the shard that has called.
	Addrs []string `json:"addrs"`
}

// vacancyAddrsMax limits Vacancy.Addrs, which the empty node has to store.
const vacancyAddrsMax = 3

// noteVacancy passes on what the body of a request for another shard tells a node that is in no cluster.
func (m *Manager) noteVacancy(peer transport.Identity, cluster, shard string, body any) {
	g, _ := body.(gossip)
	for _, info := range g.Infos {
		if info == nil || info.Shard != slots.ShardID(peer.ClusterID) {
			continue
		}
		var addrs []string
		for _, n := range info.Nodes {
			addrs = append(addrs, n.RaftAddr)
		}
		slices.Sort(addrs)
		m.cfg.OnVacancy(peer, Vacancy{Cluster: cluster, Shard: shard, Addrs: addrs[:min(len(addrs), vacancyAddrsMax)]})
	}
}

// Removed reports whether a node of the calling shard says that the missing one was removed. Silence proves nothing.
func (m *Manager) Removed(ctx context.Context, v Vacancy) bool {
	req, err := json.Marshal(request[string]{Cluster: v.Cluster, Body: v.Shard})
	if err != nil {
		return false
	}
	return slices.ContainsFunc(v.Addrs, func(addr string) bool {
		ctx, cancel := context.WithTimeout(ctx, queryTimeout)
		defer cancel()
		var removed bool
		body, err := m.send(ctx, "", transport.Target{Addr: addr, Shard: true}, methodRemoved, req)
		return err == nil && json.Unmarshal(body, &response{Body: &removed}) == nil && removed
	})
}

// handleRemoved needs no leader, because a removal is final.
func (m *Manager) handleRemoved(_ context.Context, req request[string]) (bool, error) {
	s := m.dir.last()
	return s != nil && s.Peers[req.Body].Removed, nil
}
