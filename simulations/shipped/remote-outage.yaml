description: The remote is unreachable for a minute, then throttles and returns wrong bytes, while users add and archive.
cluster: { masters: 3, workers: 3, leechers: 1, settings: { alerts.after: 10s } }
duration: 2m
workload:
  - { kind: adds, every: 2s }
  - { kind: random-remote }
faults:
  - { kind: remote-failure, mode: unreachable, at: 20s, for: 1m }
  - { kind: remote-failure, mode: throttled, rate: 30%, at: 80s, for: 20s }
  - { kind: remote-failure, mode: corrupt, rate: 30%, at: 90s, for: 20s }
expect:
  unavailable_pins: 0
  elections: 0
  alerts: [remote-failing]
