#!/usr/bin/env bash
# Measures the Python file system against two baselines in one run, and prints the ratios: a warm sequential read against
# a local file, and random reads of 4 KiB against ipfsspec over Kubo's gateway. It fails on wrong content, but not on a
# result. All traffic stays on loopback.
#
# ipfsspec downloads the whole file for each `cat_file`, and once for `open`, after which it reads from memory. The ratios
# therefore depend on the size of the file and on the number of reads.
#
# Usage: benches/python_files.sh [--program FILE] [--mib N] [--random-mib N...] [--reads N] [--seconds N]
#
#   --program FILE       the ipfs-kit binary to measure, with the native module of the test build unless IPFS_KIT_NATIVE
#                        names another; without it, both are release builds
#   --mib N              the size of the file that is read sequentially (default 1024)
#   --random-mib N...    the sizes of the files for random reads (default 1 64)
#   --reads N            random reads per round (default 2000)
#   --seconds N          ends a round of random reads early (default 10)
source "$(dirname "$0")/../python/env.sh"

program=
if [ "${1:-}" = --program ]; then
  program=${2:?--program needs a file}
  shift 2
fi
need_peer --kubo kubo
python_env "$program" ipfsspec==0.6.0
run_cases "$@"
