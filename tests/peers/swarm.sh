#!/usr/bin/env bash
# Exchanges blocks, provider records, IPNS records and pubsub messages with Kubo, in both directions and on loopback
# only. A cluster then announces, fetches and follows pins in a network of six Kubo nodes.
#
# Usage: tests/peers/swarm.sh --program FILE [--rounds N] [--only PATTERN]
source "$(dirname "$0")/../harness/lib.sh"

need_peer --kubo kubo
run_cases "$@"
