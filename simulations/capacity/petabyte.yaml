# A million pins and a petabyte of content, on 48 workers in four zones. Rates are in bytes per second.
members:
  - {role: master, zone: a, bandwidth: 1250MB, holds: never}
  - {role: master, zone: b, bandwidth: 1250MB, holds: never}
  - {role: master, zone: c, bandwidth: 1250MB, holds: never}
  - {name: a, count: 12, zone: a, capacity: 100TB, bandwidth: 1250MB, transfer.repair_max: 400MB}
  - {name: b, count: 12, zone: b, capacity: 100TB, bandwidth: 1250MB, transfer.repair_max: 400MB}
  - {name: c, count: 12, zone: c, capacity: 100TB, bandwidth: 1250MB, transfer.repair_max: 400MB}
  - {name: d, count: 12, zone: d, capacity: 100TB, bandwidth: 1250MB, transfer.repair_max: 400MB}
settings:
  members.repair_grace: 10m
  rebalance.bandwidth: 1GB
pins:
  - {count: 600000, size: 100MB, replicas: 3}
  - {count: 340000, size: 1GB, replicas: 3}
  - {count: 60000, size: 10GB, replicas: 3}
