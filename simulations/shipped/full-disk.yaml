description: The disks of the leader and of a worker run full; users add through other workers.
cluster: { masters: 3, workers: 4 }
duration: 90s
workload:
  - { kind: preload, count: 10 }
  - { kind: adds, every: 2s, via: [w2, w3, w4] }
  - { kind: reads, every: 2s, via: [w2, w3, w4] }
faults:
  - { kind: full-disk, members: [leader, w1], at: 10s, for: 1m }
expect:
  unavailable_pins: 0
  leader_within: 15s
  failed_requests: 5%
