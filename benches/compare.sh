#!/usr/bin/env bash
# Compares ipfs-kit with Kubo, ipfs-cluster, nginx and rclone, on loopback and across a delayed link. A complete run
# rewrites the tables and the chart of docs/reference/performance.md, and the README's headlines. It fails on wrong
# content, but not on a result. It needs an idle machine, nginx, wrk, and 10 GB of temporary space.
#
# Usage: benches/compare.sh [--program FILE --bench FILE] [--before FILE] [--only PATTERN]
#
#   --program FILE       the ipfs-kit binary to measure; by default, a release build is made
#   --bench FILE         the ipfs-kit-bench binary, likewise
#   --before FILE        the binary of the previous release, for the baseline of concurrent adds
#   --only PATTERN       only print the parts that match this regular expression: writes, members_far, peers_far,
#                        archive, import_large, kubo-rpc, gateway, bitswap, cluster-api
source "$(dirname "$0")/../tests/harness/lib.sh"

need_sites
for command in curl nginx wrk; do need_command "$command"; done
need_peer --kubo kubo
need_peer --garage garage
need_peer --rclone rclone
# Now, because nothing can be downloaded from within the namespace.
[[ ! cluster-api =~ $(option_value --only "$@") ]] || "$repository/tests/peers/install.sh" ipfs-cluster-service >/dev/null
if [ -z "$(option_value --program "$@")" ]; then
  program=$(release_binary)
  (cd "$repository" && cargo build --quiet --release --package ipfs-kit-bench)
  peer_options+=(--program "$program" --bench "$program-bench")
fi
run_cases "$@"
