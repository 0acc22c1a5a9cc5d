#!/usr/bin/env bash
# Runs fsspec's abstract test suites on ipfskit://files/ three times: on a standalone node, inside transactions, and
# through a worker of a three-node cluster. `-k standalone`, `-k transaction` or `-k cluster` selects one. All traffic
# stays on loopback.
#
# Usage: tests/peers/python_fsspec.sh --program FILE [PYTEST_ARGUMENT...]
#
#   --program FILE       the ipfs-kit binary to test
#
# Exits 77 if Python 3.10 is missing or the packages can't be installed (python/env.sh).
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)

[ "${1:-}" = --program ] && [ -n "${2:-}" ] ||
  { echo "usage: tests/peers/python_fsspec.sh --program FILE [PYTEST_ARGUMENT...]" >&2; exit 2; }
source "$here/../../python/env.sh"
python_env "$2" pytest

exec "$python" -B -m pytest -q -p no:cacheprovider "$here/python_fsspec_cases.py" "${@:3}"
