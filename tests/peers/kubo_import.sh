#!/usr/bin/env bash
# Imports Kubo repositories and a running Kubo daemon, and compares every pin, file and name. One repository has 20,000
# files, and its import is killed midway. All traffic stays on loopback.
#
# Usage: tests/peers/kubo_import.sh --program FILE [--rounds N] [--only PATTERN]
source "$(dirname "$0")/../harness/lib.sh"

need_peer --kubo kubo
run_cases "$@"
