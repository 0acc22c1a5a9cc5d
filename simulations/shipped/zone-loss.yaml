description: One of three zones loses power, with a master and a third of the workers.
cluster: { masters: 3, workers: 6, zones: 3 }
duration: 2m
workload:
  - { kind: preload, count: 40, replicas: 2 }
  - { kind: reads, every: 1s }
faults:
  - { kind: power-loss, members: zone-0, at: 10s }
expect:
  unavailable_pins: 0
  leader_within: 5s
  repaired_within: 90s # 10 s to notice, a repair grace of 60 s, and the transfers
  alerts: [member-lost]
