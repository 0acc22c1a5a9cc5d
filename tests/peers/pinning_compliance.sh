#!/usr/bin/env bash
# Runs the nine checks of @ipfs-shipyard/pinning-service-compliance from npm against the Pinning Service API of a cluster.
# The suite sends one request a second, so this takes about a minute. It may connect only to the API (pinning_guard.cjs).
#
# Usage: tests/peers/pinning_compliance.sh --program FILE [--rounds N] [--only PATTERN]
#
# The suite reads the specification from ipfs-pinning-service.yaml in $IPFS_KIT_FIXTURES, by default ../shared/fixtures.
source "$(dirname "$0")/../harness/lib.sh"

specification=${IPFS_KIT_FIXTURES:-$repository/../shared/fixtures}/ipfs-pinning-service.yaml
[ -f "$specification" ] || skip "needs the public fixtures in IPFS_KIT_FIXTURES"
need_nodejs
manifest=$("$repository/tests/peers/install.sh" @ipfs-shipyard/pinning-service-compliance)
run_cases --package "$(dirname "$manifest")" --specification "$specification" "$@"
