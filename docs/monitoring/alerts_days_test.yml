# Unit tests of the alerts that take days; see alerts_test.yml.
rule_files: [alerts.yml]
evaluation_interval: 10m
tests:
  - name: TreenodeVersionsDiffer fires
    interval: 10m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x300'}
      - {series: 'treenode_build_info{job="treenode", instance="n1", version="1.0.0"}', values: '1x160'}
      - {series: 'treenode_build_info{job="treenode", instance="n2", version="1.1.0"}', values: '1x160'}
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n9"}', values: '1x160'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 1500m
        exp_samples:
          - {labels: '{alertname="TreenodeVersionsDiffer"}', value: 1}
  - name: TreenodeVersionsDiffer stays quiet
    interval: 10m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x300'}
      - {series: 'treenode_build_info{job="treenode", instance="n1", version="1.0.0"}', values: '1x160'}
      - {series: 'treenode_build_info{job="treenode", instance="n2", version="1.0.0"}', values: '1x160'}
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n9"}', values: '1x160'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 1500m
        exp_samples: []
  - name: TreenodeScrubOverdue fires
    interval: 10m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x300'}
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n9"}', values: '1x300'}
      - {series: 'treenode_scrub_last_timestamp_seconds{job="treenode", instance="n1"}', values: '60x300'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 1500m
        exp_samples:
          - {labels: '{alertname="TreenodeScrubOverdue"}', value: 1}
  - name: TreenodeScrubOverdue stays quiet
    interval: 10m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x300'}
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n9"}', values: '1x300'}
      - {series: 'treenode_scrub_last_timestamp_seconds{job="treenode", instance="n1"}', values: '80000x300'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 1500m
        exp_samples: []
  - name: TreenodeScrubOverdue fires where there never was one
    interval: 10m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n9"}', values: '1x300'}
      - {series: 'treenode_scrub_last_timestamp_seconds{job="treenode", instance="n1"}', values: '0x300'}
      - {series: 'process_start_time_seconds{job="treenode", instance="n1"}', values: '0x300'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 1500m
        exp_samples:
          - {labels: '{alertname="TreenodeScrubOverdue"}', value: 1}
  - name: TreenodeBackupOld fires
    interval: 10m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x300'}
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n9"}', values: '1x300'}
      - {series: 'treenode_scrub_last_timestamp_seconds{job="treenode", instance="n1"}', values: '170000x300'}
      - {series: 'treenode_backup_last_success_timestamp_seconds{job="treenode", instance="n1"}', values: '60x300'}
      - {series: 'process_start_time_seconds{job="treenode", instance="n1"}', values: '0x300'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2900m
        exp_samples:
          - {labels: '{alertname="TreenodeBackupOld"}', value: 1}
  - name: TreenodeBackupOld fires although the nodes have started since
    interval: 10m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x300'}
      - {series: 'treenode_backup_last_success_timestamp_seconds{job="treenode", instance="n1"}', values: '60x100 0x200'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2900m
        exp_samples:
          - {labels: '{alertname="TreenodeBackupOld"}', value: 1}
  - name: TreenodeBackupOld gives a new cluster two days
    interval: 10m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x300'}
      - {series: 'treenode_backup_last_success_timestamp_seconds{job="treenode", instance="n1"}', values: '0x300'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2800m
        exp_samples: []
  - name: TreenodeArchiveOld fires
    interval: 10m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x300'}
      - {series: 'treenode_backup_newest_archive_timestamp_seconds{job="treenode", instance="n1"}', values: '60x30'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 200m
        exp_samples:
          - {labels: '{alertname="TreenodeArchiveOld"}', value: 1}
  - name: TreenodeArchiveOld stays quiet
    interval: 10m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x300'}
      - {series: 'treenode_backup_newest_archive_timestamp_seconds{job="treenode", instance="n1"}', values: '0+600x30'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 200m
        exp_samples: []
  - name: TreenodeBackupOld leaves automatic backups alone
    interval: 10m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x300'}
      - {series: 'treenode_backup_newest_archive_timestamp_seconds{job="treenode", instance="n1"}', values: '0+600x300'}
      - {series: 'treenode_backup_last_success_timestamp_seconds{job="treenode", instance="n1"}', values: '0x300'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2900m
        exp_samples: []
  - name: TreenodeBackupOld ignores a few manual backups and restarts beside automatic backups
    interval: 10m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x300'}
      - {series: 'treenode_backup_newest_archive_timestamp_seconds{job="treenode", instance="n1"}', values: '0+600x300'}
      - {series: 'treenode_backup_last_success_timestamp_seconds{job="treenode", instance="n1"}', values: '0 600 0 1800 0 3000x300'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3000m
        exp_samples: []
  - name: TreenodeBackupOld fires if a scheduled job stops beside automatic backups
    interval: 10m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x300'}
      - {series: 'treenode_backup_newest_archive_timestamp_seconds{job="treenode", instance="n1"}', values: '0+600x300'}
      - {series: 'treenode_backup_last_success_timestamp_seconds{job="treenode", instance="n1"}', values: '0+600x4 3000x300'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3000m
        exp_samples:
          - {labels: '{alertname="TreenodeBackupOld"}', value: 1}
  - name: TreenodeBackupOld stays quiet
    interval: 10m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x300'}
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n9"}', values: '1x300'}
      - {series: 'treenode_backup_last_success_timestamp_seconds{job="treenode", instance="n1"}', values: '60x300'}
      - {series: 'treenode_backup_last_success_timestamp_seconds{job="treenode", instance="n2"}', values: '100000x300'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2900m
        exp_samples: []
