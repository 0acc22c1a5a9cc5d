description: The leader's clock jumps a month ahead; a pin with a TTL of 12 hours must not expire.
cluster: { masters: 3, workers: 3 }
checks: [ttl]
duration: 2m
workload:
  - { kind: preload, count: 5 }
  - { kind: adds, every: 5s }
faults:
  - { kind: clock-jump, members: leader, by: 30d, at: 10s, for: 90s }
expect:
  failed_requests: 0%
  elections: 0
  alerts: [clock-skew]
