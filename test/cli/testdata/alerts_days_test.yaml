# Alerts of docs/alerts.yaml about days, as in alerts_test.yaml, which looks at them more often.
rule_files: [../../../docs/alerts.yaml]
evaluation_interval: 5m
tests:
  - name: dc1 has a backup each day until it has none, dc2 never had one, dc3 is given up; a client leaves before the end of one
    interval: 5m
    input_series:
      - {series: 'process_start_time_seconds{job="dc1",instance="n1"}', values: '0x700'}
      - {series: 'supercluster_api_ready{job="dc1",instance="n1"}', values: '1x700'}
      - {series: 'supercluster_backup_last_time_seconds{job="dc1",instance="n1"}', values: '0x287 86400x412'}
      - {series: 'supercluster_backup_failures_total{job="dc1",instance="n1",outcome="canceled"}', values: '0x299 1x400'}
      - {series: 'process_start_time_seconds{job="dc2",instance="m1"}', values: '0x330'}
      - {series: 'supercluster_api_ready{job="dc2",instance="m1"}', values: '1x330'}
      - {series: 'supercluster_api_ready{job="dc3",instance="k1"}', values: '1x9'}
      - {series: 'supercluster_backup_last_time_seconds{job="dc3",instance="k1"}', values: '0x9'}
      - {series: 'process_start_time_seconds{job="other",instance="x"}', values: '0x700'}
    promql_expr_test:
      - {eval_time: 24h, expr: &firing 'count by (alertname) (ALERTS{alertstate="firing"})'}
      - eval_time: 25h30m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="BackupFailed"}', value: 1}
      - eval_time: 27h
        expr: *firing
        exp_samples:
          - {labels: '{alertname="BackupNone"}', value: 1}
      - {eval_time: 49h, expr: *firing}
      - eval_time: 51h
        expr: *firing
        exp_samples:
          - {labels: '{alertname="BackupOld"}', value: 1}
  - name: two of three nodes of dc1 are upgraded, the last one two days later
    interval: 5m
    input_series:
      - {series: 'supercluster_region_version_level{job="dc1",instance="n1"}', values: '4x12 5x700'}
      - {series: 'supercluster_region_feature_level{job="dc1",instance="n1"}', values: '4x588 5x124'}
      - {series: 'supercluster_region_version_level{job="dc1",instance="n3"}', values: '4x588 5x124'}
      - {series: 'supercluster_region_feature_level{job="dc1",instance="n3"}', values: '4x588 5x124'}
    promql_expr_test:
      - {eval_time: 24h, expr: *firing}
      - eval_time: 26h
        expr: *firing
        exp_samples:
          - {labels: '{alertname="UpgradeStopped"}', value: 1}
      - {eval_time: 50h, expr: *firing}
  - name: a schedule works for an hour, then loses a file and fails
    interval: 5m
    input_series:
      - {series: 'supercluster_backup_schedule_last_good_time_seconds{job="dc1",schedule="main",type="changes"}', values: '0+300x12 3600x12'}
      - {series: 'supercluster_backup_schedule_interval_seconds{job="dc1",schedule="main",type="changes"}', values: '60x25'}
      - {series: 'supercluster_backup_schedule_problems{job="dc1",schedule="main"}', values: '0x12 1x12'}
      - {series: 'supercluster_backup_schedule_losses_total{job="dc1"}', values: '0x12 1x12'}
    promql_expr_test:
      - {eval_time: 1h, expr: *firing}
      - eval_time: 1h30m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="BackupScheduleLate"}', value: 1}
          - {labels: '{alertname="BackupScheduleFailing"}', value: 1}
          - {labels: '{alertname="BackupFileLost"}', value: 1}
