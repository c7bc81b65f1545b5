# These tests span days, which would take minutes at the evaluation interval of redoubt.test.yml.
rule_files: [redoubt.rules.yml]
evaluation_interval: 10m
tests:
  - name: the drills of one archive fail, and another has never had one
    interval: 5m
    input_series:
      - {series: 'redoubt_archive_drill_timestamp_seconds{instance="n1"}', values: "3600x2600"}
      - {series: 'redoubt_archive_drill_failed{instance="n1"}', values: "1x10"}
      - {series: 'redoubt_archive_drill_timestamp_seconds{instance="m1"}', values: "0x2600"}
      - {series: 'redoubt_archive_drill_failed{instance="m1"}', values: "0x10"}
    alert_rule_test:
      - eval_time: 5m
        alertname: RedoubtArchiveDrillFailed
        exp_alerts:
          - exp_labels: {severity: warning, instance: n1}
            exp_annotations:
              summary: "the last drill of the archive of n1 has failed"
              description: >-
                The last rehearsal of a restore has failed, so a real one might fail too. Read the drill's output, and
                run redoubt archive verify.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtarchivedrillfailed
      - {eval_time: 8d, alertname: RedoubtArchiveDrillIsOld}
      - eval_time: 8d2h
        alertname: RedoubtArchiveDrillIsOld
        exp_alerts:
          - exp_labels: {severity: warning, instance: n1}
            exp_annotations:
              summary: "no drill of the archive of n1 has passed for 8d 1h 0m 0s"
              description: >-
                No rehearsal of a restore has passed for eight days. Check that the job which runs redoubt archive drill
                still starts, and that it has enough memory.
              runbook_url: https://github.com/redoubtdb/redoubt/blob/main/docs/operate/ALERTS.md#redoubtarchivedrillisold
