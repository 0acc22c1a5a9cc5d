# Input for `ipfs-kit-sim plan`. Rates are in bytes per second.
notes:
  - "Members do not report their link speed or transfer limits. Each was given the bandwidth of --bandwidth, and the transfer settings of the local configuration."
  - "Members that are lost or leaving, and were left out: 1."
  - "Members that have not reported a capacity, and count as unlimited: 1."
  - "Pins of unknown size, which count as 1 MiB each: 2."
  - "Pins whose placement constraints were left out: 3."
# bandwidth, transfer.max and transfer.repair_max are assumed: correct them.
members:
  - {name: "null", role: "master", weight: 20, holds: "never", bandwidth: "125000000B", transfer.max: "0B", transfer.repair_max: "4MiB"}
  - {name: "007", role: "worker", zone: "1e3", weight: 20, capacity: "20GiB", bandwidth: "125000000B", transfer.max: "0B", transfer.repair_max: "4MiB"}
  - {name: "n1", role: "worker", zone: "no", weight: 20, capacity: "20GiB", bandwidth: "125000000B", transfer.max: "0B", transfer.repair_max: "4MiB"}
  - {name: "1.10", role: "worker", zone: "01", host: "08", weight: 20, capacity: "20GiB", cordoned: true, bandwidth: "125000000B", transfer.max: "0B", transfer.repair_max: "4MiB"}
settings:
  cluster.lease: "10s"
  members.repair_grace: "1500ms"
  rebalance.bandwidth: "none"
pins:
  - {count: 7, size: "0B", replicas: 1}
  - {count: 300, size: "1500000B", replicas: 2}
  - {count: 5, size: "4000000B", erasure: "2+1"}
