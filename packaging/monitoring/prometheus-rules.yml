# Alerting rules for ipfs-kit. Scrape each cluster as one job whose name begins with "ipfs-kit".
groups:
  # The cluster's own alerts, with its thresholds and silences. `ipfs-kit alerts ls` has the details.
  - name: ipfs-kit-cluster
    rules:
      - alert: IpfsKitQuorumLost
        expr: max by (job) (ipfs_kit_alerts{kind="quorum-lost"}) > 0 unless max by (job) (ipfs_kit_raft_leader) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }} has no leader and accepts no changes"
          description: Start the masters that are down, or restore the network between them.
      # A member without contact to the leader has old alerts, so the next three rules read the leader's.
      - alert: IpfsKitPinsUnavailable
        expr: max by (job) (ipfs_kit_alerts{kind="pins-unavailable"} and on (job, instance) ipfs_kit_raft_leader == 1) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }} has pins without an available replica or an intact archive"
          description: Start the members that are down, or add the content again.
      - alert: IpfsKitFilesUnavailable
        expr: max by (job) (ipfs_kit_alerts{kind="files-unavailable"} and on (job, instance) ipfs_kit_raft_leader == 1) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }} has mutable files without a replica on a member that is up"
          description: Start the members that are down. `ipfs-kit alerts ls` names the namespace.
      - alert: IpfsKitClusterWarning
        expr: >-
          max by (job, kind) (
            ipfs_kit_alerts{kind!~"quorum-lost|pins-unavailable|files-unavailable"} and on (job, instance) ipfs_kit_raft_leader == 1
          ) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} has active alerts of the kind {{ $labels.kind }}"
          description: Run `ipfs-kit alerts ls` for the cause and the next step.

  # Only the leader or a standalone node exports these metrics; last_over_time bridges an election.
  - name: ipfs-kit-remotes
    rules:
      # Not by age, because an unchanged state is not backed up again.
      - alert: IpfsKitBackupOverdue
        expr: max by (job, remote) (last_over_time(ipfs_kit_remote_backup_due[5m])) == 1
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The backup of {{ $labels.job }} to {{ $labels.remote }} is more than 30 minutes overdue"
          description: Run `ipfs-kit remote status` for the cause.
      - alert: IpfsKitUploadBacklog
        expr: >-
          max by (job, remote) (last_over_time(ipfs_kit_remote_pending_pins[5m]))
          >= max by (job, remote) (last_over_time(ipfs_kit_remote_pending_pins[5m] offset 1h)) > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "The upload backlog of {{ $labels.job }} to {{ $labels.remote }} does not shrink"
          description: Run `ipfs-kit remote status` for errors and failing pins, and check the bandwidth to the remote.

  # What a cluster cannot report about itself, and what a standalone node needs.
  - name: ipfs-kit-node
    rules:
      - alert: IpfsKitNodeDown
        expr: up{job=~"ipfs-kit.*"} == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped"
          description: Check that the node runs, and that the scraper has its metrics token.
      - alert: IpfsKitAllNodesDown
        expr: max by (job) (up{job=~"ipfs-kit.*"}) == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "No node of {{ $labels.job }} can be scraped"
          description: Check the machines, and the network between them and Prometheus.
      - alert: IpfsKitNodeNotReady
        expr: ipfs_kit_ready == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is not ready for requests"
          description: Its /readyz gives the reasons.
      - alert: IpfsKitStoreRejectsWrites
        expr: ipfs_kit_store_trouble == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The disk of {{ $labels.instance }} rejects block writes"
          description: Run `ipfs-kit status` there for the error.
      - alert: IpfsKitStoreAlmostFull
        expr: >-
          ipfs_kit_store_used_bytes / (ipfs_kit_store_used_bytes + ipfs_kit_store_free_bytes) > 0.9
          unless on (job, instance) ipfs_kit_view_index
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The storage of the standalone node {{ $labels.instance }} is more than 90 % full"
          description: Raise storage.max, free disk space or remove pins.
      - alert: IpfsKitCorruptBlocks
        expr: ipfs_kit_store_damaged_blocks > 0 unless on (job, instance) ipfs_kit_view_index
        labels: { severity: warning }
        annotations:
          summary: "The standalone node {{ $labels.instance }} has corrupt blocks"
          description: Check its disk, and run `ipfs-kit store verify`.
      - alert: IpfsKitGcFailing
        expr: ipfs_kit_store_gc_failing == 1 unless on (job, instance) ipfs_kit_view_index
        labels: { severity: warning }
        annotations:
          summary: "Garbage collection on the standalone node {{ $labels.instance }} keeps failing"
          description: Run `ipfs-kit status` there for the error.
      - alert: IpfsKitDiskFailed
        expr: ipfs_kit_store_disk_failed == 1 unless on (job, instance) ipfs_kit_view_index
        labels: { severity: warning }
        annotations:
          summary: "A disk of the standalone node {{ $labels.instance }} has failed"
          description: Run `ipfs-kit store dirs` there for the error.
      - alert: IpfsKitFileDescriptorsLow
        expr: process_open_fds{job=~"ipfs-kit.*"} / process_max_fds{job=~"ipfs-kit.*"} > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses more than 80 % of its file descriptors"
          description: Raise its open file limit.
