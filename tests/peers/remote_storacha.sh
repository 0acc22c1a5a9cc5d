#!/usr/bin/env bash
# Tests a Storacha remote against the official upload service, @storacha/upload-api, in memory and on loopback only.
#
# Usage: tests/peers/remote_storacha.sh --program FILE [--rounds N] [--only PATTERN]
source "$(dirname "$0")/../harness/lib.sh"

need_nodejs
need_peer --modules storacha
run_cases "$@"
