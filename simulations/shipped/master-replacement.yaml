description: The three masters fail one by one, and each is replaced by a promoted worker.
cluster:
  masters: 3
  workers: 6
  zones: 3
  settings:
    masters.wanted: 3
    masters.replace_after: 5s
    masters.cooldown: 30s
    members.repair_grace: 5s
    floors.master.uptime_min: 0s
    floors.master.sync_max: 50ms
duration: 3m
workload:
  - { kind: preload, count: 10 }
  - { kind: adds, every: 5s }
faults:
  - { kind: power-loss, members: [m1, m2, m3], at: 10s, stagger: 1m }
expect:
  new_master_within: 30s
  leader_within: 5s
  unavailable_pins: 0
