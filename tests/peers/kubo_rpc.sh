#!/usr/bin/env bash
# Runs the real `ipfs` command against Kubo and against `kubo.listen`, and compares CIDs, output and exit status. The
# invocations are in kubo_rpc_commands.txt. All traffic stays on loopback.
#
# Usage: tests/peers/kubo_rpc.sh --program FILE [--rounds N] [--only PATTERN]
source "$(dirname "$0")/../harness/lib.sh"

need_peer --kubo kubo
run_cases "$@"
