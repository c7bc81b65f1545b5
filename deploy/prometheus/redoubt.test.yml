# promtool test rules redoubt.test.yml
rule_files: [redoubt.rules.yml]
evaluation_interval: 15s
tests:
  - name: a healthy cluster is silent
    interval: 15s
    input_series:
      - {series: 'up{job="redoubt", instance="n1"}', values: "1x80"}
      - {series: 'up{job="redoubt", instance="n2"}', values: "1x80"}
      - {series: 'up{job="redoubt", instance="n3"}', values: "1x80"}
      - {series: 'redoubt_info{job="redoubt", instance="n1"}', values: "1x80"}
      - {series: 'redoubt_raft_follower_up{job="redoubt", instance="n1", peer="n2"}', values: "1x80"}
      - {series: 'redoubt_raft_follower_up{job="redoubt", instance="n1", peer="n3"}', values: "1x80"}
      - {series: 'redoubt_errors_total{job="redoubt", instance="n1", code="UNKNOWN"}', values: "0x80"}
      - {series: 'redoubt_raft_leader{job="redoubt", instance="n1"}', values: "1x80"}
      - {series: 'redoubt_raft_leader{job="redoubt", instance="n2"}', values: "0x80"}
      - {series: 'redoubt_differing_nodes{job="redoubt", instance="n1"}', values: "0x80"}
      - {series: 'redoubt_memory_max_bytes{job="redoubt", instance="n1"}', values: "0x80"}
      - {series: 'redoubt_memory_data_bytes{job="redoubt", instance="n1"}', values: "1000x80"}
    alert_rule_test:
      - {eval_time: 10m, alertname: RedoubtNoLeader}
      - {eval_time: 10m, alertname: RedoubtMajorityAtRisk}
      - {eval_time: 10m, alertname: RedoubtDataDiffer}
      - {eval_time: 10m, alertname: RedoubtMemoryNearlyFull}
      - {eval_time: 10m, alertname: RedoubtFollowerDown}
      - {eval_time: 10m, alertname: RedoubtAllDown}
      - {eval_time: 10m, alertname: RedoubtUnknownOutcomes}
  - name: a drain for maintenance is silent, and one that was forgotten is not
    interval: 1m
    input_series:
      - {series: 'redoubt_drained{instance="maintained"}', values: "1x50 0x30"}
      - {series: 'redoubt_drained{instance="forgotten"}', values: "1x80"}
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="RedoubtLeftDrained", alertstate="firing"})
        eval_time: 49m
      - expr: count by (instance) (ALERTS{alertname="RedoubtLeftDrained", alertstate="firing"})
        eval_time: 65m
        exp_samples:
          - {labels: '{instance="forgotten"}', value: 1}
  - name: a named cache does not count as full memory, and an older node has none
    interval: 15s
    input_series:
      - {series: 'redoubt_memory_max_bytes{instance="cache"}', values: "1000x80"}
      - {series: 'redoubt_memory_data_bytes{instance="cache"}', values: "1000x80"}
      - {series: 'redoubt_memory_cache_bytes{instance="cache"}', values: "500x80"}
      - {series: 'redoubt_memory_max_bytes{instance="jobs"}', values: "1000x80"}
      - {series: 'redoubt_memory_data_bytes{instance="jobs"}', values: "1000x80"}
      - {series: 'redoubt_memory_cache_bytes{instance="jobs"}', values: "50x80"}
      - {series: 'redoubt_memory_max_bytes{instance="older"}', values: "1000x80"}
      - {series: 'redoubt_memory_data_bytes{instance="older"}', values: "1000x80"}
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="RedoubtMemoryNearlyFull"})
        eval_time: 15m
        exp_samples:
          - {labels: '{instance="jobs"}', value: 1}
          - {labels: '{instance="older"}', value: 1}
  - name: writes are refused for a moment, and later for most of the time
    interval: 15s
    input_series:
      - {series: 'redoubt_writes_refused{job="redoubt", instance="n1"}', values: "0x3 1 0x6 1 1 0 1 1 1 0 1 1 0x10"}
    alert_rule_test:
      - {eval_time: 105s, alertname: RedoubtWritesRefused}
      - {eval_time: 7m, alertname: RedoubtWritesRefused}
      - eval_time: 270s
        alertname: RedoubtWritesRefused
        exp_alerts:
          - exp_labels: {job: redoubt, severity: critical}
            exp_annotations:
              summary: the cluster refuses writes
              description: >-
                The cluster has a leader, but writes fail, usually because memory is full. The first line of
                redoubt cluster status gives the cause and the way out.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtwritesrefused
  - name: one of three is gone, nobody leads, and data differ
    interval: 15s
    input_series:
      - {series: 'up{job="redoubt", instance="n1"}', values: "1x80"}
      - {series: 'up{job="redoubt", instance="n2"}', values: "1x80"}
      - {series: 'up{job="redoubt", instance="n3"}', values: "0x80"}
      - {series: 'redoubt_raft_leader{job="redoubt", instance="n1"}', values: "0x80"}
      - {series: 'redoubt_raft_leader{job="redoubt", instance="n2"}', values: "0x80"}
      - {series: 'redoubt_differing_nodes{job="redoubt", instance="n2"}', values: "1x80"}
    alert_rule_test:
      - eval_time: 10m
        alertname: RedoubtNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, job: redoubt}
            exp_annotations:
              summary: "redoubt has no leader: writes are refused"
              description: >-
                No node has been the leader for 15 seconds, so the cluster refuses writes. Usually a majority of the
                voters is down, or the nodes cannot reach each other's peer ports.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtnoleader
      - eval_time: 10m
        alertname: RedoubtNodeDown
        exp_alerts:
          - exp_labels: {severity: warning, job: redoubt, instance: n3}
            exp_annotations:
              summary: "n3 does not answer"
              description: >-
                Prometheus has not reached a node for a minute. The cluster keeps working as long as a majority of its
                voters runs.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtnodedown
      - eval_time: 10m
        alertname: RedoubtDataDiffer
        exp_alerts:
          - exp_labels: {severity: critical, job: redoubt, instance: n2}
            exp_annotations:
              summary: "n2 has other data than 1 of the other nodes at the same entry of the log"
              description: >-
                Two nodes have different data at the same place in the log, which means a fault of the hardware or a
                bug. Find the node that differs from the others and replace its data.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtdatadiffer
  - name: a pod is gone, which is no target any more, and the first write ends as unknown
    interval: 15s
    input_series:
      - {series: 'redoubt_info{job="redoubt", instance="n1"}', values: "1x80"}
      - {series: 'redoubt_raft_follower_up{job="redoubt", instance="n1", peer="n2"}', values: "1x80"}
      - {series: 'redoubt_raft_follower_up{job="redoubt", instance="n1", peer="n3"}', values: "0x80"}
      - {series: 'redoubt_errors_total{job="redoubt", instance="n1", code="UNKNOWN"}', values: "0x30 1x50"}
    alert_rule_test:
      - eval_time: 10m
        alertname: RedoubtFollowerDown
        exp_alerts:
          - exp_labels: {severity: warning, job: redoubt, instance: n1, peer: n3}
            exp_annotations:
              summary: "n3 does not answer its leader, n1"
              description: >-
                The leader has not reached a follower for a minute. Start the follower, or replace it.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtfollowerdown
      - eval_time: 10m
        alertname: RedoubtMajorityAtRisk
        exp_alerts:
          - exp_labels: {severity: critical, job: redoubt}
            exp_annotations:
              summary: "redoubt stops taking writes when one more node fails"
              description: >-
                So many nodes are down that one more failure would stop writes. Bring a node back or add a new one now,
                and restart no other node until you have.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtmajorityatrisk
      - eval_time: 9m
        alertname: RedoubtUnknownOutcomes
        exp_alerts:
          - exp_labels: {severity: warning, job: redoubt, instance: n1, code: UNKNOWN}
            exp_annotations:
              summary: "clients of n1 do not know whether 1 writes were applied"
              description: >-
                Clients have got the error UNKNOWN in the last five minutes, which means that their writes may or may
                not have been applied. Expect a few after the failure of a leader.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtunknownoutcomes
  - name: nobody is there
    interval: 15s
    input_series:
      - {series: 'up{job="other"}', values: "1x80"}
    alert_rule_test:
      - eval_time: 10m
        alertname: RedoubtAllDown
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: "no node of any cluster answers"
              description: >-
                Prometheus has had no metrics from any node for a minute. Either all nodes are down, or Prometheus
                cannot scrape them.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtalldown
  - name: a running migration, a joining node and a stale follower raise no shard alert
    interval: 15s
    input_series:
      - {series: 'redoubt_raft_leader{job="redoubt", instance="a1", shard="a"}', values: "1x80"}
      - {series: 'redoubt_raft_leader{job="redoubt", instance="a2", shard="a"}', values: "0x80"}
      - {series: 'redoubt_raft_leader{job="redoubt", instance="b1", shard="b"}', values: "1x80"}
      - {series: 'redoubt_raft_leader{job="redoubt", instance="new"}', values: "0x80"}
      - {series: 'redoubt_shards{job="redoubt", instance="a1", shard="a"}', values: "2x80"}
      - {series: 'redoubt_slots_unserved{job="redoubt", instance="a1", shard="a"}', values: "0x80"}
      - {series: 'redoubt_migration_updated_timestamp_seconds{job="redoubt", instance="a1", shard="a"}', values: "0x80"}
      - {series: 'redoubt_migration_updated_timestamp_seconds{job="redoubt", instance="b1", shard="b"}', values: "1+15x80"}
      - {series: 'redoubt_migration_failed_timestamp_seconds{job="redoubt", instance="b1", shard="b"}', values: "0x80"}
      - {series: 'redoubt_migration_attempts{job="redoubt", instance="b1", shard="b"}', values: "2x80"}
      - {series: 'redoubt_shard_fenced{job="redoubt", instance="a2", shard="a"}', values: "1x80"}
      - {series: 'redoubt_slots_in_doubt{job="redoubt", instance="a2", shard="a"}', values: "9x80"}
      - {series: 'redoubt_shards_unreachable{job="redoubt", instance="a2", shard="a"}', values: "1x80"}
    alert_rule_test:
      - {eval_time: 10m, alertname: RedoubtNoLeader}
      - {eval_time: 10m, alertname: RedoubtSlotsNotServed}
      - {eval_time: 10m, alertname: RedoubtShardFenced}
      - {eval_time: 10m, alertname: RedoubtReleaseInDoubt}
      - {eval_time: 10m, alertname: RedoubtShardUnreachable}
      - {eval_time: 10m, alertname: RedoubtMigrationStuck}
      - {eval_time: 10m, alertname: RedoubtMigrationRetries}
      - {eval_time: 10m, alertname: RedoubtMigrationFailed}
  - name: healthy shards do not hide one without a leader or one at risk
    interval: 15s
    input_series:
      - {series: 'redoubt_raft_leader{job="redoubt", instance="a1", shard="a"}', values: "1x80"}
      - {series: 'redoubt_raft_leader{job="redoubt", instance="b1", shard="b"}', values: "1x80"}
      - {series: 'redoubt_raft_leader{job="redoubt", instance="c1", shard="c"}', values: "0x80"}
      - {series: 'redoubt_shards{job="redoubt", instance="a1", shard="a"}', values: "3x80"}
      - {series: 'redoubt_raft_follower_up{job="redoubt", instance="a1", shard="a", peer="n2"}', values: "1x80"}
      - {series: 'redoubt_raft_follower_up{job="redoubt", instance="a1", shard="a", peer="n3"}', values: "1x80"}
      - {series: 'redoubt_raft_follower_up{job="redoubt", instance="b1", shard="b", peer="n2"}', values: "1x80"}
      - {series: 'redoubt_raft_follower_up{job="redoubt", instance="b1", shard="b", peer="n3"}', values: "0x80"}
      - {series: 'redoubt_slots_owned{job="redoubt", instance="a1", shard="a"}', values: "8000x80"}
      - {series: 'redoubt_slots_owned{job="redoubt", instance="b1", shard="b"}', values: "8000x80"}
      - {series: 'redoubt_slots_owned{job="redoubt", instance="c1", shard="c"}', values: "384x80"}
      - {series: 'redoubt_slots_unserved{job="redoubt", instance="a1", shard="a"}', values: "384x80"}
      - {series: 'redoubt_slots_unserved{job="redoubt", instance="c1", shard="c"}', values: "0x80"}
    alert_rule_test:
      - eval_time: 10m
        alertname: RedoubtNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, job: redoubt, shard: c}
            exp_annotations:
              summary: "shard c of redoubt has no leader: writes are refused"
              description: >-
                No node has been the leader for 15 seconds, so the cluster refuses writes. Usually a majority of the
                voters is down, or the nodes cannot reach each other's peer ports.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtnoleader
      - eval_time: 10m
        alertname: RedoubtMajorityAtRisk
        exp_alerts:
          - exp_labels: {severity: critical, job: redoubt, shard: b}
            exp_annotations:
              summary: "shard b of redoubt stops taking writes when one more node fails"
              description: >-
                So many nodes are down that one more failure would stop writes. Bring a node back or add a new one now,
                and restart no other node until you have.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtmajorityatrisk
      - eval_time: 10m
        alertname: RedoubtSlotsNotServed
        exp_alerts:
          - exp_labels: {severity: critical, job: redoubt}
            exp_annotations:
              summary: "384 slots of redoubt are not served"
              description: >-
                No running shard serves some of the slots, so commands for their keys fail. Run redoubt cluster shards
                to see which shard is missing.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtslotsnotserved
  - name: two shards cannot reach each other and serve all slots
    interval: 15s
    input_series:
      - {series: 'redoubt_raft_leader{job="redoubt", instance="a1", shard="a"}', values: "1x80"}
      - {series: 'redoubt_raft_leader{job="redoubt", instance="b1", shard="b"}', values: "1x80"}
      - {series: 'redoubt_slots_owned{job="redoubt", instance="a1", shard="a"}', values: "8192x80"}
      - {series: 'redoubt_slots_owned{job="redoubt", instance="b1", shard="b"}', values: "8192x80"}
      - {series: 'redoubt_slots_unserved{job="redoubt", instance="a1", shard="a"}', values: "8192x80"}
      - {series: 'redoubt_slots_unserved{job="redoubt", instance="b1", shard="b"}', values: "8192x80"}
      - {series: 'redoubt_shards_unreachable{job="redoubt", instance="a1", shard="a"}', values: "1x80"}
      - {series: 'redoubt_migration_updated_timestamp_seconds{job="redoubt", instance="b1", shard="b"}', values: "60x80"}
    alert_rule_test:
      - {eval_time: 10m, alertname: RedoubtSlotsNotServed}
      - eval_time: 10m
        alertname: RedoubtShardUnreachable
        exp_alerts:
          - exp_labels: {severity: warning, job: redoubt}
            exp_annotations:
              summary: "a shard of redoubt cannot reach 1 of the others"
              description: >-
                One shard cannot reach the leader of another. Either that shard has no leader, or the peer ports between
                them are blocked.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtshardunreachable
      - eval_time: 10m
        alertname: RedoubtMigrationStuck
        exp_alerts:
          - exp_labels: {severity: warning, job: redoubt, shard: b}
            exp_annotations:
              summary: "a migration to shard b has made no progress for 9m 0s"
              description: >-
                A move of slots has made no progress for five minutes. Run redoubt cluster shards to see why.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtmigrationstuck
  - name: a fence, a release in doubt and failing migrations
    interval: 15s
    input_series:
      - {series: 'redoubt_raft_leader{job="redoubt", instance="a1", shard="a"}', values: "1x80"}
      - {series: 'redoubt_raft_leader{job="redoubt", instance="b1", shard="b"}', values: "1x80"}
      - {series: 'redoubt_shard_fenced{job="redoubt", instance="a1", shard="a"}', values: "1x80"}
      - {series: 'redoubt_migration_failed_timestamp_seconds{job="redoubt", instance="a1", shard="a"}', values: "60x80"}
      - {series: 'redoubt_slots_in_doubt{job="redoubt", instance="b1", shard="b"}', values: "9x80"}
      - {series: 'redoubt_migration_attempts{job="redoubt", instance="b1", shard="b"}', values: "5x80"}
    alert_rule_test:
      - eval_time: 10m
        alertname: RedoubtShardFenced
        exp_alerts:
          - exp_labels: {severity: critical, job: redoubt, shard: a}
            exp_annotations:
              summary: "shard a is fenced and serves no keys"
              description: >-
                A shard was recovered, and serves no keys until every other shard has answered it. Bring back the shard
                that it waits for.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtshardfenced
      - eval_time: 10m
        alertname: RedoubtReleaseInDoubt
        exp_alerts:
          - exp_labels: {severity: critical, job: redoubt, shard: b}
            exp_annotations:
              summary: "shard b does not know whether 9 slots have reached their target"
              description: >-
                A move of slots was cut off at the moment of the hand-over. The source does not know whether the target
                has taken the slots, and they may be unavailable until it does.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtreleaseindoubt
      - eval_time: 10m
        alertname: RedoubtMigrationRetries
        exp_alerts:
          - exp_labels: {severity: warning, job: redoubt, shard: b}
            exp_annotations:
              summary: "a migration to shard b is at attempt 5"
              description: >-
                A move of slots has been attempted five times or more. Each failover makes it start again, so look for
                elections in both shards, and read the log of the target's leader.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtmigrationretries
      - eval_time: 10m
        alertname: RedoubtMigrationFailed
        exp_alerts:
          - exp_labels: {severity: warning, job: redoubt, shard: a}
            exp_annotations:
              summary: "a migration to shard a has failed"
              description: >-
                A move of slots has failed for good. The source keeps the slots and their keys.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtmigrationfailed
      - {eval_time: 17m, alertname: RedoubtMigrationFailed}
  - name: one certificate has a week left, and another a year
    interval: 15s
    input_series:
      - {series: 'redoubt_certificate_expiry_timestamp_seconds{instance="n1", use="server"}', values: "605400x80"}
      - {series: 'redoubt_certificate_expiry_timestamp_seconds{instance="n1", use="ca"}', values: "31536000x80"}
    alert_rule_test:
      - {eval_time: 10m, alertname: RedoubtCertificateExpired}
      - eval_time: 10m
        alertname: RedoubtCertificateExpires
        exp_alerts:
          - exp_labels: {severity: warning, instance: n1, use: server}
            exp_annotations:
              summary: "the server certificate of n1 has 7.0 days left"
              description: >-
                A TLS certificate expires soon. Replace its file, which needs no restart.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtcertificateexpires
  - name: a certificate of an hour is not renewed
    interval: 1m
    input_series:
      - {series: 'redoubt_certificate_expiry_timestamp_seconds{instance="n1", use="server"}', values: "3600x60"}
      - {series: 'redoubt_certificate_renew_by_timestamp_seconds{instance="n1", use="server"}', values: "3000x60"}
    alert_rule_test:
      - {eval_time: 49m, alertname: RedoubtCertificateExpires}
    promql_expr_test:
      - eval_time: 51m
        expr: count(ALERTS{alertname="RedoubtCertificateExpires"})
        exp_samples: [{value: 1}]
  - name: an unused CA expires between two scrapes
    interval: 2m
    input_series:
      - {series: 'redoubt_certificate_expiry_timestamp_seconds{instance="n1", use="ca"}', values: "130 130 stale"}
    alert_rule_test:
      - {eval_time: 3m, alertname: RedoubtCertificateExpired}
  - name: an archive is late and damaged, and has a gap
    interval: 15s
    input_series:
      - {series: 'redoubt_archive_lag_seconds{instance="n1"}', values: "120x400"}
      - {series: 'redoubt_archive_late{instance="n1"}', values: "1x400"}
      - {series: 'redoubt_archive_warning{instance="n1"}', values: "1x400"}
      - {series: 'redoubt_archive_last_gap_timestamp_seconds{instance="n1"}', values: "60x400"}
      - {series: 'redoubt_archive_lag_seconds{instance="n2"}', values: "1x400"}
      - {series: 'redoubt_archive_late{instance="n2"}', values: "0x400"}
      - {series: 'redoubt_archive_last_gap_timestamp_seconds{instance="n2"}', values: "0x400"}
    alert_rule_test:
      - eval_time: 5m
        alertname: RedoubtArchiveLate
        exp_alerts:
          - exp_labels: {severity: critical, instance: n1}
            exp_annotations:
              summary: "the archive of n1 lacks the writes of the last 2m 0s"
              description: >-
                The newest writes have not reached the archive, so they would be lost if all nodes were. The status
                shows the error of the uploads.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtarchivelate
      - eval_time: 5m
        alertname: RedoubtArchiveGap
        exp_alerts:
          - exp_labels: {severity: warning, instance: n1}
            exp_annotations:
              summary: "the archive of n1 has a gap that ends at 1970-01-01 00:01:00 +0000 UTC"
              description: >-
                An outage or a lost object has left a stretch of time that cannot be restored. Later moments can be
                restored.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtarchivegap
      - {eval_time: 70m, alertname: RedoubtArchiveGap}
      - eval_time: 5m
        alertname: RedoubtArchiveNeedsAttention
        exp_alerts:
          - exp_labels: {severity: warning, instance: n1}
            exp_annotations:
              summary: "the archive of n1 is damaged, cannot be checked or tidied, or has a second writer"
              description: >-
                The archive is damaged, cannot be listed or cleaned up, or is being written by a second cluster. New
                writes are still archived.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtarchiveneedsattention
  - name: one of three zones is needed, and the far site of another cluster is behind
    interval: 15s
    input_series:
      - {series: 'redoubt_zone_voters{instance="n1", zone_name="a"}', values: "3x80"}
      - {series: 'redoubt_zone_voters{instance="n1", zone_name="b"}', values: "1x80"}
      - {series: 'redoubt_zone_voters{instance="n1", zone_name="c"}', values: "1x80"}
      - {series: 'redoubt_zone_loss_stops_writes{instance="n1", zone_name="a"}', values: "1x80"}
      - {series: 'redoubt_zone_loss_seconds{instance="n1", zone_name="a"}', values: "0.002x80"}
      - {series: 'redoubt_zone_voters{instance="m1", zone_name="near"}', values: "3x80"}
      - {series: 'redoubt_zone_voters{instance="m1", zone_name="far"}', values: "0x80"}
      - {series: 'redoubt_zone_loss_stops_writes{instance="m1", zone_name="near"}', values: "1x80"}
      - {series: 'redoubt_zone_loss_seconds{instance="m1", zone_name="near"}', values: "0+15x80"}
    alert_rule_test:
      - eval_time: 11m
        alertname: RedoubtZoneIsNeeded
        exp_alerts:
          - exp_labels: {severity: warning, instance: n1, zone_name: a}
            exp_annotations:
              summary: "the loss of zone a would stop writes"
              description: >-
                The voters are in three zones or more, and yet the loss of one zone would stop writes. Either that zone
                has too many voters, or a voter in another zone is down.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtzoneisneeded
      - eval_time: 2m
        alertname: RedoubtFarSiteBehind
        exp_alerts:
          - exp_labels: {severity: critical, instance: m1, zone_name: near}
            exp_annotations:
              summary: "zone near has writes that have reached no other zone for more than 10 s"
              description: >-
                One zone has more than ten seconds of writes that have reached no other zone. They would be lost with
                it.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtfarsitebehind
  - name: a node is stuck
    interval: 15s
    input_series:
      - {series: 'redoubt_stuck{job="redoubt", instance="n1"}', values: "1x80"}
      - {series: 'redoubt_stuck{job="redoubt", instance="n2"}', values: "0x80"}
    alert_rule_test:
      - eval_time: 2m
        alertname: RedoubtStuck
        exp_alerts:
          - exp_labels: {severity: critical, job: redoubt, instance: n1}
            exp_annotations:
              summary: "n1 does not apply what the other nodes have applied; see redoubt cluster status"
              description: >-
                A node runs, but does not apply the writes that other nodes have applied. It cannot stand in for a node
                that fails.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtstuck
  - name: two nodes find damage, and one cannot repair it
    interval: 15s
    input_series:
      - {series: 'redoubt_files_damaged{instance="n1"}', values: "0x4 1x75"}
      - {series: 'redoubt_files_damaged{instance="n2"}', values: "0x4 1 0x74"}
      - {series: 'redoubt_damaged_files_total{instance="n2"}', values: "0x4 1x75"}
      - {series: 'redoubt_damaged_files_total{instance="n3"}', values: "0x80"}
    alert_rule_test:
      - eval_time: 10m
        alertname: RedoubtFilesDamaged
        exp_alerts:
          - exp_labels: {severity: critical, instance: n1}
            exp_annotations:
              summary: "n1 depends on a damaged file and may not start again; see redoubt cluster status"
              description: >-
                A node has a damaged file that it has not been able to replace for five minutes. It may fail to start
                again, so keep it running.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtfilesdamaged
      - eval_time: 10m
        alertname: RedoubtDamageFound
        exp_alerts:
          - exp_labels: {severity: warning, instance: n2}
            exp_annotations:
              summary: "n2 has found a damaged file; check its disk"
              description: >-
                A node has found a damaged file within the last hour. Check its disk even if the node has replaced the
                file, because the disk has changed or lost data.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtdamagefound
  - name: a disk is slow
    interval: 15s
    input_series:
      - {series: 'redoubt_disk_slow{job="redoubt", instance="n1"}', values: "1x80"}
      - {series: 'redoubt_disk_slow{job="redoubt", instance="n2"}', values: "0x80"}
    alert_rule_test:
      - eval_time: 2m
        alertname: RedoubtDiskStalls
        exp_alerts:
          - exp_labels: {severity: warning, job: redoubt, instance: n1}
            exp_annotations:
              summary: "the disk of n1 is so slow that the node avoids leading"
              description: >-
                A node's disk stalls: within 30 seconds, the node has spent three seconds in log writes that took 150 ms
                or more each. If it is the leader, it hands over, provided that a majority has clearly faster disks.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtdiskstalls
  - name: one node's data directory is deleted
    interval: 15s
    input_series:
      - {series: 'redoubt_data_directory_misplaced{instance="n1"}', values: "0x3 1x8"}
      - {series: 'redoubt_data_directory_misplaced{instance="n2"}', values: "0x12"}
    alert_rule_test:
      - {eval_time: 30s, alertname: RedoubtDirectoryMisplaced}
      - eval_time: 2m
        alertname: RedoubtDirectoryMisplaced
        exp_alerts:
          - exp_labels: {severity: critical, instance: n1}
            exp_annotations:
              summary: "the data directory of n1 was swapped, moved or deleted; do not restart it yet"
              description: >-
                The data directory of a running node was swapped, moved or deleted. Do not restart the node yet, because
                its memory may hold the only copy of the data.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtdirectorymisplaced

  - name: one node runs on an old copy, ignores its users and has a certificate that has expired
    interval: 15s
    input_series:
      - {series: 'redoubt_old_copy{instance="n1"}', values: "1x80"}
      - {series: 'redoubt_old_copy{instance="n2"}', values: "0x80"}
      - {series: 'redoubt_settings_ignored{instance="n1"}', values: "1x80"}
      - {series: 'redoubt_settings_ignored{instance="n2"}', values: "0x80"}
      - {series: 'redoubt_conflicts{instance="n1"}', values: "1x80"}
      - {series: 'redoubt_conflicts{instance="n2"}', values: "0x80"}
      - {series: 'redoubt_kept_bytes{instance="n1"}', values: "4096x80"}
      - {series: 'redoubt_kept_bytes{instance="n2"}', values: "0x80"}
      - {series: 'redoubt_certificate_expiry_timestamp_seconds{instance="n1", use="server"}', values: "300x80"}
    alert_rule_test:
      - {eval_time: 30s, alertname: RedoubtOldCopy}
      - eval_time: 2m
        alertname: RedoubtOldCopy
        exp_alerts:
          - exp_labels: {severity: critical, instance: n1}
            exp_annotations:
              summary: "n1 was started from an old copy of its data; see redoubt cluster status"
              description: >-
                A node was started on an older copy of its data, such as a snapshot of its volume. It has no vote until
                it has caught up, so start the other voters.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtoldcopy
      - eval_time: 2m
        alertname: RedoubtTwoClusters
        exp_alerts:
          - exp_labels: {severity: critical, instance: n1}
            exp_annotations:
              summary: "n1 meets a second cluster or history; see redoubt cluster status"
              description: >-
                A node has met a second cluster, or a second history of its own cluster. Both may be taking writes.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubttwoclusters
      - eval_time: 2m
        alertname: RedoubtKeptData
        exp_alerts:
          - exp_labels: {severity: warning, instance: n1}
            exp_annotations:
              summary: "n1 keeps former data with writes that the cluster may lack; see redoubt cluster status"
              description: >-
                A node has started over, and has kept its former data because they may contain writes that the cluster
                lacks. Look at those writes and restore the ones that you need.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtkeptdata
      - {eval_time: 4m, alertname: RedoubtCertificateExpired}
      - eval_time: 6m
        alertname: RedoubtCertificateExpired
        exp_alerts:
          - exp_labels: {severity: critical, instance: n1, use: server}
            exp_annotations:
              summary: "the server certificate of n1 has expired"
              description: >-
                A TLS certificate has expired, and new connections that rely on it fail. With node-tls, the next
                election may fail too.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtcertificateexpired
      - {eval_time: 9m, alertname: RedoubtSettingsIgnored}
      - eval_time: 11m
        alertname: RedoubtSettingsIgnored
        exp_alerts:
          - exp_labels: {severity: warning, instance: n1}
            exp_annotations:
              summary: "the configured users or password of n1 are not in effect"
              description: >-
                The users or the requirepass in a node's configuration are not in effect, so an old password may still
                work. The status says why.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtsettingsignored
  - name: an index is given up, and documents fail for a while
    interval: 1m
    input_series:
      - {series: 'redoubt_search_indexes{instance="n1", state="failed"}', values: "1x30"}
      - {series: 'redoubt_search_indexes{instance="n1", state="ready"}', values: "3x30"}
      - {series: 'redoubt_search_indexing_failures{instance="n1"}', values: "0 0 4x28"}
      - {series: 'redoubt_raft_leader{instance="n1"}', values: "1x30"}
    alert_rule_test:
      - eval_time: 6m
        alertname: RedoubtIndexFailed
        exp_alerts:
          - exp_labels: {severity: warning, instance: n1, state: failed}
            exp_annotations:
              summary: "n1 has given up 1 of its search indexes"
              description: >-
                A node has given up a search index, usually for lack of memory, and searches of that index fail there.
                FT.INFO gives the reason.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtindexfailed
      - eval_time: 6m
        alertname: RedoubtDocumentsNotIndexed
        exp_alerts:
          - exp_labels: {severity: warning, instance: n1}
            exp_annotations:
              summary: "n1 could not index some documents, so searches miss them"
              description: >-
                Some documents could not be indexed, so searches miss them. Each has a value that does not fit the type
                of its field.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtdocumentsnotindexed
      - {eval_time: 20m, alertname: RedoubtDocumentsNotIndexed}
  - name: a feed's groups fall behind, by the leader's account
    interval: 1m
    input_series:
      - {series: 'redoubt_feed_group_slow{instance="n1", feed="orders", group="sql"}', values: "0 0 1x8"}
      - {series: 'redoubt_feed_group_gap{instance="n1", feed="orders", group="old"}', values: "0 0 1x8"}
      - {series: 'redoubt_feed_group_gap{instance="n2", feed="orders", group="mended"}', values: "1x10"}
      - {series: 'redoubt_feed_refusing{instance="n1", feed="orders"}', values: "0 0 1x8"}
      - {series: 'redoubt_raft_leader{instance="n1"}', values: "1x10"}
      - {series: 'redoubt_raft_leader{instance="n2"}', values: "0x10"}
    alert_rule_test:
      - {eval_time: 1m, alertname: RedoubtFeedGap}
      - {eval_time: 2m, alertname: RedoubtFeedGroupSlow}
      - eval_time: 4m
        alertname: RedoubtFeedGroupSlow
        exp_alerts:
          - exp_labels: {severity: warning, feed: orders, group: sql}
            exp_annotations:
              summary: "group sql is far behind feed orders"
              description: >-
                A consumer group is far behind its feed. If it falls further behind, it will miss records, or with
                ONFULL REFUSE stop writes.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtfeedgroupslow
      - eval_time: 2m
        alertname: RedoubtFeedGap
        exp_alerts:
          - exp_labels: {severity: critical, feed: orders, group: old}
            exp_annotations:
              summary: "group old has missed records of feed orders"
              description: >-
                A consumer group has missed records, so its copy of the data is wrong until the consumer starts again.
                If nobody needs the group, remove it with XGROUP DESTROY.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtfeedgap
      - eval_time: 2m
        alertname: RedoubtFeedRefusesWrites
        exp_alerts:
          - exp_labels: {severity: critical, feed: orders}
            exp_annotations:
              summary: "writes to the keys of feed orders are refused, because a group is too far behind"
              description: >-
                Writes to the keys of a feed get the error FEEDFULL, because a group has left too many records
                unacknowledged. Start its consumer, raise the feed's MAXBYTES, or destroy the group.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtfeedrefuseswrites
  - name: one node has another maxmemory, and so has a whole shard
    interval: 1m
    input_series:
      - {series: 'redoubt_setting_checksum{instance="n1", shard="a", setting="maxmemory"}', values: "7x20"}
      - {series: 'redoubt_setting_checksum{instance="n2", shard="a", setting="maxmemory"}', values: "9x20"}
      - {series: 'redoubt_setting_checksum{instance="n3", shard="b", setting="maxmemory"}', values: "5x20"}
      - {series: 'redoubt_setting_checksum{instance="n4", shard="b", setting="maxmemory"}', values: "5x20"}
    alert_rule_test:
      - {eval_time: 10m, alertname: RedoubtSettingsDiffer}
      - eval_time: 16m
        alertname: RedoubtSettingsDiffer
        exp_alerts:
          - exp_labels: {severity: warning, shard: a, setting: maxmemory}
            exp_annotations:
              summary: "the nodes differ in maxmemory"
              description: >-
                The nodes of one cluster have different values of a setting that acts on all of it while a node leads. So a
                failover may change the limit of memory, or which keys are evicted.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtsettingsdiffer
  - name: all nodes keep stopping a script
    interval: 15s
    input_series:
      - {series: 'redoubt_script_stops{instance="n1", script="trim", limit="steps"}', values: "3+1x20"}
      - {series: 'redoubt_script_stops{instance="n2", script="trim", limit="steps"}', values: "3+1x20"}
    alert_rule_test:
      - eval_time: 2m
        alertname: RedoubtScriptStopped
        exp_alerts:
          - exp_labels: {severity: warning, script: trim, limit: steps}
            exp_annotations:
              summary: "script trim keeps being stopped for lack of steps"
              description: >-
                A script keeps reaching a limit and is undone each time, so its application may be stuck. Let it do less in
                one call, or raise script-max-steps or the memory limit.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtscriptstopped
