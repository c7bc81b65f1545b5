package info

import (
	"fmt"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/resp/internal/replication/topology"
)

// Cluster writes INFO cluster. st is nil unless the node knows the slots of its shard.
func (t *Text) Cluster(enabled bool, st *slots.State) {
	t.flag("cluster_enabled", enabled)
	if st == nil {
		return
	}
	pending := 0
	for i := range st.Migrations {
		if !st.Migrations[i].Phase.Ended() {
			pending++
		}
	}
	t.Field("cluster_shards", 1+len(st.Others()))
	t.Field("shard_id", st.Shard)
	t.Field("shard_slots", st.Owned.Len())
	t.flag("shard_fenced", st.Fenced)
	t.flag("shard_removed", st.Removed)
	t.Field("shard_incoming_migrations", pending)
}

// ClusterState returns the reply of CLUSTER INFO. It reports the state ok while this node's own shard serves, like
// Redis without cluster-require-full-coverage. Otherwise one failed shard would keep ioredis from connecting to any.
func ClusterState(t topology.Cluster) string {
	state, assigned, served, nodes, size, epoch := "fail", 0, 0, 0, 0, uint64(0)
	if t[0].Serves() {
		state = "ok"
	}
	for _, s := range t {
		n := s.Slots.Len()
		assigned, size, nodes, epoch = assigned+n, size+min(n, 1), nodes+len(s.Serving()), max(epoch, s.Epoch)
		if s.Serves() {
			served += n
		}
	}
	var b Text
	b.Field("cluster_state", state)
	b.Field("cluster_slots_assigned", assigned)
	b.Field("cluster_slots_ok", served)
	b.Field("cluster_slots_pfail", 0)
	b.Field("cluster_slots_fail", assigned-served)
	b.Field("cluster_known_nodes", nodes)
	b.Field("cluster_size", size)
	b.Field("cluster_current_epoch", epoch)
	b.Field("cluster_my_epoch", t[0].Epoch)
	return b.String()
}

// Sentinel writes INFO sentinel.
func (t *Text) Sentinel(masterName string, top *topology.View) {
	t.flag("sentinel_masters", top.Master != nil)
	t.Field("sentinel_tilt", 0)
	t.Field("sentinel_tilt_since_seconds", -1)
	t.zeros("sentinel_running_scripts", "sentinel_scripts_queue_length", "sentinel_simulate_failure_flags")
	if top.Master == nil {
		return
	}
	status := "ok"
	switch {
	case top.ObjectivelyDown():
		status = "odown"
	case top.SubjectivelyDown():
		status = "sdown"
	}
	t.Field("master0", fmt.Sprintf("name=%s,status=%s,address=%s,slaves=%d,sentinels=%d", masterName, status, top.Master.Addr(),
		len(top.Serving())-1, len(top.Nodes)))
}
