#!/usr/bin/env bash
# Opens the simulator's reports in Chromium, uses them, and checks them with axe. Nothing uses the network.
#
# Usage: tests/peers/sim_report.sh --program FILE [--rounds N] [--only PATTERN] [--screenshots DIRECTORY]
#
#   --program FILE            the ipfs-kit-sim binary to test
#   --screenshots DIRECTORY   save every report there: light, dark and 360 px wide
source "$(dirname "$0")/../harness/lib.sh"

chromium=$(find_chromium)
need_peer --axe axe-core
run_cases --chromium "$chromium" "$@"
