#!/usr/bin/env bash
# Kills the leader of three masters with SIGKILL at a request to Garage, during upload, repacking and deletion in turn.
# After each round, all acknowledged content must read back from the remote. After the grace period, the bucket must
# have exactly the packs that `remote status` counts, and none may be unused. All traffic stays on loopback.
#
# Usage: tests/peers/remote_kill.sh --program FILE [--rounds N] [--only PATTERN] [--seed N]
#
#   --rounds N           kill the leader N times, in the same cluster (default 10)
#   --only PATTERN       use only the phases that match this regular expression: upload, repacking, deletion
#   --seed N             repeat the choice of the requests, but not the timing (default random)
source "$(dirname "$0")/../harness/lib.sh"

need_peer --server-binary garage
run_cases "$@"
