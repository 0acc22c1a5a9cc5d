description: A worker crashes again and again, and is back each time within the repair grace.
cluster: { masters: 3, workers: 4 }
duration: 3m
workload:
  - { kind: preload, count: 20 }
  - { kind: adds, every: 5s }
  - { kind: reads, every: 2s }
faults:
  - { kind: crash, members: w1, at: 5s, every: 20s, probability: 80%, for: 12s }
expect:
  unavailable_pins: 0
  elections: 0
  repaired_within: 30s
  failed_requests: 5%
