description: The leader crashes under load, and comes back half a minute later.
cluster: { masters: 3, workers: 3 }
duration: 1m
workload:
  - { kind: preload, count: 10 }
  - { kind: adds, every: 2s }
  - { kind: reads, every: 1s }
  - { kind: tasks, every: 3s }
faults:
  - { kind: crash, members: leader, at: 10s, for: 30s }
expect:
  leader_within: 5s
  elections: 1
  unavailable_pins: 0
  failed_requests: 5%
  succeeded_tasks: 17
