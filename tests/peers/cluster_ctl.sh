#!/usr/bin/env bash
# Runs every command of ipfs-cluster-ctl against a cluster, and compares the CIDs of `add` with Kubo's. All traffic
# stays on loopback.
#
# Usage: tests/peers/cluster_ctl.sh --program FILE [--rounds N] [--only PATTERN]
source "$(dirname "$0")/../harness/lib.sh"

need_peer --kubo kubo
need_peer --ctl ipfs-cluster-ctl
run_cases "$@"
