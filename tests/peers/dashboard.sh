#!/usr/bin/env bash
# Uses the web dashboard in Chromium, and checks every page with axe. All traffic stays on loopback.
#
# Usage: tests/peers/dashboard.sh --program FILE [--rounds N] [--only PATTERN] [--screenshots DIRECTORY]
#                                 [--assets DIRECTORY]
#
#   --screenshots DIRECTORY   save every page there: light, dark and 360 px wide, in each state of the cluster
#   --assets DIRECTORY        use the scripts and styles in this directory instead of the binary's, to try a change of
#                             src/api/dashboard/assets without a build
#
# Run as root, it installs the Debian package chromium if that is missing.
source "$(dirname "$0")/../harness/lib.sh"

chromium=$(find_chromium)
need_peer --axe axe-core
run_cases --chromium "$chromium" "$@"
