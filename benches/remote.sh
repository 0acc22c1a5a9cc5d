#!/usr/bin/env bash
# Measures an S3 remote against Garage on loopback, and prints a table: requests for small files, while idle and for a
# small read; the speed of upload and sequential read, compared with rclone, and encrypted compared with plain; and the
# leader's peak memory. It fails on wrong content, but not on a result. Use a release build.
#
# The cluster is one master with the default settings. Requests are counted by a proxy, which transfers that are timed
# bypass. An upload is timed from `pin add --remote` until the copy is stored, so unlike rclone's it includes reading
# everything back.
#
# Usage: benches/remote.sh --program FILE [--only PATTERN] [--files N] [--sizes MIB MIB] [--idle-seconds N]
#
#   --program FILE       the ipfs-kit binary to measure
#   --only PATTERN       run only the parts that match this regular expression: small_files, large_file_MIB, encryption
#   --files N            files of 4 KiB (default 50000)
#   --sizes MIB MIB      the sizes of the two large files (default 256 1024); encryption uses the smaller
#   --idle-seconds N     how long to count the requests of an idle cluster (default 70)
source "$(dirname "$0")/../tests/harness/lib.sh"

need_peer --server-binary garage
need_peer --rclone rclone
run_cases "$@"
