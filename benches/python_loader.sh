#!/usr/bin/env bash
# Compares ipfs_kit.data.DataLoader with webdataset on samples of 100 KB, and prints the ratios of one run. It fails on
# wrong content, but not on a result.
#
# The loader reads through a leecher from one master. Warm, it is compared with webdataset on local tars; cold, with
# webdataset over the gateway of a Kubo that has all blocks. Both shuffle and run in one process. A time covers opening
# the data set and one epoch, and is the median of the repetitions. The page cache is warm throughout.
#
# Usage: benches/python_loader.sh --program FILE [--samples N] [--repetitions N]
#
#   --program FILE       a release build of ipfs-kit; must come first
#   --samples N          default 5000, which fits in the leecher's default disk cache
#   --repetitions N      default 3
#
# It makes a release build of the native module, unless IPFS_KIT_NATIVE names one.
source "$(dirname "$0")/../python/env.sh"

[ "${1:-}" = --program ] && [ -n "${2:-}" ] || usage
need_peer --kubo kubo
if [ -z "${IPFS_KIT_NATIVE:-}" ]; then
  (cd "$repository" && cargo build --quiet --release --package ipfs-kit-python)
  IPFS_KIT_NATIVE=${CARGO_TARGET_DIR:-$repository/target}/release/libipfs_kit_native.so
fi
python_env "$2" webdataset
run_cases "$@"
