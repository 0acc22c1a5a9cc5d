#!/usr/bin/env bash
# Pins through ipfs-cluster's REST API from many clients while masters are killed. No acknowledged pin may be lost, and
# every server error must say whether to retry. All traffic stays on loopback.
#
# Usage: tests/peers/cluster_failover.sh --program FILE [--rounds N] [--only PATTERN] [--clients N] [--seconds N]
#
#   --clients N          concurrent clients (default 200)
#   --seconds N          how long they pin (default 180)
source "$(dirname "$0")/../harness/lib.sh"

run_cases "$@"
