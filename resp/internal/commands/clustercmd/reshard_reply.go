package clustercmd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/resp/internal/replication/topology"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// listMigrations returns the matching migrations from or to the shard that was asked, newest first.
func listMigrations(st slots.Status, matches func(*slots.Migration) bool) (list []*slots.Migration) {
	for i := range st.Shards {
		for _, m := range slices.Backward(st.Shards[i].Migrations) {
			if (m.Source == st.Self || m.Target == st.Self) && matches(&m) {
				list = append(list, &m)
			}
		}
	}
	slices.SortStableFunc(list, func(a, b *slots.Migration) int { return cmp.Compare(b.CreatedAt, a.CreatedAt) })
	return list
}

// pendingMigrations returns the slots of a set that any shard is to get by a migration that has not ended.
func pendingMigrations(st slots.Status, set slots.Set) (moving slots.Set) {
	for i := range st.Shards {
		for _, m := range st.Shards[i].Migrations {
			if !m.Phase.Ended() {
				moving = moving.Union(m.Slots)
			}
		}
	}
	return moving.Intersect(set)
}

// Tools act only on the final states, so the others keep Redoubt's names.
var (
	valkeyStates = map[slots.Phase]string{slots.Done: "success", slots.Canceled: "cancelled"}
	redisStates  = map[slots.Phase]string{slots.Done: "completed"}
)

// writeJobs writes the reply to CLUSTER GETSLOTMIGRATIONS.
func writeJobs(w *wire.Writer, list []*slots.Migration, c topology.Cluster) {
	w.Array(len(list))
	for _, m := range list {
		operation := "IMPORT"
		if m.Source == c[0].ID {
			operation = "EXPORT"
		}
		w.Map(12)
		w.StringField("name", m.ID)
		w.StringField("operation", operation)
		w.StringField("slot_ranges", rangesText(m.Slots))
		w.StringField("target_node", c.MasterID(m.Target))
		w.StringField("source_node", c.MasterID(m.Source))
		timeField(w, "create_time", m.CreatedAt/1000)
		timeField(w, "last_update_time", m.UpdatedAt/1000)
		timeField(w, "last_ack_time", m.UpdatedAt/1000)
		w.StringField("state", cmp.Or(valkeyStates[m.Phase], string(m.Phase)))
		w.StringField("message", m.Error)
		w.IntField("cow_size", 0)
		w.IntField("remaining_repl_size", 0)
	}
}

// writeTasks writes the reply to CLUSTER MIGRATION STATUS.
func writeTasks(w *wire.Writer, list []*slots.Migration, c topology.Cluster) {
	w.Array(len(list))
	for _, m := range list {
		operation, endedAt := "import", int64(0)
		if m.Source == c[0].ID {
			operation = "migrate"
		}
		if m.Phase.Ended() {
			endedAt = m.UpdatedAt
		}
		w.Map(12)
		w.StringField("id", m.ID)
		w.StringField("slots", rangesText(m.Slots))
		w.StringField("source", c.MasterID(m.Source))
		w.StringField("dest", c.MasterID(m.Target))
		w.StringField("operation", operation)
		w.StringField("state", cmp.Or(redisStates[m.Phase], string(m.Phase)))
		w.StringField("last_error", m.Error)
		w.IntField("retries", max(m.Attempts-1, 0))
		timeField(w, "create_time", m.CreatedAt)
		timeField(w, "start_time", m.StartedAt)
		timeField(w, "end_time", endedAt)
		w.IntField("write_pause_ms", 0)
	}
}

// timeField writes a time, or -1 if it is not set.
func timeField(w *wire.Writer, name string, t int64) {
	w.BulkString(name)
	w.Int(cmp.Or(t, -1))
}

// rangesText formats slots as both servers do: "1-1 3000-4000".
func rangesText(set slots.Set) string {
	var ranges []string
	for first, last := range set.Ranges() {
		ranges = append(ranges, fmt.Sprintf("%d-%d", first, last))
	}
	return strings.Join(ranges, " ")
}
