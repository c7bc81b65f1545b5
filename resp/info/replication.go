package info

import (
	"fmt"
	"strconv"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/text/userdata"
)

// Replication writes INFO replication, which is Raft's state in Redis's terms: offsets are log indexes, and the backlog
// is the log.
func (t *Text) Replication(v Role, failoverState string, cfg *config.Config) {
	if v.Master {
		t.Field("role", "master")
	} else {
		t.master(&v, cfg)
	}
	t.Field("connected_slaves", len(v.Replicas))
	minGood, lagMax := cfg.Int("min-replicas-to-write"), time.Duration(cfg.Int("min-replicas-max-lag"))*time.Second
	if v.Master && !v.Standalone && minGood > 0 && lagMax > 0 {
		good := 0
		for _, r := range v.Replicas {
			if r.Online && r.Lag.Truncate(time.Second) <= lagMax {
				good++
			}
		}
		t.Field("min_slaves_good_slaves", good)
	}
	for i, r := range v.Replicas {
		state := "online"
		if !r.Online {
			state = "send_bulk"
		}
		t.Field("slave"+strconv.Itoa(i), fmt.Sprintf("ip=%s,port=%d,state=%s,offset=%d,lag=%d", r.Host, r.Port, state, r.Offset, int64(r.Lag/time.Second)))
	}
	n := &v.Node
	t.Field("master_failover_state", failoverState)
	t.Field("master_replid", n.ReplID)
	t.Field("master_replid2", n.ReplID2)
	t.Field("master_repl_offset", n.AppliedIndex)
	t.Field("second_repl_offset", n.ReplOffset2)
	kept := uint64(0)
	if n.FirstIndex > 0 && n.LastIndex >= n.FirstIndex {
		kept = n.LastIndex - n.FirstIndex + 1
	}
	t.Field("repl_backlog_active", 1)
	t.Field("repl_backlog_size", cfg.Int("trailing-logs"))
	t.Field("repl_backlog_first_byte_offset", n.FirstIndex)
	t.Field("repl_backlog_histlen", kept)
}

// master prints the fields that describe a replica's master.
func (t *Text) master(v *Role, cfg *config.Config) {
	link, ago := "down", int64(-1)
	if v.LinkUp {
		link, ago = "up", int64(v.LastContact/time.Second)
	}
	if v.Witness { // load balancers look for "role:slave"
		t.Field("role", "witness")
	} else {
		t.Field("role", "slave")
	}
	t.Field("master_host", v.Host)
	t.Field("master_port", v.Port)
	t.Field("master_link_status", link)
	t.Field("master_last_io_seconds_ago", ago)
	t.flag("master_sync_in_progress", v.Syncing)
	if v.Imports != nil {
		t.importProgress(v.Imports)
		t.Field("slave_read_repl_offset", v.Imports.Received)
		t.Field("slave_repl_offset", v.Imports.Applied)
	} else {
		t.Field("slave_read_repl_offset", v.Node.AppliedIndex)
		t.Field("slave_repl_offset", v.Node.AppliedIndex)
	}
	if v.Syncing {
		t.syncProgress(v)
	}
	if !v.LinkUp {
		t.Field("master_link_down_since_seconds", v.downSeconds())
	}
	priority, announced := cfg.Int("replica-priority"), 1
	if v.NonVoter { // Sentinels and proxies must not try to promote it.
		priority = 0
	}
	if v.Imports != nil { // the source's Sentinels must neither promote this node nor name it to clients
		priority, announced = 0, 0
	}
	t.Field("slave_priority", priority)
	t.flag("slave_read_only", !v.Writable)
	t.Field("replica_announced", announced)
}

// syncProgress prints the progress of a full sync. A node that catches up from the log has no bytes to count.
func (t *Text) syncProgress(v *Role) {
	read, total, idle := v.Sync.Bytes, v.Sync.TotalBytes, v.LastContact
	if total > 0 {
		idle = min(idle, v.Sync.Idle)
	}
	t.Field("master_sync_total_bytes", total)
	t.Field("master_sync_read_bytes", read)
	t.Field("master_sync_left_bytes", max(0, total-read))
	t.Field("master_sync_perc", ratio(100*read, total))
	t.Field("master_sync_last_io_seconds_ago", int64(idle/time.Second))
}

// downSeconds returns how long the link has been down, or -1 if it has never been up.
func (v *Role) downSeconds() int64 {
	if v.Sync.Never {
		return -1
	}
	return int64(max(v.LastContact, v.Sync.OutFor) / time.Second)
}

// Import is the status of an import.
type Import struct {
	Host        string
	Port        int
	Synced      bool          // the first copy is complete
	LinkUp      bool          // the source is connected
	LastContact time.Duration // since the last contact, or -1 if there was none
	Problem     string        // why the link is down
	Blocked     bool          // the link stays down until an operator acts
	// ReplID names the stream that is followed: the replication id of the source and of its replicas.
	ReplID string
	// Received and Applied are offsets of the source's stream.
	Received, Applied int64
	// Bytes and Keys are the progress of the full sync. Total is its size, or 0 if that is unknown.
	Bytes, Total int64
	Keys         uint64
	// Failed counts commands of the source that failed here; Failure is the first of them.
	Failed  uint64
	Failure string
	// FailedKeys names the keys of the first failures.
	FailedKeys string
	// Skipped counts the keys and writes of unsupported types; FirstSkipped is the first of them.
	Skipped      uint64
	FirstSkipped string
}

// importProgress prints the import_ fields.
func (t *Text) importProgress(im *Import) {
	t.Field("import_keys", im.Keys)
	t.Field("import_failed_commands", im.Failed)
	t.Field("import_first_failure", t.withKeys(im.Failure))
	t.Field("import_failed_keys", t.withKeys(im.FailedKeys))
	t.Field("import_skipped", im.Skipped)
	t.Field("import_first_skipped", t.withKeys(im.FirstSkipped))
	t.Field("import_problem", t.withKeys(im.Problem))
	t.flag("import_blocked", im.Blocked)
	t.Field("import_replid", im.ReplID)
}

// withKeys returns a message that may name keys, as the reader may see it.
func (t *Text) withKeys(message string) string {
	if t.HidesKeys {
		return userdata.Hide(message)
	}
	return message
}
