#!/usr/bin/env bash
# Installs Ray and Dask, and runs the benchmark `fan-out` against them. Both run in a network namespace that has only
# loopback, which needs unshare (util-linux) and ip (iproute2). It fails on a wrong result or a missed goal.
#
# Usage: tests/peers/fan_out_bench.sh --program FILE --bench FILE [--percent N] [--json]
#
#   --program FILE       the ipfs-kit binary to measure
#   --bench FILE         the ipfs-kit-bench binary
#   --percent N          the share of the full number of items (default 100)
#   --json               print one JSON object per row
#
# The packages are cached under ${XDG_CACHE_HOME:-~/.cache}/ipfs-kit-peers. Exits 77 if Python 3.10 is missing or no
# package index is reachable.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)

[ $# -ge 4 ] && [ "$1" = --program ] && [ "$3" = --bench ] ||
  { echo "usage: tests/peers/fan_out_bench.sh --program FILE --bench FILE [--percent N] [--json]" >&2; exit 2; }
source "$here/../../python/env.sh"
environment=$(realpath -m "${XDG_CACHE_HOME:-$HOME/.cache}/ipfs-kit-peers/ray-dask")
mkdir -p "${environment%/*}"
(
  flock 9
  PIP_DISABLE_PIP_VERSION_CHECK=1 _python_venv "$environment" ray 'dask[distributed]' >&2
) 9>"$environment.lock"

FAN_OUT_PYTHON=$environment/bin/python exec "$4" --binary "$2" "${@:5}" fan-out
