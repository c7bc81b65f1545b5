package info

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/process/heaproom"
	"github.com/redoubtdb/redoubt/resp/internal/features/pubsub"
	"github.com/redoubtdb/redoubt/resp/internal/features/tracking"
	"github.com/redoubtdb/redoubt/resp/stats"
)

// Saves is the state of SAVE, BGSAVE and BGREWRITEAOF.
type Saves struct {
	Last                           time.Time
	Failed, RDB, AOF, AOFScheduled bool
}

// Persistence writes INFO persistence. It reports snapshots as RDB saves and log entries as changes. Dashboards take
// aof_enabled for durability, and libraries for a working WAITAOF, so only a log that syncs every write is an AOF.
func (t *Text) Persistence(n Node, s Saves, loading bool) {
	status := "ok"
	if n.State == StateFailed || n.DiskLow {
		status = "err"
	}
	saved := status
	if s.Failed {
		saved = "err"
	}
	t.flag("loading", loading)
	t.zeros("async_loading", "current_cow_peak", "current_cow_size", "current_cow_size_age")
	t.Field("current_fork_perc", "0.00")
	t.zeros("current_save_keys_processed", "current_save_keys_total")
	t.Field("rdb_changes_since_last_save", n.AppliedIndex-min(n.SnapshotIndex, n.AppliedIndex))
	t.flag("rdb_bgsave_in_progress", s.RDB)
	t.Field("rdb_last_save_time", s.Last.Unix())
	t.Field("rdb_last_bgsave_status", saved)
	took := int64(-1)
	if n.Snapshots > 0 {
		took = int64(n.LastSnapshot / time.Second)
	}
	t.Field("rdb_last_bgsave_time_sec", took)
	t.Field("rdb_current_bgsave_time_sec", -1)
	t.Field("rdb_saves", n.Snapshots)
	t.zeros("rdb_last_cow_size", "rdb_last_load_keys_expired") // Keys expire through the log, never while they load.
	t.flag("aof_enabled", n.SyncsEveryWrite())
	t.flag("aof_rewrite_in_progress", s.AOF)
	t.flag("aof_rewrite_scheduled", s.AOFScheduled)
	t.Field("aof_last_rewrite_time_sec", -1)
	t.Field("aof_current_rewrite_time_sec", -1)
	t.Field("aof_last_bgrewrite_status", status)
	t.zeros("aof_rewrites", "aof_rewrites_consecutive_failures")
	t.Field("aof_last_write_status", status)
	t.Field("raft_log_sync", n.LogSync) // the policy in effect, which may differ from appendfsync
	t.zeros("aof_last_cow_size", "module_fork_in_progress", "module_fork_last_cow_size")
	if n.LogSync != "memory" {
		t.Field("aof_current_size", n.SnapshotBytes+n.LogBytes)
		t.Field("aof_base_size", n.SnapshotBytes)
		t.flag("aof_pending_rewrite", s.AOFScheduled)
		t.zeros("aof_buffer_length", "aof_pending_bio_fsync", "aof_delayed_fsync")
	}
}

// Stats writes INFO stats. replIn counts the bytes received from import sources.
func (t *Text) Stats(st *stats.Counters, rates Rates, replIn int64, hub *pubsub.Hub, tracker *tracking.Table) {
	keys, replOut := st.KeyCounters(), st.ReplOut.Load()
	kbps := func(bytes float64) string { return strconv.FormatFloat(bytes/1024, 'f', 2, 64) }
	t.Field("total_connections_received", st.Connections.Load())
	t.Field("total_commands_processed", st.Commands.Load())
	t.Field("instantaneous_ops_per_sec", int64(rates.Ops))
	t.Field("total_net_input_bytes", st.BytesIn.Load()+replIn)
	t.Field("total_net_output_bytes", st.BytesOut.Load())
	// The replication fields count only external Redis servers: import sources and replicas.
	t.Field("total_net_repl_input_bytes", replIn)
	t.Field("total_net_repl_output_bytes", replOut)
	t.Field("instantaneous_input_kbps", kbps(rates.In+rates.ReplIn))
	t.Field("instantaneous_output_kbps", kbps(rates.Out))
	t.Field("instantaneous_input_repl_kbps", kbps(rates.ReplIn))
	t.Field("instantaneous_output_repl_kbps", kbps(rates.ReplOut))
	t.Field("rejected_connections", st.Rejected.Load())
	t.Field("sync_full", st.SyncFull.Load())
	t.Field("sync_partial_ok", st.SyncPartial.Load())
	t.Field("sync_partial_err", st.SyncRefused.Load())
	t.Field("expired_keys", keys.Expired)
	t.Field("expired_stale_perc", "0.00") // Expired keys are never visible.
	t.Field("evicted_keys", keys.Evicted)
	t.Field("evicted_clients", st.EvictedClients.Load())
	t.zeros("total_eviction_exceeded_time", "current_eviction_exceeded_time")
	t.Field("keyspace_hits", keys.Hits)
	t.Field("keyspace_misses", keys.Misses)
	t.Field("pubsub_channels", hub.Len(pubsub.Channel))
	t.Field("pubsub_patterns", hub.Len(pubsub.Pattern))
	t.Field("pubsubshard_channels", hub.Len(pubsub.ShardChannel))
	t.zeros("latest_fork_usec", "total_forks", "migrate_cached_sockets", "slave_expires_tracked_keys")
	moves := heaproom.Defrag.Moves.Load()
	t.Field("active_defrag_hits", moves)
	t.zeros("active_defrag_misses")
	t.Field("active_defrag_key_hits", moves)
	t.zeros("active_defrag_key_misses", "total_active_defrag_time", "current_active_defrag_time")
	tracked := tracker.Stats()
	t.Field("tracking_total_keys", tracked.Keys)
	t.Field("tracking_total_items", tracked.Items)
	t.Field("tracking_total_prefixes", tracked.Prefixes)
	t.zeros("unexpected_error_replies")
	t.Field("total_error_replies", st.Errors.Load())
	t.zeros("dump_payload_sanitizations")
	t.Field("total_reads_processed", st.Reads.Load())
	t.Field("total_writes_processed", st.Writes.Load())
	t.zeros("io_threaded_reads_processed", "io_threaded_writes_processed")
	// Redis 7.0 does not have the following fields.
	t.Field("expired_subkeys", keys.ExpiredFields)
	t.Field("evicted_scripts", keys.EvictedScripts)
	t.Field("protocol_errors", st.ProtocolErrors.Load())
	t.Field("client_query_buffer_limit_disconnections", st.QueryLimit.Load())
	t.Field("client_output_buffer_limit_disconnections", st.OutputLimit.Load())
}

// CommandStats writes INFO commandstats.
func (t *Text) CommandStats(st *stats.Counters) {
	for _, l := range st.CommandLines() {
		micros := l.Execution.Microseconds()
		t.Field("cmdstat_"+l.Name, fmt.Sprintf("calls=%d,usec=%d,usec_per_call=%s,rejected_calls=%d,failed_calls=%d",
			l.Calls, micros, ratio(micros, l.Calls), l.Rejected, l.Failed))
	}
}

// ErrorStats writes INFO errorstats.
func (t *Text) ErrorStats(st *stats.Counters) {
	counts := st.ErrorCounts()
	for _, code := range slices.Sorted(maps.Keys(counts)) {
		t.Field("errorstat_"+code, "count="+strconv.FormatInt(counts[code], 10))
	}
}

// LatencyStats writes INFO latencystats.
func (t *Text) LatencyStats(st *stats.Counters, cfg *config.Config) {
	percentages := latencyPercentiles(cfg.String("latency-tracking-info-percentiles"))
	for _, l := range st.CommandLines() {
		p := l.Latency.Percentiles(percentages)
		if len(p) == 0 {
			continue
		}
		parts := make([]string, len(p))
		for i, d := range p {
			parts[i] = "p" + strconv.FormatFloat(percentages[i], 'f', -1, 64) + "=" +
				strconv.FormatFloat(float64(d)/float64(time.Microsecond), 'f', 3, 64)
		}
		t.Field("latency_percentiles_usec_"+l.Name, strings.Join(parts, ","))
	}
}

// latencyPercentiles reads the setting, which was checked when it was set.
func latencyPercentiles(setting string) (percentages []float64) {
	for w := range strings.FieldsSeq(setting) {
		if f, err := strconv.ParseFloat(w, 64); err == nil {
			percentages = append(percentages, f)
		}
	}
	return percentages
}
