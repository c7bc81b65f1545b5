package metrics

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/internal/base/contract/nodestate"
	"github.com/redoubtdb/redoubt/resp/info"
)

// scalar defines a metric without labels.
func scalar(name string, t Type, help string, value func(p *snapshot) float64) family {
	return family{Name: name, Type: t, Help: help, write: func(p *snapshot, put func(float64, ...string)) { put(value(p)) }}
}

func boolValue(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// families lists a node's metrics. The table in docs/reference/METRICS.md is generated from it.
var families = []family{
	{Name: "redoubt_info", Type: Gauge, Help: "always 1; the labels give the node id, cluster id and version", Labels: []string{"node", "cluster", "version"},
		write: func(p *snapshot, put func(float64, ...string)) {
			put(1, p.status.ID, p.status.ClusterID, p.status.Version)
		}},
	scalar("redoubt_uptime_seconds", Gauge, "time since the node started", func(p *snapshot) float64 { return float64(p.status.UptimeSeconds) }),
	scalar("redoubt_ready", Gauge, "1 if the node is serving clients", func(p *snapshot) float64 { return boolValue(p.ready) }),
	scalar("redoubt_drained", Gauge, "1 while the node is drained, and so does not lead", func(p *snapshot) float64 { return boolValue(p.drained) }),

	scalar("redoubt_raft_leader", Gauge, "1 if this node is the leader", func(p *snapshot) float64 { return boolValue(p.status.State == nodestate.Leader) }),
	scalar("redoubt_raft_has_leader", Gauge, "1 if the node knows a leader", func(p *snapshot) float64 { return boolValue(p.status.LeaderID != "") }),
	scalar("redoubt_raft_term", Gauge, "current Raft term", func(p *snapshot) float64 { return float64(p.status.Term) }),
	scalar("redoubt_raft_leaderships_total", Counter, "number of times this node became the leader", func(p *snapshot) float64 { return float64(p.node.Leaderships) }),
	scalar("redoubt_raft_commit_index", Gauge, "index of the last committed log entry", func(p *snapshot) float64 { return float64(p.status.CommitIndex) }),
	scalar("redoubt_raft_applied_index", Gauge, "index of the last entry applied on this node", func(p *snapshot) float64 { return float64(p.status.AppliedIndex) }),
	scalar("redoubt_raft_last_index", Gauge, "index of the last entry in this node's log", func(p *snapshot) float64 { return float64(p.status.LastIndex) }),
	scalar("redoubt_raft_first_index", Gauge, "index of the first entry in this node's log", func(p *snapshot) float64 { return float64(p.status.FirstIndex) }),
	scalar("redoubt_raft_snapshot_index", Gauge, "log index of the latest snapshot", func(p *snapshot) float64 { return float64(p.status.SnapshotIndex) }),
	scalar("redoubt_raft_last_contact_seconds", Gauge, "time since the last contact with the leader; 0 on the leader, -1 if there was none", lastContact),
	{Name: "redoubt_raft_follower_lag_entries", Type: Gauge, Help: "follower's lag in log entries; reported by the leader", Labels: []string{"peer"},
		write: followerLags},
	{Name: "redoubt_raft_follower_up", Type: Gauge, Help: "1 if the follower is reachable; reported by the leader", Labels: []string{"peer"},
		write: followersUp},

	scalar("redoubt_writes_queued", Gauge, "writes waiting for a log entry", func(p *snapshot) float64 { return float64(p.node.QueuedWrites) }),
	scalar("redoubt_writes_queued_bytes", Gauge, "size of the queued writes; above proposal-queue-bytes writes are refused",
		func(p *snapshot) float64 { return float64(p.node.QueuedBytes) }),
	scalar("redoubt_entries_in_flight", Gauge, "log entries proposed but not yet committed", func(p *snapshot) float64 { return float64(p.node.InFlight) }),
	scalar("redoubt_entries_unwritten", Gauge, "log entries that the leader has sent but not yet written to its own disk",
		func(p *snapshot) float64 { return float64(p.node.Unwritten) }),

	scalar("redoubt_clock_skew_seconds", Gauge, "largest difference between this node's clock and that of another voter",
		func(p *snapshot) float64 { return p.node.ClockSkewSeconds }),
	scalar("redoubt_log_time_ahead_seconds", Gauge, "how far log time, which drives expiry, is ahead of the majority's clocks; negative if behind",
		func(p *snapshot) float64 { return float64(p.status.LogTimeAheadMillis) / 1000 }),
	scalar("redoubt_compared_index", Gauge, "log index of the last consistency check", func(p *snapshot) float64 { return float64(p.compared.Index) }),
	scalar("redoubt_differing_nodes", Gauge, "nodes whose data differed from this node's at the last consistency check; must be 0",
		func(p *snapshot) float64 { return float64(len(p.compared.Diverged)) }),
	{Name: "redoubt_certificate_expiry_timestamp_seconds", Type: Gauge, Labels: []string{"use", "subject"},
		Help:  "when a TLS certificate in use expires; use is server, client, intermediate or ca",
		write: certificateTimes(func(c cluster.Certificate) int64 { return c.NotAfter.Unix() })},
	{Name: "redoubt_certificate_renew_by_timestamp_seconds", Type: Gauge, Labels: []string{"use", "subject"},
		Help:  "when its renewal becomes overdue",
		write: certificateTimes(func(c cluster.Certificate) int64 { return c.RenewBy.Unix() })},
	scalar("redoubt_settings_ignored", Gauge, "1 if the node's aclfile, user lines or requirepass are not in effect",
		func(p *snapshot) float64 { return boolValue(len(p.status.IgnoredSettings) > 0) }),

	{Name: "redoubt_disk_write_seconds", Type: Histogram, Help: "duration of disk writes including fsync, by operation", Labels: []string{"op"},
		histogram: diskWrites},
	scalar("redoubt_disk_free_bytes", Gauge, "free space on the disk of the data directory", func(p *snapshot) float64 { return float64(p.status.DiskFreeBytes) }),
	scalar("redoubt_parked", Gauge, "1 while the node applies nothing because it has died twice in one log entry",
		func(p *snapshot) float64 { return boolValue(p.status.Parked != nil) }),
	scalar("redoubt_stuck", Gauge, "1 while the node lacks what others have applied, and has not advanced for 5 seconds",
		func(p *snapshot) float64 { return boolValue(p.status.Stuck != nil) }),
	scalar("redoubt_data_directory_misplaced", Gauge, "1 if the data directory was swapped, moved or deleted under the running node",
		func(p *snapshot) float64 { return boolValue(p.status.Misplaced != "") }),
	scalar("redoubt_old_copy", Gauge, "1 while the node has no vote because its data went back in time, and for an hour if a majority's did",
		func(p *snapshot) float64 { return boolValue(p.status.OldCopy != "" || p.status.Rollback != "") }),
	scalar("redoubt_kept_bytes", Gauge, "size of the node's former data that may have writes which the cluster lacks", keptBytes),
	scalar("redoubt_conflicts", Gauge, "signs that two clusters, or two histories of one, serve side by side; must be 0",
		func(p *snapshot) float64 { return float64(len(p.status.Conflicts)) }),
	scalar("redoubt_files_damaged", Gauge, "1 while the node depends on a damaged file, and so may not start again",
		func(p *snapshot) float64 { return boolValue(len(p.status.Damaged) > 0) }),
	scalar("redoubt_damaged_files_total", Counter, "damaged files that the node has found, repaired or not",
		func(p *snapshot) float64 { return float64(p.status.DamageFound) }),
	scalar("redoubt_writes_refused", Gauge, "1 while the node leads and refuses ordinary writes", func(p *snapshot) float64 { return boolValue(p.refusal != "") }),
	scalar("redoubt_disk_short", Gauge, "1 while writes are refused because the disk is nearly full", func(p *snapshot) float64 { return boolValue(p.status.DiskLow) }),
	scalar("redoubt_disk_slow", Gauge, "1 while the disk is so slow that the node avoids leading",
		func(p *snapshot) float64 { return boolValue(p.status.DiskSlow) }),
	scalar("redoubt_snapshots_total", Counter, "snapshots written", func(p *snapshot) float64 { return float64(p.node.Snapshots) }),
	scalar("redoubt_snapshot_seconds_total", Counter, "total time spent writing snapshots, including pauses", func(p *snapshot) float64 { return p.node.SnapshotSeconds }),
	scalar("redoubt_snapshot_last_seconds", Gauge, "duration of the latest snapshot", func(p *snapshot) float64 { return p.node.LastSnapshotSeconds }),

	scalar("redoubt_clients", Gauge, "connected clients", func(p *snapshot) float64 { return float64(p.clients.Clients.Connected) }),
	scalar("redoubt_clients_max", Gauge, "value of maxclients", func(p *snapshot) float64 { return float64(p.clients.Clients.Max) }),
	scalar("redoubt_clients_blocked", Gauge, "clients blocked on a key or by CLIENT PAUSE", func(p *snapshot) float64 { return float64(p.clients.Clients.Blocked) }),
	scalar("redoubt_clients_bytes", Gauge, "memory used by client buffers", func(p *snapshot) float64 { return float64(p.clients.ClientBytes) }),
	scalar("redoubt_connections_total", Counter, "connections accepted", func(p *snapshot) float64 { return float64(p.clients.Connections) }),
	{Name: "redoubt_connections_closed_total", Type: Counter, Help: "connections that the server refused or closed, by reason", Labels: []string{"reason"},
		write: closedConnections},
	scalar("redoubt_received_bytes_total", Counter, "bytes received from clients", func(p *snapshot) float64 { return float64(p.clients.BytesIn) }),
	scalar("redoubt_sent_bytes_total", Counter, "bytes sent to clients", func(p *snapshot) float64 { return float64(p.clients.BytesOut) }),

	{Name: "redoubt_command_seconds", Type: Histogram, Help: "latency by command; for writes it includes the commit", Labels: []string{"command"},
		histogram: commandTimes},
	{Name: "redoubt_commands_total", Type: Counter, Help: "commands executed, including calls from scripts", Labels: []string{"command"},
		write: byCommand(func(c *info.CommandStats) int64 { return c.Calls })},
	{Name: "redoubt_commands_failed_total", Type: Counter, Help: "commands that returned an error", Labels: []string{"command"},
		write: byCommand(func(c *info.CommandStats) int64 { return c.Failed })},
	{Name: "redoubt_commands_rejected_total", Type: Counter, Help: "commands rejected before execution", Labels: []string{"command"},
		write: byCommand(func(c *info.CommandStats) int64 { return c.Rejected })},
	{Name: "redoubt_errors_total", Type: Counter, Help: "error replies by code; UNKNOWN is a write whose outcome is not known", Labels: []string{"code"},
		write: errorCodes},
	scalar("redoubt_slowlog_length", Gauge, "entries in the slow log", func(p *snapshot) float64 { return float64(p.clients.SlowLogLength) }),

	{Name: "redoubt_keys", Type: Gauge, Help: "keys, by database", Labels: []string{"db"},
		write: func(p *snapshot, put func(float64, ...string)) {
			for _, k := range p.clients.Keyspace {
				put(float64(k.Keys), strconv.Itoa(k.DB))
			}
		}},
	{Name: "redoubt_keys_expiring", Type: Gauge, Help: "keys with an expiry time, by database", Labels: []string{"db"},
		write: func(p *snapshot, put func(float64, ...string)) {
			for _, k := range p.clients.Keyspace {
				put(float64(k.Expires), strconv.Itoa(k.DB))
			}
		}},
	scalar("redoubt_keyspace_hits_total", Counter, "reads that found their key", func(p *snapshot) float64 { return float64(p.clients.Keys.Hits) }),
	scalar("redoubt_keyspace_misses_total", Counter, "reads that did not find their key", func(p *snapshot) float64 { return float64(p.clients.Keys.Misses) }),
	scalar("redoubt_keys_expired_total", Counter, "keys removed by expiry", func(p *snapshot) float64 { return float64(p.clients.Keys.Expired) }),
	scalar("redoubt_keys_evicted_total", Counter, "keys evicted because of maxmemory", func(p *snapshot) float64 { return float64(p.clients.Keys.Evicted) }),
	{Name: "redoubt_script_stops", Type: Gauge, Help: "recent stops of a script that keeps reaching a limit", Labels: []string{"script", "limit"},
		write: func(p *snapshot, put func(float64, ...string)) {
			for _, s := range p.scripts {
				put(float64(s.Times), s.Name, string(s.Limit))
			}
		}},
	scalar("redoubt_memory_data_bytes", Gauge, "size of the dataset, which maxmemory limits", func(p *snapshot) float64 { return float64(p.clients.Memory) }),
	scalar("redoubt_memory_cache_bytes", Gauge, "part of the dataset that maxmemory-evict-keys names",
		func(p *snapshot) float64 { return float64(p.clients.CacheMemory) }),
	scalar("redoubt_memory_max_bytes", Gauge, "value of maxmemory; 0 for no limit", func(p *snapshot) float64 { return float64(p.clients.MaxMemory) }),
	scalar("redoubt_memory_resident_bytes", Gauge, "resident memory of the process", func(p *snapshot) float64 { return float64(p.clients.RSS) }),
}

func lastContact(p *snapshot) float64 {
	if ms := p.status.LastContactMillis; ms >= 0 {
		return float64(ms) / 1000
	}
	return -1
}

func followerLags(p *snapshot, put func(float64, ...string)) {
	for _, r := range p.replicas {
		if p.status.State == nodestate.Leader {
			put(float64(p.status.AppliedIndex-min(r.Applied, p.status.AppliedIndex)), r.ID)
		}
	}
}

func followersUp(p *snapshot, put func(float64, ...string)) {
	for _, r := range p.replicas {
		if p.status.State == nodestate.Leader {
			put(boolValue(r.Online), r.ID)
		}
	}
}

func closedConnections(p *snapshot, put func(float64, ...string)) {
	put(float64(p.clients.Rejected), "rejected")
	put(float64(p.clients.ProtocolErrors), "protocol_error")
	put(float64(p.clients.QueryLimitClosed), "query_buffer_limit")
	put(float64(p.clients.OutputLimitClosed), "output_buffer_limit")
}

// errorCodes always emits the UNKNOWN series, because increase() detects the first error only after a zero sample.
func errorCodes(p *snapshot, put func(float64, ...string)) {
	if _, counted := p.clients.Errors[codeUnknown]; !counted {
		put(0, codeUnknown)
	}
	for code, n := range p.clients.Errors {
		put(float64(n), code)
	}
}

const codeUnknown = "UNKNOWN"

func byCommand(value func(*info.CommandStats) int64) func(*snapshot, func(float64, ...string)) {
	return func(p *snapshot, put func(float64, ...string)) {
		for i := range p.clients.Commands {
			c := &p.clients.Commands[i]
			put(float64(value(c)), c.Name)
		}
	}
}

// commandTimes covers only the calls that were timed.
func commandTimes(p *snapshot, put func(uint64, float64, map[float64]uint64, ...string)) {
	for i := range p.clients.Commands {
		c := &p.clients.Commands[i]
		buckets := make(map[float64]uint64, info.LatencyBounds)
		for j, n := range c.Latency {
			buckets[info.LatencyBound(j).Seconds()] = uint64(n)
		}
		if c.Timed > 0 {
			put(uint64(c.Timed), c.Seconds, buckets, c.Name)
		}
	}
}

func diskWrites(p *snapshot, put func(uint64, float64, map[float64]uint64, ...string)) {
	for i := range p.disk {
		d := &p.disk[i]
		buckets := make(map[float64]uint64, storage.TimingBounds)
		for j, n := range d.UpTo {
			buckets[storage.TimingBound(j).Seconds()] = uint64(n)
		}
		// The count and the buckets are not read atomically.
		put(uint64(max(d.Count, d.UpTo[storage.TimingBounds-1])), d.Seconds, buckets, d.Op)
	}
}

// certificateTimes reports the earliest time of the certificates that share their labels.
func certificateTimes(timeOf func(cluster.Certificate) int64) func(*snapshot, func(float64, ...string)) {
	return func(p *snapshot, put func(float64, ...string)) {
		all := slices.Clone(p.status.Certificates)
		slices.SortFunc(all, func(a, b cluster.Certificate) int { return cmp.Compare(timeOf(a), timeOf(b)) })
		seen := map[[2]string]bool{}
		for _, c := range all {
			if labels := [2]string{c.Use, c.Subject}; !seen[labels] && !c.Obsolete {
				seen[labels] = true
				put(float64(timeOf(c)), labels[:]...)
			}
		}
	}
}

func keptBytes(p *snapshot) (bytes float64) {
	for _, kept := range p.status.Kept {
		bytes += float64(kept.Bytes)
	}
	return bytes
}
