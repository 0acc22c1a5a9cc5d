description: No gossip arrives for a minute; members must learn everything from the masters.
cluster: { masters: 3, workers: 5, leechers: 1 }
duration: 90s
workload:
  - { kind: preload, count: 5 }
  - { kind: adds, every: 2s }
  - { kind: reads, every: 2s, via: leechers }
  - { kind: tasks, every: 5s }
faults:
  - { kind: gossip-loss, rate: 100%, at: 10s, for: 1m }
expect:
  failed_requests: 0%
  elections: 0
  repaired_within: 10s
  succeeded_tasks: 17
