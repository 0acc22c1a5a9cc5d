#!/usr/bin/env bash
# Runs Kubo's `pin remote` commands against the Pinning Service API, on a standalone node and in a cluster. The content
# comes from Kubo over bitswap. All traffic stays on loopback.
#
# Usage: tests/peers/pinning_kubo.sh --program FILE [--rounds N] [--only PATTERN]
source "$(dirname "$0")/../harness/lib.sh"

need_peer --kubo kubo
run_cases "$@"
