#!/usr/bin/env bash
# Stores spread and erasure-coded pins on seven workers that each have room for a third of the content, and reads them
# while workers are down, also with Kubo.
#
# Usage: tests/peers/layouts.sh --program FILE [--rounds N] [--only PATTERN] [--mib N] [--files N]
#
#   --mib N              the size of the large file (default 96)
#   --files N            the number of small files (default 2000)
source "$(dirname "$0")/../harness/lib.sh"

need_peer --kubo kubo
run_cases "$@"
