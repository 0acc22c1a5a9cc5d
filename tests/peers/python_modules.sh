#!/usr/bin/env bash
# Tests the modules of ipfs_kit_py against Kubo, Garage and Storacha's upload service, on loopback only. The modules
# that need only other members are tested by python/tests/test_modules.py.
#
# Usage: tests/peers/python_modules.sh --program FILE [--rounds N] [--only PATTERN]
source "$(dirname "$0")/../../python/env.sh"

program=$(option_value --program "$@")
[ -n "$program" ] || usage
need_peer --kubo kubo
need_peer --garage garage
need_nodejs
need_peer --modules storacha
python_env "$program"
run_cases "$@"
