# Unit tests of alerts.yml, for "promtool test rules": for each alert one in which it
# fires and one in which it does not. Each compares all alerts that fire. Those that
# take days are in alerts_days_test.yml.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: a healthy cluster fires nothing
    interval: 1m
    input_series:
      - {series: 'up{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_raft_is_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_raft_is_leader{job="treenode", instance="n2"}', values: '0x60'}
      - {series: 'treenode_raft_leader_changes_total{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_follower_lag_entries{job="treenode", instance="n1", peer="n2"}', values: '12x60'}
      - {series: 'treenode_follower_silent_seconds{job="treenode", instance="n1", peer="n2"}', values: '0.1x60'}
      - {series: 'treenode_follower_heard{job="treenode", instance="n1", peer="n2"}', values: '1x60'}
      - {series: 'treenode_build_info{job="treenode", instance="n1", version="1.0.0"}', values: '1x60'}
      - {series: 'treenode_checkpoints_total{job="treenode", instance="n1", outcome="differing"}', values: '0x60'}
      - {series: 'treenode_checkpoints_total{job="treenode", instance="n1", outcome="none"}', values: '0x60'}
      - {series: 'treenode_checkpoints_total{job="treenode", instance="n1", outcome="agreed"}', values: '0+1x60'}
      - {series: 'treenode_divergences_total{job="treenode", instance="n1"}', values: '0x60'}
      - {series: 'treenode_damage_found_total{job="treenode", instance="n1"}', values: '0x60'}
      - {series: 'treenode_node_down{job="treenode", instance="n1", cause="damage"}', values: '0x60'}
      - {series: 'treenode_node_down{job="treenode", instance="n1", cause="diverged"}', values: '0x60'}
      - {series: 'treenode_node_down{job="treenode", instance="n1", cause="disk"}', values: '0x60'}
      - {series: 'process_start_time_seconds{job="treenode", instance="n1"}', values: '0x60'}
      - {series: 'treenode_scrub_last_timestamp_seconds{job="treenode", instance="n1"}', values: '0+60x60'}
      - {series: 'treenode_backup_last_success_timestamp_seconds{job="treenode", instance="n1"}', values: '0x60'}
      - {series: 'treenode_node_consecutive_failures{job="treenode", instance="n1"}', values: '0x60'}
      - {series: 'treenode_disk_lacking{job="treenode", instance="n1"}', values: '0x60'}
      - {series: 'treenode_disk_free_bytes{job="treenode", instance="n1"}', values: '1000x60'}
      - {series: 'treenode_disk_reserve_bytes{job="treenode", instance="n1"}', values: '100x60'}
      - {series: 'treenode_log_operation_duration_seconds_bucket{job="treenode", instance="n1", operation="StoreLogs", le="0.016"}', values: '0+100x60'}
      - {series: 'treenode_log_operation_duration_seconds_bucket{job="treenode", instance="n1", operation="StoreLogs", le="+Inf"}', values: '0+100x60'}
      - {series: 'treenode_raft_commit_duration_seconds_bucket{job="treenode", instance="n1", le="0.016"}', values: '0+100x60'}
      - {series: 'treenode_raft_commit_duration_seconds_bucket{job="treenode", instance="n1", le="+Inf"}', values: '0+100x60'}
      - {series: 'treenode_snapshot_write_failed_total{job="treenode", instance="n1"}', values: '0x60'}
      - {series: 'treenode_queue_length{job="treenode", instance="n1", queue="propose"}', values: '7x60'}
      - {series: 'treenode_queue_capacity{job="treenode", instance="n1", queue="propose"}', values: '8192x60'}
      - {series: 'treenode_http_requests_total{job="treenode", instance="n1", route="POST /allocations", code="200"}', values: '0+1000x60'}
      - {series: 'treenode_http_requests_total{job="treenode", instance="n1", route="POST /allocations", code="503"}', values: '0+10x60'}
      - {series: 'treenode_http_requests_total{job="treenode", instance="n1", route="GET /readyz", code="503"}', values: '0+5000x60'}
      - {series: 'treenode_candidates_searches_total{job="treenode", instance="n1", outcome="steps"}', values: '0x60'}
      - {series: 'treenode_auth_failures_total{job="treenode", instance="n1", reason="forbidden"}', values: '0+10x60'}
      - {series: 'treenode_clock_offset_seconds{job="treenode", instance="n1", peer="n2"}', values: '-0.02x60'}
      - {series: 'treenode_certificate_expiry_timestamp_seconds{job="treenode", instance="n1", use="peer"}', values: '7776000x60'}
      - {series: 'treenode_inventory_used{job="treenode", instance="n1", resource_class="VCPU"}', values: '50x60'}
      - {series: 'treenode_inventory_capacity{job="treenode", instance="n1", resource_class="VCPU"}', values: '100x60'}
      - {series: 'treenode_inventory_used{job="treenode", instance="n1", resource_class="other"}', values: '99x60'}
      - {series: 'treenode_inventory_capacity{job="treenode", instance="n1", resource_class="other"}', values: '100x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: []
  - name: nothing is scraped
    interval: 1m
    input_series: []
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="TreenodeAbsent"}', value: 1}
  - name: TreenodeNodeDown fires
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'up{job="treenode", instance="n1"}', values: '1x10 0x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="TreenodeNodeDown"}', value: 1}
  - name: TreenodeNodeDown stays quiet
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'up{job="treenode", instance="n1"}', values: '1x10 0 1x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: []
  - name: TreenodeNoLeader fires
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_raft_is_leader{job="treenode", instance="n1"}', values: '1x10 0x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="TreenodeNoLeader"}', value: 1}
  - name: TreenodeNoLeader stays quiet
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_raft_is_leader{job="treenode", instance="n1"}', values: '1x10 0x60'}
      - {series: 'treenode_raft_is_leader{job="treenode", instance="n2"}', values: '0x10 1x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: []
  - name: TreenodeNodeWithoutLeader fires
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x10 0x60'}
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n2"}', values: '1x80'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="TreenodeNodeWithoutLeader"}', value: 1}
  - name: TreenodeNodeWithoutLeader stays quiet over an election
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x10 0 1x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 11m
        exp_samples: []
  - name: TreenodeLeaderFlapping fires
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_raft_leader_changes_total{job="treenode", instance="n1"}', values: '1+1x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="TreenodeLeaderFlapping"}', value: 1}
  - name: TreenodeLeaderFlapping stays quiet
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_raft_leader_changes_total{job="treenode", instance="n1"}', values: '1x20 2x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: []
  - name: TreenodeTwoLeaders fires
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_raft_is_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_raft_is_leader{job="treenode", instance="n2"}', values: '1x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="TreenodeTwoLeaders"}', value: 1}
  - name: TreenodeTwoLeaders stays quiet
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_raft_is_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_raft_is_leader{job="treenode-east", instance="m1"}', values: '1x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: []
  - name: TreenodeFollowerLagging fires
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_follower_lag_entries{job="treenode", instance="n1", peer="n2"}', values: '20000x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 22m
        exp_samples:
          - {labels: '{alertname="TreenodeFollowerLagging"}', value: 1}
  - name: TreenodeFollowerLagging stays quiet
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_follower_lag_entries{job="treenode", instance="n1", peer="n2"}', values: '0x20 20000 0x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 22m
        exp_samples: []
  - name: TreenodeNodeUnready fires
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_node_unready{job="treenode", instance="n1"}', values: '0x20 1x40'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="TreenodeNodeUnready"}', value: 1}
  - name: TreenodeNodeUnready stays quiet
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_node_unready{job="treenode", instance="n1"}', values: '0x24 1 0x30'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: []
  - name: TreenodeFollowerSilent fires
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_follower_silent_seconds{job="treenode", instance="n1", peer="n2"}', values: '0+60x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="TreenodeFollowerSilent"}', value: 1}
  - name: TreenodeFollowerSilent stays quiet
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_follower_silent_seconds{job="treenode", instance="n1", peer="n2"}', values: '0.4x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: []
  - name: TreenodeFollowerSilent fires for a member that was never heard
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_follower_heard{job="treenode", instance="n1", peer="n2"}', values: '0x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="TreenodeFollowerSilent"}', value: 1}
  - name: TreenodeStatesDiffer fires
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_checkpoints_total{job="treenode", instance="n1", outcome="differing"}', values: '0x20 1x40'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="TreenodeStatesDiffer"}', value: 1}
  - name: TreenodeStatesDiffer stays quiet
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_checkpoints_total{job="treenode", instance="n1", outcome="differing"}', values: '0x60'}
      - {series: 'treenode_divergences_total{job="treenode", instance="n1"}', values: '0x60'}
      - {series: 'treenode_node_down{job="treenode", instance="n1", cause="diverged"}', values: '0x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: []
  - name: TreenodeStatesDiffer fires for a node that has halted
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_divergences_total{job="treenode", instance="n1"}', values: '0x20 1x40'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="TreenodeStatesDiffer"}', value: 1}
  - name: TreenodeStatesNotCompared fires
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_checkpoints_total{job="treenode", instance="n1", outcome="none"}', values: '0+1x60'}
      - {series: 'treenode_checkpoints_total{job="treenode", instance="n1", outcome="agreed"}', values: '7x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="TreenodeStatesNotCompared"}', value: 1}
  - name: TreenodeStatesNotCompared stays quiet
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_checkpoints_total{job="treenode", instance="n1", outcome="none"}', values: '0+1x60'}
      - {series: 'treenode_checkpoints_total{job="treenode", instance="n1", outcome="agreed"}', values: '0+1x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: []
  - name: TreenodeDamageFound fires
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_damage_found_total{job="treenode", instance="n1"}', values: '0x20 1x40'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="TreenodeDamageFound"}', value: 1}
  - name: TreenodeDamageFound stays quiet
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_damage_found_total{job="treenode", instance="n1"}', values: '3x60'}
      - {series: 'treenode_node_down{job="treenode", instance="n1", cause="damage"}', values: '0x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: []
  - name: TreenodeNodeFailing fires
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_node_consecutive_failures{job="treenode", instance="n1"}', values: '3x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="TreenodeNodeFailing"}', value: 1}
  - name: TreenodeNodeFailing stays quiet
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_node_consecutive_failures{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_node_down{job="treenode", instance="n1", cause="disk"}', values: '0x23 1 0x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: []
  - name: TreenodeNodeFailing fires for a node that stays down
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_node_down{job="treenode", instance="n1", cause="disk"}', values: '1x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="TreenodeNodeFailing"}', value: 1}
  - name: TreenodeDiskFull fires
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_disk_lacking{job="treenode", instance="n1"}', values: '0x10 1x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="TreenodeDiskFull"}', value: 1}
  - name: TreenodeDiskFull stays quiet
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_disk_lacking{job="treenode", instance="n1"}', values: '0x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: []
  - name: TreenodeDiskLow fires
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_disk_free_bytes{job="treenode", instance="n1"}', values: '299x60'}
      - {series: 'treenode_disk_reserve_bytes{job="treenode", instance="n1"}', values: '100x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="TreenodeDiskLow"}', value: 1}
  - name: TreenodeDiskLow stays quiet
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_disk_free_bytes{job="treenode", instance="n1"}', values: '301x60'}
      - {series: 'treenode_disk_reserve_bytes{job="treenode", instance="n1"}', values: '100x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: []
  - name: TreenodeDiskSlow fires
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_log_operation_duration_seconds_bucket{job="treenode", instance="n1", operation="StoreLogs", le="0.064"}', values: '0+50x60'}
      - {series: 'treenode_log_operation_duration_seconds_bucket{job="treenode", instance="n1", operation="StoreLogs", le="1"}', values: '0+100x60'}
      - {series: 'treenode_log_operation_duration_seconds_bucket{job="treenode", instance="n1", operation="StoreLogs", le="+Inf"}', values: '0+100x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="TreenodeDiskSlow"}', value: 1}
  - name: TreenodeDiskSlow stays quiet
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_log_operation_duration_seconds_bucket{job="treenode", instance="n1", operation="StoreLogs", le="0.064"}', values: '0+100x60'}
      - {series: 'treenode_log_operation_duration_seconds_bucket{job="treenode", instance="n1", operation="StoreLogs", le="1"}', values: '0+100x60'}
      - {series: 'treenode_log_operation_duration_seconds_bucket{job="treenode", instance="n1", operation="StoreLogs", le="+Inf"}', values: '0+100x60'}
      - {series: 'treenode_log_operation_duration_seconds_bucket{job="treenode", instance="n1", operation="Open", le="0.064"}', values: '0+50x60'}
      - {series: 'treenode_log_operation_duration_seconds_bucket{job="treenode", instance="n1", operation="Open", le="1"}', values: '0+100x60'}
      - {series: 'treenode_log_operation_duration_seconds_bucket{job="treenode", instance="n1", operation="Open", le="+Inf"}', values: '0+100x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: []
  - name: TreenodeSnapshotFails fires
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_snapshot_write_failed_total{job="treenode", instance="n1"}', values: '0x20 1x40'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="TreenodeSnapshotFails"}', value: 1}
  - name: TreenodeSnapshotFails stays quiet
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_snapshot_write_failed_total{job="treenode", instance="n1"}', values: '2x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: []
  - name: TreenodeCommitsSlow fires
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_raft_commit_duration_seconds_bucket{job="treenode", instance="n1", le="0.064"}', values: '0+50x60'}
      - {series: 'treenode_raft_commit_duration_seconds_bucket{job="treenode", instance="n1", le="1"}', values: '0+100x60'}
      - {series: 'treenode_raft_commit_duration_seconds_bucket{job="treenode", instance="n1", le="+Inf"}', values: '0+100x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="TreenodeCommitsSlow"}', value: 1}
  - name: TreenodeCommitsSlow stays quiet
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_raft_commit_duration_seconds_bucket{job="treenode", instance="n1", le="0.064"}', values: '0+100x60'}
      - {series: 'treenode_raft_commit_duration_seconds_bucket{job="treenode", instance="n1", le="1"}', values: '0+100x60'}
      - {series: 'treenode_raft_commit_duration_seconds_bucket{job="treenode", instance="n1", le="+Inf"}', values: '0+100x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: []
  - name: TreenodeQueueFull fires
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_queue_length{job="treenode", instance="n1", queue="forward"}', values: '7000x60'}
      - {series: 'treenode_queue_capacity{job="treenode", instance="n1", queue="forward"}', values: '8192x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="TreenodeQueueFull"}', value: 1}
  - name: TreenodeQueueFull stays quiet
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_queue_length{job="treenode", instance="n1", queue="forward"}', values: '5000x60'}
      - {series: 'treenode_queue_capacity{job="treenode", instance="n1", queue="forward"}', values: '8192x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: []
  - name: TreenodeErrors fires
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_http_requests_total{job="treenode", instance="n1", route="POST /v1/txn", code="200"}', values: '0+90x60'}
      - {series: 'treenode_http_requests_total{job="treenode", instance="n1", route="POST /v1/txn", code="503"}', values: '0+10x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="TreenodeErrors"}', value: 1}
  - name: TreenodeErrors stays quiet
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_http_requests_total{job="treenode", instance="n1", route="POST /v1/txn", code="200"}', values: '0+90x60'}
      - {series: 'treenode_http_requests_total{job="treenode", instance="n1", route="POST /v1/txn", code="409"}', values: '0+90x60'}
      - {series: 'treenode_http_requests_total{job="treenode", instance="n1", route="POST /v1/claims", code="499"}', values: '0+90x60'}
      - {series: 'treenode_http_requests_total{job="treenode", instance="n1", route="POST /v1/txn", code="503"}', values: '0+1x60'}
      - {series: 'treenode_http_requests_total{job="treenode", instance="n1", route="GET /readyz", code="503"}', values: '0+90x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: []
  - name: TreenodeRequestsLimited fires
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_http_requests_total{job="treenode", instance="n1", route="POST /v1/txn", code="429"}', values: '0+10x60'}
      - {series: 'treenode_http_requests_total{job="treenode", instance="n1", route="POST /v1/txn", code="200"}', values: '0+90x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="TreenodeRequestsLimited"}', value: 1}
  - name: TreenodeRequestsLimited stays quiet
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_http_requests_total{job="treenode", instance="n1", route="POST /v1/txn", code="200"}', values: '0+90x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: []
  - name: TreenodeSearchesCutOff fires
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_candidates_searches_total{job="treenode", instance="n1", outcome="steps"}', values: '0x20 1x40'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="TreenodeSearchesCutOff"}', value: 1}
  - name: TreenodeSearchesCutOff stays quiet
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_candidates_searches_total{job="treenode", instance="n1", outcome="steps"}', values: '9x60'}
      - {series: 'treenode_candidates_searches_total{job="treenode", instance="n1", outcome="limit"}', values: '0+9x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: []
  - name: TreenodeAuthFailures fires
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_auth_failures_total{job="treenode", instance="n1", reason="forbidden"}', values: '0+100x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="TreenodeAuthFailures"}', value: 1}
  - name: TreenodeAuthFailures stays quiet
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_auth_failures_total{job="treenode", instance="n1", reason="forbidden"}', values: '0+50x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: []
  - name: TreenodeReloadFailed fires
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_config_last_reload_successful{job="treenode", instance="n1", config="policy"}', values: '0x60'}
      - {series: 'treenode_config_last_reload_successful{job="treenode", instance="n1", config="tokens"}', values: '1x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="TreenodeReloadFailed"}', value: 1}
  - name: TreenodeReloadFailed stays quiet
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_config_last_reload_successful{job="treenode", instance="n1", config="api-tls"}', values: '1x22 0 0 0 1x30'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: []
  - name: TreenodeClockSkew fires
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_clock_offset_seconds{job="treenode", instance="n1", peer="n2"}', values: '-6x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="TreenodeClockSkew"}', value: 1}
  - name: TreenodeClockSkew stays quiet
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_clock_offset_seconds{job="treenode", instance="n1", peer="n2"}', values: '4x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: []
  - name: TreenodeCertificateExpiresSoon fires
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_certificate_expiry_timestamp_seconds{job="treenode", instance="n1", use="api"}', values: '864000x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="TreenodeCertificateExpiresSoon"}', value: 1}
  - name: TreenodeCertificateExpiresSoon stays quiet
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_certificate_expiry_timestamp_seconds{job="treenode", instance="n1", use="api"}', values: '2592000x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: []
  - name: TreenodeCertificateExpires fires
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_certificate_expiry_timestamp_seconds{job="treenode", instance="n1", use="api"}', values: '80000x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="TreenodeCertificateExpires"}', value: 1}
          - {labels: '{alertname="TreenodeCertificateExpiresSoon"}', value: 1}
  - name: TreenodeCertificateExpires stays quiet
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_certificate_expiry_timestamp_seconds{job="treenode", instance="n1", use="api"}', values: '864000x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="TreenodeCertificateExpiresSoon"}', value: 1}
  - name: TreenodeCapacityLow fires
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_inventory_used{job="treenode", instance="n1", resource_class="VCPU"}', values: '95x60'}
      - {series: 'treenode_inventory_capacity{job="treenode", instance="n1", resource_class="VCPU"}', values: '100x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="TreenodeCapacityLow"}', value: 1}
  - name: TreenodeCapacityLow stays quiet
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_inventory_used{job="treenode", instance="n1", resource_class="PGPU"}', values: '8x60'}
      - {series: 'treenode_inventory_capacity{job="treenode", instance="n1", resource_class="PGPU"}', values: '8x60'}
      - {series: 'treenode_inventory_used{job="treenode", instance="n1", resource_class="CUSTOM_LOCK"}', values: '1x60'}
      - {series: 'treenode_inventory_capacity{job="treenode", instance="n1", resource_class="CUSTOM_LOCK"}', values: '1x60'}
      - {series: 'treenode_inventory_used{job="treenode", instance="n1", resource_class="VCPU"}', values: '85x60'}
      - {series: 'treenode_inventory_capacity{job="treenode", instance="n1", resource_class="VCPU"}', values: '100x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: []
  - name: TreenodeWebhookFailing fires
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_webhook_failing{job="treenode", instance="n1"}', values: '1x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="TreenodeWebhookFailing"}', value: 1}
  - name: TreenodeWebhookFailing stays quiet
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_webhook_failing{job="treenode", instance="n1"}', values: '0x15 1x10 0x30'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: []
  - name: TreenodeMemoryFull fires
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_memory_full{job="treenode", instance="n1"}', values: '1x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="TreenodeMemoryFull"}', value: 1}
  - name: TreenodeMemoryFull stays quiet
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_memory_full{job="treenode", instance="n1"}', values: '0x24 1 0x30'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: []
  - name: TreenodeMemoryLow fires
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_memory_low{job="treenode", instance="n1"}', values: '1x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="TreenodeMemoryLow"}', value: 1}
  - name: TreenodeMemoryLow stays quiet
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_memory_low{job="treenode", instance="n1"}', values: '0x22 1x3 0x30'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: []
  - name: TreenodePoolsClosed fires
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_pools_closed{job="treenode", instance="n1"}', values: '1x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="TreenodePoolsClosed"}', value: 1}
  - name: TreenodePoolsClosed stays quiet
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_pools_closed{job="treenode", instance="n1"}', values: '1x20 0x40'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: []
  - name: TreenodeThingsStayDirty fires without a cleaner
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_things_dirty_seconds{job="treenode", instance="n1", resource_class="CUSTOM_BOARD"}', values: '0+60x60'}
      - {series: 'treenode_things{job="treenode", instance="n1", resource_class="CUSTOM_BOARD", state="cleaning"}', values: '0x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="TreenodeThingsStayDirty"}', value: 1}
  - name: TreenodeThingsStayDirty fires if the cleaners do not keep up
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_things_dirty_seconds{job="treenode", instance="n1", resource_class="CUSTOM_BOARD"}', values: '3000+60x60'}
      - {series: 'treenode_things{job="treenode", instance="n1", resource_class="CUSTOM_BOARD", state="cleaning"}', values: '1x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="TreenodeThingsStayDirty"}', value: 1}
  - name: TreenodeThingsStayDirty stays quiet while cleaners work
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_things_dirty_seconds{job="treenode", instance="n1", resource_class="CUSTOM_BOARD"}', values: '0+60x60'}
      - {series: 'treenode_things{job="treenode", instance="n1", resource_class="CUSTOM_BOARD", state="cleaning"}', values: '1x20 0 1x40'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 22m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 50m
        exp_samples: []
  - name: TreenodeCleaningsFail fires although each attempt takes long
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_things{job="treenode", instance="n1", resource_class="CUSTOM_BOARD", state="failed"}', values: '1 0x14 1 0x14 1 0x14 1 0x14'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples:
          - {labels: '{alertname="TreenodeCleaningsFail"}', value: 1}
  - name: TreenodeCleaningsFail stays quiet after one failure
    interval: 1m
    input_series:
      - {series: 'treenode_raft_has_leader{job="treenode", instance="n1"}', values: '1x60'}
      - {series: 'treenode_things{job="treenode", instance="n1", resource_class="CUSTOM_BOARD", state="failed"}', values: '0x4 1x1 0x55'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples: []
