#!/usr/bin/env bash
# Tests `ipfs-kit mount` with diff, tar, DuckDB and numpy.memmap, and Python's reads beside it: killed holders, restarts,
# missing blocks, garbage collection, private content and malformed directories. It runs in mount and network namespaces
# of its own.
#
# Usage: tests/peers/mount.sh --program FILE [--rounds N] [--only PATTERN]
#
#   --program FILE       the ipfs-kit binary to test; must come first
source "$(dirname "$0")/../../python/env.sh"

[ "${1:-}" = --program ] && [ -n "${2:-}" ] || usage
need_fuse
python_env "$2" duckdb numpy
run_cases "$@"
