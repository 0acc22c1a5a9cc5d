#!/usr/bin/env bash
# Three masters with default settings, 150 ms apart, on links of 20 Mbit/s that lose 1 % of the packets. While a repair
# fills the leader's links, there must be no election, and every small add and file write must succeed.
#
# Usage: tests/peers/slow_link.sh --program FILE [--seconds N]
#
#   --seconds N          how long to watch (default 600)
source "$(dirname "$0")/../harness/lib.sh"

need_sites
run_cases "$@"
