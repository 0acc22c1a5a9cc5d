#!/usr/bin/env bash
# Follows docs/guides/from-ipfs-cluster.md: moves 1,000 pins from ipfs-cluster on two Kubo nodes, stops those, and reads
# everything back. Then ipfs-cluster uses a node in Kubo's place. It runs in a network namespace that has only loopback.
#
# Usage: tests/peers/cluster_migration.sh --program FILE [--rounds N] [--only PATTERN]
source "$(dirname "$0")/../harness/lib.sh"

need_network_namespace
need_peer --kubo kubo
need_peer --ctl ipfs-cluster-ctl
need_peer --service ipfs-cluster-service
run_cases "$@"
