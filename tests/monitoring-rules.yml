# Unit tests of the Prometheus rules; tests/monitoring.sh runs them.
rule_files: [../packaging/monitoring/prometheus-rules.yml]
evaluation_interval: 1m
tests:
  - name: the old alerts of a master that is cut off are ignored
    interval: 1m
    input_series:
      - { series: 'ipfs_kit_raft_leader{job="ipfs-kit", instance="m1"}', values: 1+0x10 }
      - { series: 'ipfs_kit_raft_leader{job="ipfs-kit", instance="m2"}', values: 0+0x10 }
      - { series: 'ipfs_kit_alerts{job="ipfs-kit", instance="m1", kind="member-lost"}', values: 0 0 0 1+0x7 }
      - { series: 'ipfs_kit_alerts{job="ipfs-kit", instance="m2", kind="quorum-lost"}', values: 1+0x10 }
      - { series: 'ipfs_kit_alerts{job="ipfs-kit", instance="m2", kind="pins-unavailable"}', values: 1+0x10 }
    promql_expr_test:
      - { expr: ALERTS, eval_time: 2m, exp_samples: [] }
      - expr: count by (alertname, kind) (ALERTS{alertstate="firing"})
        eval_time: 8m
        exp_samples: [{ labels: '{alertname="IpfsKitClusterWarning", kind="member-lost"}', value: 1 }]

  - name: unavailable pins, and then a lost quorum
    interval: 1m
    input_series:
      - { series: 'ipfs_kit_raft_leader{job="ipfs-kit", instance="m1"}', values: 1 1 1 0+0x7 }
      - { series: 'ipfs_kit_alerts{job="ipfs-kit", instance="m1", kind="pins-unavailable"}', values: 1+0x10 }
      - { series: 'ipfs_kit_alerts{job="ipfs-kit", instance="m1", kind="quorum-lost"}', values: 0 0 0 1+0x7 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples: [{ labels: '{alertname="IpfsKitPinsUnavailable"}', value: 1 }]
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 8m
        exp_samples: [{ labels: '{alertname="IpfsKitQuorumLost"}', value: 1 }]

  - name: the rules for nodes, of which those on storage apply only to standalone ones
    interval: 1m
    input_series:
      - { series: 'up{job="ipfs-kit-old", instance="gone"}', values: 0+0x10 }
      - { series: 'up{job="other", instance="gone"}', values: 0+0x10 }
      - { series: 'ipfs_kit_ready{job="ipfs-kit", instance="a"}', values: 0+0x10 }
      - { series: 'ipfs_kit_store_trouble{job="ipfs-kit", instance="a"}', values: 1+0x10 }
      - { series: 'ipfs_kit_store_used_bytes{job="ipfs-kit", instance="a"}', values: 95+0x10 }
      - { series: 'ipfs_kit_store_free_bytes{job="ipfs-kit", instance="a"}', values: 5+0x10 }
      - { series: 'ipfs_kit_store_damaged_blocks{job="ipfs-kit", instance="a"}', values: 2+0x10 }
      - { series: 'process_open_fds{job="ipfs-kit", instance="a"}', values: 900+0x10 }
      - { series: 'process_max_fds{job="ipfs-kit", instance="a"}', values: 1024+0x10 }
      - { series: 'ipfs_kit_view_index{job="ipfs-kit", instance="w1"}', values: 7+0x10 }
      - { series: 'ipfs_kit_store_damaged_blocks{job="ipfs-kit", instance="w1"}', values: 2+0x10 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 8m
        exp_samples:
          - { labels: '{alertname="IpfsKitNodeDown"}', value: 1 }
          - { labels: '{alertname="IpfsKitAllNodesDown"}', value: 1 }
          - { labels: '{alertname="IpfsKitNodeNotReady"}', value: 1 }
          - { labels: '{alertname="IpfsKitStoreRejectsWrites"}', value: 1 }
          - { labels: '{alertname="IpfsKitStoreAlmostFull"}', value: 1 }
          - { labels: '{alertname="IpfsKitCorruptBlocks"}', value: 1 }
          - { labels: '{alertname="IpfsKitFileDescriptorsLow"}', value: 1 }

  - name: an overdue backup fires across a change of the leader; an old backup of an unchanged state does not
    interval: 1m
    input_series:
      - { series: 'ipfs_kit_remote_backup_due{job="ipfs-kit", instance="m1", remote="failing"}', values: 1+0x20 stale }
      - { series: 'ipfs_kit_remote_backup_due{job="ipfs-kit", instance="m2", remote="failing"}', values: _x23 1+0x20 }
      - { series: 'ipfs_kit_remote_backup_due{job="ipfs-kit", instance="m2", remote="idle"}', values: 1 0+0x40 }
      - { series: 'ipfs_kit_remote_backup_age_seconds{job="ipfs-kit", instance="m2", remote="idle"}', values: 900000+60x40 }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 25m, exp_samples: [] }
      - expr: count by (alertname, remote) (ALERTS{alertstate="firing"})
        eval_time: 35m
        exp_samples: [{ labels: '{alertname="IpfsKitBackupOverdue", remote="failing"}', value: 1 }]

  - name: only an upload backlog that does not shrink fires
    interval: 1m
    input_series:
      - { series: 'ipfs_kit_remote_pending_pins{job="ipfs-kit", instance="m1", remote="stuck"}', values: 3+0x130 }
      - { series: 'ipfs_kit_remote_pending_pins{job="ipfs-kit", instance="m1", remote="growing"}', values: 3+1x130 }
      - { series: 'ipfs_kit_remote_pending_pins{job="ipfs-kit", instance="m1", remote="shrinking"}', values: 500-1x130 }
      - { series: 'ipfs_kit_remote_pending_pins{job="ipfs-kit", instance="m1", remote="empty"}', values: 0+0x130 }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 110m, exp_samples: [] }
      - expr: count by (remote) (ALERTS{alertname="IpfsKitUploadBacklog", alertstate="firing"})
        eval_time: 125m
        exp_samples: [{ labels: '{remote="stuck"}', value: 1 }, { labels: '{remote="growing"}', value: 1 }]
