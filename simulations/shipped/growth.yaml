description: Two workers join a cluster of three, and rebalancing gives them their share.
cluster: { masters: 3, workers: 3, spares: 2 }
duration: 1m
workload:
  - { kind: preload, count: 100, size: 64KiB }
  - { kind: reads, every: 1s }
actions:
  - { kind: join, members: spares, at: 5s }
  - { kind: rebalance, at: 15s }
expect:
  imbalance: 10%
  unavailable_pins: 0
  failed_requests: 0%
