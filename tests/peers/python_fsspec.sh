#!/usr/bin/env bash
# Runs fsspec's abstract test suites on ipfskit://files/ three times: on a standalone node, inside transactions, and
# through a worker of a three-node cluster. `-k standalone`, `-k transaction` or `-k cluster` selects one. All traffic
# stays on loopback.
#
# Usage: tests/peers/python_fsspec.sh --program FILE [PYTEST_ARGUMENT...]
source "$(dirname "$0")/../../python/env.sh"

[ "${1:-}" = --program ] && [ -n "${2:-}" ] || usage
python_env "$2" pytest
run_pytest "${0%.sh}_cases.py" "${@:3}"
