#!/usr/bin/env bash
# Applies 50 seeded random sequences of file operations to Kubo and to `kubo.listen`, and compares the root CID after
# every operation. All traffic stays on loopback.
#
# Usage: tests/peers/kubo_files.sh --program FILE [--rounds N] [--only PATTERN]
source "$(dirname "$0")/../harness/lib.sh"

need_peer --kubo kubo
run_cases "$@"
