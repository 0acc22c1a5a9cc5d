#!/usr/bin/env bash
# Gives a cluster a pinning service as a remote: first another ipfs-kit cluster, then ipfs-cluster on Kubo. The service
# fetches the content over bitswap. All traffic stays on loopback.
#
# Usage: tests/peers/remote_pinning.sh --program FILE [--rounds N] [--only PATTERN]
source "$(dirname "$0")/../harness/lib.sh"

need_ipfs_cluster() {
  need_network_namespace
  need_peer --kubo kubo
  need_peer --service ipfs-cluster-service
}

# Tried in a subshell first, because the other cases run without it.
if (need_ipfs_cluster); then
  need_ipfs_cluster
else
  [ $? = 77 ] || exit 1
  export IPFS_CLUSTER_UNAVAILABLE="ipfs-cluster cannot run here"
fi
run_cases "$@"
