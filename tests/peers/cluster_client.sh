#!/usr/bin/env bash
# Calls every method of @nftstorage/ipfs-cluster from npm, on a cluster and on a standalone node. All traffic stays on
# loopback.
#
# Usage: tests/peers/cluster_client.sh --program FILE [--rounds N] [--only PATTERN]
source "$(dirname "$0")/../harness/lib.sh"

need_nodejs
need_peer --client @nftstorage/ipfs-cluster
run_cases "$@"
