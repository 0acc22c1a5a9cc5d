#!/usr/bin/env bash
# Installs Ray and Dask, and runs the benchmark `fan-out` against them. Both run in a network namespace that has only
# loopback, which needs unshare (util-linux) and ip (iproute2). Installing them needs micromamba. It fails on a wrong
# result or a missed goal.
#
# Usage: benches/fan_out.sh --program FILE --bench FILE [--percent N] [--json]
#
#   --program FILE       the ipfs-kit binary to measure
#   --bench FILE         the ipfs-kit-bench binary
#   --percent N          the share of the full number of items (default 100)
#   --json               print one JSON object per row
source "$(dirname "$0")/../tests/harness/lib.sh"

[ $# -ge 4 ] && [ "$1" = --program ] && [ "$3" = --bench ] || usage
source "$repository/benches/fan_out/env.sh"
exec "$4" --binary "$2" "${@:5}" fan-out
