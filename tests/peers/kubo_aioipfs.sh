#!/usr/bin/env bash
# Calls the Kubo RPC API with aioipfs from PyPI, which takes unusual statuses for success and reads the agent version.
#
# Usage: tests/peers/kubo_aioipfs.sh --program FILE [--rounds N] [--only PATTERN]
source "$(dirname "$0")/../harness/lib.sh"

need_peer --kubo kubo
module=$("$repository/tests/peers/install.sh" aioipfs)
export PYTHONPATH=${module%/aioipfs/*}
run_cases "$@"
