package routing

import (
	"fmt"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// proxyTable is a link.Table with its sources. Every proxy asks for the version several times a second.
type proxyTable struct {
	link.Table
	routes *slots.RoutingTable
	state  *slots.State
}

// ProxyTable returns this node's view of the shards, which the caller must not change. self is the id of its own shard.
func (r *Router) ProxyTable(self string) link.Table {
	routes := r.backend.RoutingTable()
	st := r.backend.Slots()
	if routes == nil || st == nil {
		t := link.Table{Self: self, Shards: []link.Shard{{ID: self, Slots: allSlots}}, Gone: removedShards(r.LastSlots())}
		if t.Enforced = r.enforces.Bool(); t.Enforced {
			t.Version = link.Digest(self)
		}
		return t
	}
	if last := r.table.Load(); last != nil && last.routes == routes && last.state == st {
		return last.Table
	}
	t := link.Table{Sharded: true, Self: st.Shard, Removed: st.Removed, Gone: removedShards(st)}
	for i, set := range routes.Routes() {
		info := routes.Shards[i]
		t.Shards = append(t.Shards, link.Shard{ID: info.Shard, Cluster: info.ClusterID, Slots: set.String(), Epoch: info.Epoch})
	}
	t.Version = link.Digest(fmt.Sprint(t.Shards))
	r.table.Store(&proxyTable{t, routes, st})
	return t
}

var allSlots = slots.All().String()

// LastSlots returns the slot state, or the last one if the cluster has no shards any more, or nil.
func (r *Router) LastSlots() *slots.State {
	if st := r.backend.Slots(); st != nil {
		return st
	}
	return r.backend.FormerSlots()
}

func removedShards(st *slots.State) (ids []string) {
	if st == nil {
		return nil
	}
	for id, peer := range st.Peers {
		if peer.Removed {
			ids = append(ids, id)
		}
	}
	if st.Removed {
		ids = append(ids, st.Shard)
	}
	slices.Sort(ids)
	return ids
}
