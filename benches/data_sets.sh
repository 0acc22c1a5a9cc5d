#!/usr/bin/env bash
# Measures reads from Python, the data loader, `kit.map` and the mount against other programs, and prints the table of
# docs/reference/benchmarks.md, which describes the method. It fails on wrong content, but not on a result. It runs in
# mount and network namespaces of its own; `rclone mount` needs fusermount3.
#
# Usage: benches/data_sets.sh [--program FILE] [--only PATTERN] [--percent N]
#
#   --program FILE       a release build of ipfs-kit, with the native module that IPFS_KIT_NATIVE names; must come first.
#                        Without it, both are built
#   --only PATTERN       run only the parts that match this regular expression: sequential, random_reads, loader,
#                        loader_far, mapping, mounts, listing
#   --percent N          the share of the full sizes (default 100)
source "$(dirname "$0")/../python/env.sh"

if [ "${1:-}" != --program ]; then
  (cd "$repository" && cargo build --quiet --release --package ipfs-kit-python)
  set -- --program "$(release_binary)" "$@"
  IPFS_KIT_NATIVE=${2%/*}/libipfs_kit_native.so
fi
[ -n "${2:-}" ] && [ -n "${IPFS_KIT_NATIVE:-}" ] || usage
need_command fusermount3
need_sites
need_fuse
need_peer --kubo kubo
need_peer --garage garage
need_peer --rclone rclone
source "$repository/benches/fan_out/env.sh"
python_env "$2" ipfsspec==0.6.0 webdataset
run_cases "$@"
