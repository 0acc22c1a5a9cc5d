description: The disks of the leader and of a worker take up to 300 ms for each operation.
cluster: { masters: 3, workers: 3 }
duration: 90s
workload:
  - { kind: preload, count: 10 }
  - { kind: adds, every: 2s }
  - { kind: pins, every: 2s }
faults:
  - { kind: slow-disk, members: [leader, w1], latency: 300ms, at: 10s, for: 1m }
expect:
  failed_requests: 0%
  leader_within: 5s
  repaired_within: 15s
