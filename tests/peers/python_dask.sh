#!/usr/bin/env bash
# Dask, with several worker processes, writes and reads a partitioned Parquet data set in a three-node cluster, also
# after a holder is killed. It also runs the fsspec examples of python/README.md there. All traffic stays on loopback.
#
# Usage: tests/peers/python_dask.sh --program FILE [PYTEST_ARGUMENT...]
source "$(dirname "$0")/../../python/env.sh"

[ "${1:-}" = --program ] && [ -n "${2:-}" ] || usage
python_env "$2" pytest 'dask[dataframe,distributed]' duckdb polars zarr
run_pytest "${0%.sh}_cases.py" "${@:3}"
