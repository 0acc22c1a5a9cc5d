#!/usr/bin/env bash
# Measures a pin with the erasure code 4+2 against one with three replicas, and prints the table of
# docs/reference/benchmarks.md, which describes the method. It fails on wrong content, but not on a result.
#
# Usage: benches/layouts.sh [--program FILE] [--mib N]
#
#   --program FILE       a release build of ipfs-kit; must come first. Without it, one is built
#   --mib N              the size of the file (default 4096)
source "$(dirname "$0")/../tests/harness/lib.sh"

[ "${1:-}" = --program ] || set -- --program "$(release_binary)" "$@"
run_cases "$@"
