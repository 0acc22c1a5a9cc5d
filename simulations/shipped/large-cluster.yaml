description: 300 members for ten minutes, in which the leader and two workers fail.
cluster: { masters: 5, workers: 290, leechers: 5, zones: 5 }
duration: 10m
workload:
  - { kind: preload, count: 20, size: 4KiB, replicas: 3 }
  - { kind: adds, every: 20s, size: 4KiB, replicas: 3 }
  - { kind: reads, every: 5s, via: leechers }
faults:
  - { kind: crash, members: leader, at: 2m, for: 1m }
  - { kind: power-loss, members: workers, count: 2, at: 5m }
expect:
  leader_within: 5s
  unavailable_pins: 0
  repaired_within: 2m
  failed_requests: 2%
