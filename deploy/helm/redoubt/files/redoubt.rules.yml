# Alerts for Redoubt. Each cluster, with all of its shards, must be one job whose name starts with "redoubt".
# docs/operate/OPERATING.md explains how to respond to each alert, and scripts/check-deploy.sh tests this file.
groups:
  - name: redoubt
    rules:
      - alert: RedoubtDataDiffer
        expr: redoubt_differing_nodes > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has other data than {{ $value }} of the other nodes at the same entry of the log"
      # A node that is joining a shard has no shard label yet, and must not count as a cluster without a leader.
      - alert: RedoubtNoLeader
        expr: sum by (job, shard) (redoubt_raft_leader) == 0 unless count by (job) (redoubt_shards)
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.shard }}shard {{ . }} of {{ end }}{{ $labels.job }} has no leader: writes are refused"
      - alert: RedoubtNodeDown
        expr: up{job=~"redoubt.*"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
      # In Kubernetes a deleted pod is no longer a target, so only its leader reports it as down.
      - alert: RedoubtFollowerDown
        expr: redoubt_raft_follower_up == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.peer }} does not answer its leader, {{ $labels.instance }}"
      - alert: RedoubtAllDown
        expr: absent(redoubt_info)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "no node of any cluster answers"
      - alert: RedoubtMajorityAtRisk
        expr: (sum by (job, shard) (redoubt_raft_follower_up) <= floor((count by (job, shard) (redoubt_raft_follower_up) + 1) / 2)) and count by (job, shard) (redoubt_raft_follower_up) > 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.shard }}shard {{ . }} of {{ end }}{{ $labels.job }} stops taking writes when one more node fails"
      - alert: RedoubtNotReady
        expr: redoubt_ready == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} runs and does not serve clients"
      - alert: RedoubtElections
        expr: changes(redoubt_raft_term[15m]) > 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} saw {{ $value }} elections in 15 minutes"
      - alert: RedoubtFollowerLags
        expr: redoubt_raft_follower_lag_entries > 10000
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.peer }}{{ with $labels.shard }} of shard {{ . }}{{ end }} is {{ $value }} log entries behind the leader"
      - alert: RedoubtStuck
        expr: redoubt_stuck == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not apply what the other nodes have applied; see redoubt cluster status"
      - alert: RedoubtSlowDisk
        expr: histogram_quantile(0.99, sum by (job, shard, instance, le) (rate(redoubt_disk_write_seconds_bucket{op="log append"}[5m]))) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "one in a hundred log writes of {{ $labels.instance }} takes {{ $value | humanizeDuration }} or longer"
      - alert: RedoubtParked
        expr: redoubt_parked == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has died twice in one log entry; redoubt cluster status names it"
      - alert: RedoubtDirectoryMisplaced
        expr: redoubt_data_directory_misplaced == 1
        labels: {severity: critical}
        annotations:
          summary: "the data directory of {{ $labels.instance }} was swapped, moved or deleted; do not restart it yet"
      - alert: RedoubtOldCopy
        expr: redoubt_old_copy == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} was started from an old copy of its data; see redoubt cluster status"
      - alert: RedoubtTwoClusters
        expr: redoubt_conflicts > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} meets a second cluster or history; see redoubt cluster status"
      - alert: RedoubtKeptData
        expr: redoubt_kept_bytes > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps former data with writes that the cluster may lack; see redoubt cluster status"
      - alert: RedoubtDiskStalls
        expr: redoubt_disk_slow == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "the disk of {{ $labels.instance }} is so slow that the node avoids leading"
      - alert: RedoubtFilesDamaged
        expr: redoubt_files_damaged == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} depends on a damaged file and may not start again; see redoubt cluster status"
      - alert: RedoubtDamageFound
        expr: increase(redoubt_damaged_files_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has found a damaged file; check its disk"
      - alert: RedoubtDiskFull
        expr: redoubt_disk_short == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses writes: its disk is nearly full"
      - alert: RedoubtDiskFills
        expr: predict_linear(redoubt_disk_free_bytes[1h], 4 * 3600) < 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "the disk of {{ $labels.instance }} is full in four hours if it goes on like this"
      - alert: RedoubtMemoryNearlyFull
        expr: redoubt_memory_data_bytes / (redoubt_memory_max_bytes > 0) > 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "the data of {{ $labels.instance }} take {{ $value | humanizePercentage }} of maxmemory"
      - alert: RedoubtIndexFailed
        expr: redoubt_search_indexes{state="failed"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has given up {{ $value }} of its search indexes"
      - alert: RedoubtDocumentsNotIndexed
        expr: delta(redoubt_search_indexing_failures[10m]) > 0 and redoubt_raft_leader == 1
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} could not index some documents, so searches miss them"
      # All nodes have the feeds, but a follower's may be out of date. The maximum keeps an alert through a failover.
      - alert: RedoubtFeedGroupSlow
        expr: max by (job, shard, feed, group) (redoubt_feed_group_slow and on (job, instance) redoubt_raft_leader == 1) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "group {{ $labels.group }} is far behind feed {{ $labels.feed }}"
      - alert: RedoubtFeedGap
        expr: max by (job, shard, feed, group) (redoubt_feed_group_gap and on (job, instance) redoubt_raft_leader == 1) > 0
        labels: {severity: critical}
        annotations:
          summary: "group {{ $labels.group }} has missed records of feed {{ $labels.feed }}"
      - alert: RedoubtFeedRefusesWrites
        expr: max by (job, shard, feed) (redoubt_feed_refusing and on (job, instance) redoubt_raft_leader == 1) > 0
        labels: {severity: critical}
        annotations:
          summary: "writes to the keys of feed {{ $labels.feed }} are refused, because a group is too far behind"
      - alert: RedoubtClientsNearlyFull
        expr: redoubt_clients / redoubt_clients_max > 0.9
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of the clients that it takes"
      - alert: RedoubtUnknownOutcomes
        expr: increase(redoubt_errors_total{code="UNKNOWN"}[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "clients of {{ $labels.instance }} do not know whether {{ $value | printf \"%.0f\" }} writes were applied"
      - alert: RedoubtCertificateExpires
        expr: (redoubt_certificate_expiry_timestamp_seconds - time()) / 86400 < 14
        labels: {severity: warning}
        annotations:
          summary: "the {{ $labels.use }} certificate of {{ $labels.instance }} has {{ $value | printf \"%.1f\" }} days left"
      - alert: RedoubtCertificateExpired
        expr: redoubt_certificate_expiry_timestamp_seconds <= time()
        labels: {severity: critical}
        annotations:
          summary: "the {{ $labels.use }} certificate of {{ $labels.instance }} has expired"
      - alert: RedoubtSettingsIgnored
        expr: redoubt_settings_ignored == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "the configured users or password of {{ $labels.instance }} are not in effect"
      - alert: RedoubtArchiveLate
        expr: redoubt_archive_lag_seconds and redoubt_archive_late == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "the archive of {{ $labels.instance }} lacks the writes of the last {{ $value | humanizeDuration }}"
      - alert: RedoubtArchiveGap
        expr: redoubt_archive_last_gap_timestamp_seconds > 0 and time() - redoubt_archive_last_gap_timestamp_seconds < 3600
        labels: {severity: warning}
        annotations:
          summary: "the archive of {{ $labels.instance }} has a gap that ends at {{ $value | humanizeTimestamp }}"
      - alert: RedoubtArchiveNeedsAttention
        expr: redoubt_archive_warning == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "the archive of {{ $labels.instance }} is damaged, cannot be checked or tidied, or has a second writer"
      # This allows for a weekly drill. It stays silent where none has ever passed.
      - alert: RedoubtArchiveDrillIsOld
        expr: time() - (redoubt_archive_drill_timestamp_seconds > 0) > 8 * 86400
        labels: {severity: warning}
        annotations:
          summary: "no drill of the archive of {{ $labels.instance }} has passed for {{ $value | humanizeDuration }}"
      - alert: RedoubtArchiveDrillFailed
        expr: redoubt_archive_drill_failed == 1
        labels: {severity: warning}
        annotations:
          summary: "the last drill of the archive of {{ $labels.instance }} has failed"
      # With voters in fewer than three zones, the loss of one of them always stops writes.
      - alert: RedoubtZoneIsNeeded
        expr: redoubt_zone_loss_stops_writes == 1 and ignoring (zone_name) count without (zone_name) (redoubt_zone_voters > 0) >= 3
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "the loss of zone {{ $labels.zone_name }} would stop writes"
      - alert: RedoubtFarSiteBehind
        expr: redoubt_zone_loss_seconds > 10 and ignoring (zone_name) count without (zone_name) (redoubt_zone_voters) > 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "zone {{ $labels.zone_name }} has writes that have reached no other zone for more than 10 s"
  # These alerts go by what leaders report, because a follower that is cut off keeps reporting the past.
  - name: redoubt-shards
    rules:
      # Shards that merely cannot reach each other still serve their slots.
      - alert: RedoubtSlotsNotServed
        expr: >-
          min by (job) (redoubt_slots_unserved and redoubt_raft_leader == 1) > 0
          unless sum by (job) (max by (job, shard) (redoubt_slots_owned and redoubt_raft_leader == 1)) >= 16384
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} slots of {{ $labels.job }} are not served"
      - alert: RedoubtShardFenced
        expr: max by (job, shard) (redoubt_shard_fenced and redoubt_raft_leader == 1) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "shard {{ $labels.shard }} is fenced and serves no keys"
      - alert: RedoubtReleaseInDoubt
        expr: max by (job, shard) (redoubt_slots_in_doubt and redoubt_raft_leader == 1) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "shard {{ $labels.shard }} does not know whether {{ $value }} slots have reached their target"
      - alert: RedoubtShardUnreachable
        expr: max by (job) (redoubt_shards_unreachable and redoubt_raft_leader == 1) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "a shard of {{ $labels.job }} cannot reach {{ $value }} of the others"
      - alert: RedoubtMigrationStuck
        expr: time() - (max by (job, shard) (redoubt_migration_updated_timestamp_seconds and redoubt_raft_leader == 1) > 0) > 300
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "a migration to shard {{ $labels.shard }} has made no progress for {{ $value | humanizeDuration }}"
      - alert: RedoubtMigrationRetries
        expr: max by (job, shard) (redoubt_migration_attempts and redoubt_raft_leader == 1) >= 5
        labels: {severity: warning}
        annotations:
          summary: "a migration to shard {{ $labels.shard }} is at attempt {{ $value }}"
      - alert: RedoubtMigrationFailed
        expr: time() - (max by (job, shard) (redoubt_migration_failed_timestamp_seconds and redoubt_raft_leader == 1) > 0) < 900
        labels: {severity: warning}
        annotations:
          summary: "a migration to shard {{ $labels.shard }} has failed"
