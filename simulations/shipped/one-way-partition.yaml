description: The leader can send but not receive; the other masters must replace it.
cluster: { masters: 3, workers: 3 }
duration: 1m
workload:
  - { kind: preload, count: 10 }
  - { kind: adds, every: 2s, via: workers }
  - { kind: shared-pins }
faults:
  - { kind: partition, members: leader, direction: inbound, at: 10s, for: 30s }
expect:
  leader_within: 10s
  elections: 1
