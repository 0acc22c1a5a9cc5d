description: 30 % of the workers fail at once, for good. Seven replicas outlast any six failures.
cluster: { masters: 3, workers: 20, zones: 4 }
duration: 2m
workload:
  - { kind: preload, count: 30, size: 4KiB, replicas: 7 }
  - { kind: reads, every: 2s }
faults:
  - { kind: power-loss, members: workers, count: 30%, at: 10s }
expect:
  unavailable_pins: 0
  repaired_within: 10m
  elections: 0
