description: Every member is restarted in turn, as in an upgrade, while users go on.
cluster: { masters: 3, workers: 4, leechers: 1 }
duration: 2m
workload:
  - { kind: preload, count: 10 }
  - { kind: adds, every: 3s, via: l1 }
  - { kind: reads, every: 1s, via: l1 }
  - { kind: file-writes, every: 10s }
actions:
  - { kind: restart, members: [masters, workers], at: 5s, stagger: 15s, for: 5s }
expect:
  unavailable_pins: 0
  leader_within: 2s
  failed_requests: 2%
