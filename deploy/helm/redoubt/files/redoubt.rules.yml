# Alerts for Redoubt. Each cluster, with all of its shards, must be one job whose name starts with "redoubt".
# docs/operate/ALERTS.md explains how to respond to each alert, and make deploy-check tests this file.
groups:
  - name: redoubt
    rules:
      - alert: RedoubtDataDiffer
        expr: redoubt_differing_nodes > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has other data than {{ $value }} of the other nodes at the same entry of the log"
          description: >-
            Two nodes have different data at the same place in the log, which means a fault of the hardware or a bug.
            Find the node that differs from the others and replace its data.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtdatadiffer
      # A node that is joining a shard has no shard label yet, and must not count as a cluster without a leader.
      - alert: RedoubtNoLeader
        expr: sum by (job, shard) (redoubt_raft_leader) == 0 unless count by (job) (redoubt_shards)
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.shard }}shard {{ . }} of {{ end }}{{ $labels.job }} has no leader: writes are refused"
          description: >-
            No node has been the leader for 15 seconds, so the cluster refuses writes. Usually a majority of the voters
            is down, or the nodes cannot reach each other's peer ports.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtnoleader
      - alert: RedoubtNodeDown
        expr: up{job=~"redoubt.*", job!~"redoubt-proxy.*"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: >-
            Prometheus has not reached a node for a minute. The cluster keeps working as long as a majority of its
            voters runs.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtnodedown
      # In Kubernetes a deleted pod is no longer a target, so only its leader reports it as down.
      - alert: RedoubtFollowerDown
        expr: redoubt_raft_follower_up == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.peer }} does not answer its leader, {{ $labels.instance }}"
          description: >-
            The leader has not reached a follower for a minute. Start the follower, or replace it.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtfollowerdown
      - alert: RedoubtAllDown
        expr: absent(redoubt_info)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "no node of any cluster answers"
          description: >-
            Prometheus has had no metrics from any node for a minute. Either all nodes are down, or Prometheus cannot
            scrape them.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtalldown
      - alert: RedoubtMajorityAtRisk
        expr: (sum by (job, shard) (redoubt_raft_follower_up) <= floor((count by (job, shard) (redoubt_raft_follower_up) + 1) / 2)) and count by (job, shard) (redoubt_raft_follower_up) > 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.shard }}shard {{ . }} of {{ end }}{{ $labels.job }} stops taking writes when one more node fails"
          description: >-
            So many nodes are down that one more failure would stop writes. Bring a node back or add a new one now, and
            restart no other node until you have.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtmajorityatrisk
      - alert: RedoubtNotReady
        expr: redoubt_ready == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} runs and does not serve clients"
          description: >-
            A node has been running for two minutes without serving clients. It may still be loading its data, or it may
            have no contact with a leader.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtnotready
      - alert: RedoubtLeftDrained
        expr: redoubt_drained == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has been drained for an hour"
          description: >-
            A node has been drained for an hour, so it does not take over when the leader fails. If the work on it is
            done, run redoubt cluster undrain.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtleftdrained
      - alert: RedoubtElections
        expr: changes(redoubt_raft_term[15m]) > 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} saw {{ $value }} elections in 15 minutes"
          description: >-
            A node has seen more than three elections in 15 minutes, and each of them pauses writes. That is expected
            during a rolling restart.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtelections
      - alert: RedoubtFollowerLags
        expr: redoubt_raft_follower_lag_entries > 10000
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.peer }}{{ with $labels.shard }} of shard {{ . }}{{ end }} is {{ $value }} log entries behind the leader"
          description: >-
            A follower has been more than 10,000 log entries behind the leader for two minutes, so its reads return old
            values. Check whether its disk, CPU or network is overloaded.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtfollowerlags
      - alert: RedoubtStuck
        expr: redoubt_stuck == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not apply what the other nodes have applied; see redoubt cluster status"
          description: >-
            A node runs, but does not apply the writes that other nodes have applied. It cannot stand in for a node that
            fails.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtstuck
      - alert: RedoubtSlowDisk
        expr: histogram_quantile(0.99, sum by (job, shard, instance, le) (rate(redoubt_disk_write_seconds_bucket{op="log append"}[5m]))) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "one in a hundred log writes of {{ $labels.instance }} takes {{ $value | humanizeDuration }} or longer"
          description: >-
            One in a hundred writes to a node's log takes more than 100 ms. Every client's write waits for the disks of
            a majority, so clients notice this once several nodes have it.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtslowdisk
      - alert: RedoubtParked
        expr: redoubt_parked == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has died twice in one log entry; redoubt cluster status names it"
          description: >-
            A node has died twice while applying the same log entry, and has stopped trying. It votes, but serves no
            data.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtparked
      - alert: RedoubtDirectoryMisplaced
        expr: redoubt_data_directory_misplaced == 1
        labels: {severity: critical}
        annotations:
          summary: "the data directory of {{ $labels.instance }} was swapped, moved or deleted; do not restart it yet"
          description: >-
            The data directory of a running node was swapped, moved or deleted. Do not restart the node yet, because its
            memory may hold the only copy of the data.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtdirectorymisplaced
      - alert: RedoubtOldCopy
        expr: redoubt_old_copy == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} was started from an old copy of its data; see redoubt cluster status"
          description: >-
            A node was started on an older copy of its data, such as a snapshot of its volume. It has no vote until it
            has caught up, so start the other voters.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtoldcopy
      - alert: RedoubtTwoClusters
        expr: redoubt_conflicts > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} meets a second cluster or history; see redoubt cluster status"
          description: >-
            A node has met a second cluster, or a second history of its own cluster. Both may be taking writes.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubttwoclusters
      - alert: RedoubtKeptData
        expr: redoubt_kept_bytes > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps former data with writes that the cluster may lack; see redoubt cluster status"
          description: >-
            A node has started over, and has kept its former data because they may contain writes that the cluster
            lacks. Look at those writes and restore the ones that you need.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtkeptdata
      - alert: RedoubtDiskStalls
        expr: redoubt_disk_slow == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "the disk of {{ $labels.instance }} is so slow that the node avoids leading"
          description: >-
            A node's disk stalls: within 30 seconds, the node has spent three seconds in log writes that took 150 ms or
            more each. If it is the leader, it hands over, provided that a majority has clearly faster disks.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtdiskstalls
      - alert: RedoubtFilesDamaged
        expr: redoubt_files_damaged == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} depends on a damaged file and may not start again; see redoubt cluster status"
          description: >-
            A node has a damaged file that it has not been able to replace for five minutes. It may fail to start again,
            so keep it running.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtfilesdamaged
      - alert: RedoubtDamageFound
        expr: increase(redoubt_damaged_files_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has found a damaged file; check its disk"
          description: >-
            A node has found a damaged file within the last hour. Check its disk even if the node has replaced the file,
            because the disk has changed or lost data.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtdamagefound
      - alert: RedoubtWritesRefused
        # A full queue whose workers free a little room now and then must not reset the alert.
        expr: max by (job, shard) (avg_over_time(redoubt_writes_refused[1m])) >= 0.5
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "the cluster refuses writes"
          description: >-
            The cluster has a leader, but writes fail, usually because memory is full. The first line of
            redoubt cluster status gives the cause and the way out.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtwritesrefused
      - alert: RedoubtDiskFull
        expr: redoubt_disk_short == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses writes: its disk is nearly full"
          description: >-
            A node's disk is nearly full, and the node refuses writes. Free some space or enlarge the volume, and the
            node resumes by itself.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtdiskfull
      - alert: RedoubtDiskFills
        expr: predict_linear(redoubt_disk_free_bytes[1h], 4 * 3600) < 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "the disk of {{ $labels.instance }} is full in four hours if it goes on like this"
          description: >-
            At the rate of the last hour, a node's disk will be full within four hours, and the node will then refuse
            writes.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtdiskfills
      - alert: RedoubtMemoryNearlyFull
        expr: >-
          (redoubt_memory_data_bytes - redoubt_memory_cache_bytes or redoubt_memory_data_bytes)
          / (redoubt_memory_max_bytes > 0) > 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "the data of {{ $labels.instance }} take {{ $value | humanizePercentage }} of maxmemory"
          description: >-
            The data take more than 90 % of maxmemory. At the limit, writes get an OOM error, or keys are evicted if
            your maxmemory-policy allows that. The keys that maxmemory-evict-keys names do not count.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtmemorynearlyfull
      - alert: RedoubtSettingsDiffer
        expr: max by (job, shard, setting) (redoubt_setting_checksum) != min by (job, shard, setting) (redoubt_setting_checksum)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "the nodes differ in {{ $labels.setting }}"
          description: >-
            The nodes of one cluster have different values of a setting that acts on all of it while a node leads. So a
            failover may change the limit of memory, or which keys are evicted.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtsettingsdiffer
      - alert: RedoubtScriptStopped
        expr: max by (job, shard, script, limit) (redoubt_script_stops) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "script {{ $labels.script }} keeps being stopped for lack of {{ $labels.limit }}"
          description: >-
            A script keeps reaching a limit and is undone each time, so its application may be stuck. Let it do less in
            one call, or raise script-max-steps or the memory limit.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtscriptstopped
      - alert: RedoubtIndexFailed
        expr: redoubt_search_indexes{state="failed"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has given up {{ $value }} of its search indexes"
          description: >-
            A node has given up a search index, usually for lack of memory, and searches of that index fail there.
            FT.INFO gives the reason.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtindexfailed
      - alert: RedoubtDocumentsNotIndexed
        expr: delta(redoubt_search_indexing_failures[10m]) > 0 and redoubt_raft_leader == 1
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} could not index some documents, so searches miss them"
          description: >-
            Some documents could not be indexed, so searches miss them. Each has a value that does not fit the type of
            its field.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtdocumentsnotindexed
      # All nodes have the feeds, but a follower's may be out of date. The maximum keeps an alert through a failover.
      - alert: RedoubtFeedGroupSlow
        expr: max by (job, shard, feed, group) (redoubt_feed_group_slow and on (job, instance) redoubt_raft_leader == 1) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "group {{ $labels.group }} is far behind feed {{ $labels.feed }}"
          description: >-
            A consumer group is far behind its feed. If it falls further behind, it will miss records, or with ONFULL
            REFUSE stop writes.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtfeedgroupslow
      - alert: RedoubtFeedGap
        expr: max by (job, shard, feed, group) (redoubt_feed_group_gap and on (job, instance) redoubt_raft_leader == 1) > 0
        labels: {severity: critical}
        annotations:
          summary: "group {{ $labels.group }} has missed records of feed {{ $labels.feed }}"
          description: >-
            A consumer group has missed records, so its copy of the data is wrong until the consumer starts again. If
            nobody needs the group, remove it with XGROUP DESTROY.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtfeedgap
      - alert: RedoubtFeedRefusesWrites
        expr: max by (job, shard, feed) (redoubt_feed_refusing and on (job, instance) redoubt_raft_leader == 1) > 0
        labels: {severity: critical}
        annotations:
          summary: "writes to the keys of feed {{ $labels.feed }} are refused, because a group is too far behind"
          description: >-
            Writes to the keys of a feed get the error FEEDFULL, because a group has left too many records
            unacknowledged. Start its consumer, raise the feed's MAXBYTES, or destroy the group.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtfeedrefuseswrites
      - alert: RedoubtClientsNearlyFull
        expr: redoubt_clients / redoubt_clients_max > 0.9
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of the clients that it takes"
          description: >-
            More than 90 % of the connections that maxclients allows are in use. Look in CLIENT LIST for an application
            that leaks connections, or raise maxclients.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtclientsnearlyfull
      - alert: RedoubtUnknownOutcomes
        expr: increase(redoubt_errors_total{code="UNKNOWN"}[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "clients of {{ $labels.instance }} do not know whether {{ $value | printf \"%.0f\" }} writes were applied"
          description: >-
            Clients have got the error UNKNOWN in the last five minutes, which means that their writes may or may not
            have been applied. Expect a few after the failure of a leader.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtunknownoutcomes
      - alert: RedoubtCertificateExpires
        # Nodes of release 1.0 lack the second metric.
        expr: >-
          (redoubt_certificate_expiry_timestamp_seconds - time()) / 86400 < 14
          unless redoubt_certificate_renew_by_timestamp_seconds > time()
        labels: {severity: warning}
        annotations:
          summary: "the {{ $labels.use }} certificate of {{ $labels.instance }} has {{ $value | printf \"%.1f\" }} days left"
          description: >-
            A TLS certificate expires soon. Replace its file, which needs no restart.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtcertificateexpires
      - alert: RedoubtCertificateExpired
        # An unused CA leaves the metric when it expires, so a sample from before then must not count.
        expr: redoubt_certificate_expiry_timestamp_seconds <= timestamp(redoubt_certificate_expiry_timestamp_seconds)
        labels: {severity: critical}
        annotations:
          summary: "the {{ $labels.use }} certificate of {{ $labels.instance }} has expired"
          description: >-
            A TLS certificate has expired, and new connections that rely on it fail. With node-tls, the next election
            may fail too.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtcertificateexpired
      - alert: RedoubtSettingsIgnored
        expr: redoubt_settings_ignored == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "the configured users or password of {{ $labels.instance }} are not in effect"
          description: >-
            The users or the requirepass in a node's configuration are not in effect, so an old password may still work.
            The status says why.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtsettingsignored
      - alert: RedoubtArchiveLate
        expr: redoubt_archive_lag_seconds and redoubt_archive_late == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "the archive of {{ $labels.instance }} lacks the writes of the last {{ $value | humanizeDuration }}"
          description: >-
            The newest writes have not reached the archive, so they would be lost if all nodes were. The status shows
            the error of the uploads.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtarchivelate
      - alert: RedoubtArchiveGap
        expr: redoubt_archive_last_gap_timestamp_seconds > 0 and time() - redoubt_archive_last_gap_timestamp_seconds < 3600
        labels: {severity: warning}
        annotations:
          summary: "the archive of {{ $labels.instance }} has a gap that ends at {{ $value | humanizeTimestamp }}"
          description: >-
            An outage or a lost object has left a stretch of time that cannot be restored. Later moments can be
            restored.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtarchivegap
      - alert: RedoubtArchiveNeedsAttention
        expr: redoubt_archive_warning == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "the archive of {{ $labels.instance }} is damaged, cannot be checked or tidied, or has a second writer"
          description: >-
            The archive is damaged, cannot be listed or cleaned up, or is being written by a second cluster. New writes
            are still archived.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtarchiveneedsattention
      # This allows for a weekly drill. It stays silent where none has ever passed.
      - alert: RedoubtArchiveDrillIsOld
        expr: time() - (redoubt_archive_drill_timestamp_seconds > 0) > 8 * 86400
        labels: {severity: warning}
        annotations:
          summary: "no drill of the archive of {{ $labels.instance }} has passed for {{ $value | humanizeDuration }}"
          description: >-
            No rehearsal of a restore has passed for eight days. Check that the job which runs redoubt archive drill
            still starts, and that it has enough memory.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtarchivedrillisold
      - alert: RedoubtArchiveDrillFailed
        expr: redoubt_archive_drill_failed == 1
        labels: {severity: warning}
        annotations:
          summary: "the last drill of the archive of {{ $labels.instance }} has failed"
          description: >-
            The last rehearsal of a restore has failed, so a real one might fail too. Read the drill's output, and run
            redoubt archive verify.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtarchivedrillfailed
      # With voters in fewer than three zones, the loss of one of them always stops writes.
      - alert: RedoubtZoneIsNeeded
        expr: redoubt_zone_loss_stops_writes == 1 and ignoring (zone_name) count without (zone_name) (redoubt_zone_voters > 0) >= 3
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "the loss of zone {{ $labels.zone_name }} would stop writes"
          description: >-
            The voters are in three zones or more, and yet the loss of one zone would stop writes. Either that zone has
            too many voters, or a voter in another zone is down.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtzoneisneeded
      - alert: RedoubtFarSiteBehind
        expr: redoubt_zone_loss_seconds > 10 and ignoring (zone_name) count without (zone_name) (redoubt_zone_voters) > 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "zone {{ $labels.zone_name }} has writes that have reached no other zone for more than 10 s"
          description: >-
            One zone has more than ten seconds of writes that have reached no other zone. They would be lost with it.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtfarsitebehind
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
          description: >-
            No running shard serves some of the slots, so commands for their keys fail. Run redoubt cluster shards to
            see which shard is missing.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtslotsnotserved
      - alert: RedoubtShardFenced
        expr: max by (job, shard) (redoubt_shard_fenced and redoubt_raft_leader == 1) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "shard {{ $labels.shard }} is fenced and serves no keys"
          description: >-
            A shard was recovered, and serves no keys until every other shard has answered it. Bring back the shard that
            it waits for.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtshardfenced
      - alert: RedoubtReleaseInDoubt
        expr: max by (job, shard) (redoubt_slots_in_doubt and redoubt_raft_leader == 1) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "shard {{ $labels.shard }} does not know whether {{ $value }} slots have reached their target"
          description: >-
            A move of slots was cut off at the moment of the hand-over. The source does not know whether the target has
            taken the slots, and they may be unavailable until it does.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtreleaseindoubt
      - alert: RedoubtShardUnreachable
        expr: max by (job) (redoubt_shards_unreachable and redoubt_raft_leader == 1) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "a shard of {{ $labels.job }} cannot reach {{ $value }} of the others"
          description: >-
            One shard cannot reach the leader of another. Either that shard has no leader, or the peer ports between
            them are blocked.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtshardunreachable
      - alert: RedoubtMigrationStuck
        expr: time() - (max by (job, shard) (redoubt_migration_updated_timestamp_seconds and redoubt_raft_leader == 1) > 0) > 300
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "a migration to shard {{ $labels.shard }} has made no progress for {{ $value | humanizeDuration }}"
          description: >-
            A move of slots has made no progress for five minutes. Run redoubt cluster shards to see why.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtmigrationstuck
      - alert: RedoubtMigrationRetries
        expr: max by (job, shard) (redoubt_migration_attempts and redoubt_raft_leader == 1) >= 5
        labels: {severity: warning}
        annotations:
          summary: "a migration to shard {{ $labels.shard }} is at attempt {{ $value }}"
          description: >-
            A move of slots has been attempted five times or more. Each failover makes it start again, so look for
            elections in both shards, and read the log of the target's leader.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtmigrationretries
      - alert: RedoubtMigrationFailed
        expr: time() - (max by (job, shard) (redoubt_migration_failed_timestamp_seconds and redoubt_raft_leader == 1) > 0) < 900
        labels: {severity: warning}
        annotations:
          summary: "a migration to shard {{ $labels.shard }} has failed"
          description: >-
            A move of slots has failed for good. The source keeps the slots and their keys.
          runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtmigrationfailed
