#!/usr/bin/env bash
# Dask, with several worker processes, writes and reads a partitioned Parquet data set in a three-node cluster, also
# after a holder is killed. It also runs the fsspec examples of python/README.md there. All traffic stays on loopback.
#
# Usage: tests/peers/python_dask.sh --program FILE [PYTEST_ARGUMENT...]
#
#   --program FILE       the ipfs-kit binary to test
#
# Exits 77 if Python 3.10 is missing or the packages can't be installed (python/env.sh).
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)

[ "${1:-}" = --program ] && [ -n "${2:-}" ] ||
  { echo "usage: tests/peers/python_dask.sh --program FILE [PYTEST_ARGUMENT...]" >&2; exit 2; }
source "$here/../../python/env.sh"
python_env "$2" pytest 'dask[dataframe,distributed]' duckdb polars zarr

exec "$python" -B -m pytest -q -p no:cacheprovider "$here/python_dask_cases.py" "${@:3}"
