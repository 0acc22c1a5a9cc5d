#!/usr/bin/env bash
# Exchanges blocks, provider records and IPNS records with Helia, in both directions, over TCP on loopback only.
#
# Usage: tests/peers/helia.sh --program FILE [--rounds N] [--only PATTERN]
source "$(dirname "$0")/../harness/lib.sh"

need_nodejs
need_peer --modules helia
run_cases "$@"
